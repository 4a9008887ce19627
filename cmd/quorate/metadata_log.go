package main

import (
	"context"
	"fmt"
	"io"
	"math"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/fsm/record"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/security"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// logRange is the range of metadata offsets that the user requested. It includes both ends.
type logRange struct{ from, to int64 }

func (a *app) metadataLogCommand() *cobra.Command {
	var r readFlags
	var want logRange
	c := &cobra.Command{
		Use:   "log",
		Short: "Print the records of the metadata log",
		Long: "Print the records of the metadata log, each with its metadata offset and its cause. The records of an entry follow a\n" +
			"line with the entry's time, controller epoch, Raft index and checksum (chain). With -o json, each entry is a JSON\n" +
			"document on its own line. The log begins where the history of the controllers begins (metadata.history.retention.*). If\n" +
			"--from is earlier, the error shows the first available offset. Later missing ranges are listed in their place.",
		Example: "  quorate metadata log --from 800\n  quorate metadata log --from 812 --to 812 --node 1002",
		Args:    cobra.NoArgs,
	}
	c.Flags().Int64Var(&want.from, "from", 0, "metadata offset of the first record")
	c.Flags().Int64Var(&want.to, "to", math.MaxInt64, "metadata offset of the last record")
	c.Flags().Lookup("to").DefValue = "the newest"
	a.registerRead(c, &r)
	c.RunE = func(c *cobra.Command, args []string) error {
		if want.from < 0 {
			return fmt.Errorf("--from is %d; a metadata offset is 0 or more", want.from)
		}
		if want.to < want.from {
			return fmt.Errorf("--to is %d, which is before --from (%d)", want.to, want.from)
		}
		return a.runTimed(func(ctx context.Context, _ *cobra.Command, _ []string) error { return a.metadataLog(ctx, &r, want) })(c, args)
	}
	return c
}

func (a *app) metadataLog(ctx context.Context, r *readFlags, want logRange) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	shown := false
	err = a.read(ctx, c, r, func(ctx context.Context, reader controllerpb.ReaderApiClient) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := reader.ReadLog(ctx, &controllerpb.ReadLogRequest{Options: r.options(), FromOffset: want.from})
		if err != nil {
			return err
		}
		return inspect.Receive(stream, func(piece *controllerpb.ReadLogResponse) error {
			if g := piece.GetGap(); g != nil {
				if g.GetFromOffset() > want.to {
					return io.EOF
				}
				a.showGap(g)
				shown = true
				want.from = g.GetToOffset() + 1
				return nil
			}
			frame := piece.GetEntry()
			if frame.GetBaseOffset() > want.to {
				return io.EOF
			}
			if err := a.showEntry(frame, want); err != nil {
				return err
			}
			shown = true
			// The client may repeat a read after an error. It must continue after the records that are already printed.
			want.from = frame.GetBaseOffset() + int64(frame.GetRecords())
			return nil
		})
	})
	if err == nil && !shown {
		a.warn("there is no record at or after metadata offset %d yet; quorate quorum status -o wide shows the newest offset", want.from)
	}
	return err
}

// showGap prints a range of metadata offsets whose records are missing on the node.
func (a *app) showGap(g *controllerpb.HistoryGap) {
	if a.json() {
		a.print(object{{"gap", gapJSON(g)}})
		return
	}
	a.printf("%d-%d missing: %s", g.GetFromOffset(), g.GetToOffset(), g.GetReason())
}

func gapJSON(g *controllerpb.HistoryGap) object {
	return object{{"fromOffset", g.GetFromOffset()}, {"toOffset", g.GetToOffset()}, {"reason", g.GetReason()}}
}

// showEntry prints the requested records of a Raft entry, each with its cause.
func (a *app) showEntry(frame *controllerpb.EntryFrame, want logRange) error {
	entry, err := record.DecodeEntry(frame.GetEntry())
	if err != nil {
		return fmt.Errorf("entry at metadata offset %d: %w", frame.GetBaseOffset(), err)
	}
	if !a.json() {
		a.printf("%s  controller epoch %d, raft index %d, chain %s", a.timeText(entry.GetTimeMs()), frame.GetControllerEpoch(), frame.GetRaftIndex(), chain(frame.GetChain()))
	}
	records := list{}
	offset := frame.GetBaseOffset()
	for _, d := range entry.GetDecisions() {
		for _, r := range d.GetRecords() {
			if offset >= want.from && offset <= want.to {
				if a.json() {
					records = append(records, object{{"metadataOffset", offset}, {"cause", causeText(d.GetCause())}, {"record", record.String(r)}})
				} else {
					a.printf("  %d  %s: %s", offset, causeText(d.GetCause()), record.String(r))
				}
			}
			offset++
		}
	}
	if a.json() {
		a.print(object{
			{"raftIndex", frame.GetRaftIndex()}, {"controllerEpoch", frame.GetControllerEpoch()}, {"timeMs", entry.GetTimeMs()}, {"chain", chain(frame.GetChain())}, {"records", records},
		})
	}
	return nil
}

// causeText returns the name of the API or event that caused a change, with its broker and principal if they are known.
func causeText(c *metadatapb.Cause) string {
	text := c.GetName()
	if c.BrokerId != nil {
		text += fmt.Sprintf(" broker %d", c.GetBrokerId())
	}
	if p := c.GetPrincipal(); p != "" && p != security.Anonymous && p != client.LegacyAnonymous {
		text += " by " + p
		if c.GetAddress() != "" {
			text += " from " + c.GetAddress()
		}
	}
	return text
}
