package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env/faultenv"
)

func (a *app) faultPowerOffCommand() *cobra.Command {
	var flags faultFlags
	c := &cobra.Command{
		Use: "power-off [NODE...]", Short: "Cut the power of nodes: they end and lose all data that they have not synced",
		Long: "Cut the power of nodes at the same moment, or of all nodes if none is named. They end, and each change of a file or\n" +
			"directory since its last sync is undone. With flush.messages=1, no record is lost that was acknowledged with acks=all.\n\n" + faultNodes,
		Example: "  quorate fault power-off --for 5s\n  quorate fault power-off leader:orders-0\n  quorate fault power-off 1 2",
	}
	flags.register(c, true)
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := flags.check(c); err != nil {
			return err
		}
		f := chaos.Fault{Kind: chaos.PowerOff, Node: strings.Join(args, ",")}
		if len(args) == 0 {
			f.Node = chaos.Everyone
		}
		return a.inject(c, args, flags, "cut the power of", f)
	}
	return c
}

func (a *app) faultCorruptCommand() *cobra.Command {
	var flags faultFlags
	f := chaos.Fault{Kind: chaos.Corrupt}
	c := &cobra.Command{
		Use: "corrupt NODE [PARTITION]", Short: "Damage a record or a file of a node, as a bad disk does",
		Long: "Damage a record or a file of a node, as a bad disk does. The node continues to run. It finds the damage in its next\n" +
			"background check, or with quorate topic verify. Without --file, the command damages a batch of records in the node's\n" +
			"replica of PARTITION. With --file, it damages one matching file, of this replica if PARTITION is given.\n\n" + faultNodes,
		Example: "  quorate fault corrupt leader:orders-0 orders-0\n  quorate fault corrupt 2 orders-0 --offset 470 --damage remove\n" +
			"  quorate fault corrupt 2 --file '*.index' --byte 12",
		Args: cobra.RangeArgs(1, 2),
	}
	flags.register(c, false)
	c.Flags().Int64Var(&f.Offset, "offset", 0, "offset of the record (default: random)")
	c.Flags().StringVar(&f.Files, "file", "", "pattern for the name of the file, or for its path below the data directory")
	c.Flags().Int64Var(&f.Offset, "byte", 0, "position in the file (default: random)")
	c.Flags().StringVar((*string)(&f.Damage), "damage", string(faultenv.FlipBit), "bit: one bit changes; shorten: the file ends there; remove: the file is missing")
	c.RunE = func(c *cobra.Command, args []string) error {
		if f.Node = args[0]; len(args) > 1 {
			f.Partition = args[1]
		}
		offset, at := c.Flags().Changed("offset"), c.Flags().Changed("byte")
		switch {
		case f.Partition == "" && f.Files == "":
			return errors.New("name a PARTITION such as orders-0, or use --file")
		case offset && f.Files != "" || at && f.Files == "":
			return errors.New("--offset selects a record, and --byte a position in a --file; use only one of these two ways")
		case f.Offset < 0:
			return fmt.Errorf("the offset or byte is %d; it must be at least 0", f.Offset)
		case !slices.Contains(faultenv.Damages, f.Damage):
			return fmt.Errorf("--damage is %q; use bit, shorten or remove", f.Damage)
		case !offset && !at:
			f.Offset = chaos.Anywhere
		}
		return a.inject(c, args, flags, "damaged", f)
	}
	return c
}

// damageText describes what a fault of the kind corrupt has done.
func damageText(how faultenv.Damage, p chaos.Place) string {
	switch how {
	case faultenv.Remove:
		return ": removed " + p.File
	case faultenv.Shorten:
		return fmt.Sprintf(": shortened %s to %d bytes", p.File, p.Byte)
	}
	return fmt.Sprintf(": changed a bit in byte %d of %s", p.Byte, p.File)
}
