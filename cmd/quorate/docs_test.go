package main

import (
	"flag"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/settings"
)

// checkPage compares a generated page of docs/ with its file, and with -rewrite replaces the file.
func checkPage(t *testing.T, name, text string) {
	t.Helper()
	path := "../../docs/" + name
	if flag.Lookup("rewrite").Value.String() == "true" {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != text {
		t.Errorf("docs/%s is out of date: run go test ./cmd/quorate -run %s -rewrite", name, t.Name())
	}
}

const configurationHead = `# Configuration

This page is generated from ` + "`internal/settings`" + `. Do not edit it.

` + "`quorate server --config server.properties`" + ` reads the keys from a file in the syntax of Java properties. A value on the command line
(` + "`--set key=value`" + `) overrides the environment (` + "`QUORATE_NODE_ID` for `node.id`" + `), which overrides the file. ` + "`quorate server --print-config`" + `
shows the value, source and default of each key. An unknown key is refused.

Keys that have the same meaning in Kafka have the same name. Kafka's synonyms are in parentheses. A ` + "`server.properties`" + ` of Apache Kafka
works unchanged if it has no security settings. If its listeners have Kafka's names, missing listeners are added: GRPC of a broker 100 ports
above KAFKA, and RAFT of a controller 100 ports above GRPC.
`

// docs/configuration.md contains every key.
func TestConfigurationPage(t *testing.T) {
	var b strings.Builder
	b.WriteString(configurationHead)
	section := func(title, text string, list []settings.Setting) {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n\n| key | default | values | meaning |\n| --- | --- | --- | --- |\n", title, text)
		for _, s := range list {
			if s.Class == settings.Used {
				fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", keyNames(&s), codeSpan(s.Default), validValues(&s), s.Doc)
			}
		}
	}
	section("Topics", "Change them at run time with `quorate config set --topic NAME` or, for all topics without their own value,\n"+
		"`quorate config set --broker-defaults`. A value in a node's file applies only if neither is set.", settings.Topics)
	fmt.Fprintf(&b, "\nKeys with the prefix `%s` belong to applications, and are stored without interpretation. A topic can have %d of them, each with a value of at most\n"+
		"%d bytes. Their names have the same characters and length as those of topics. They need level 3 of `metadata.version`.\n",
		settings.AppPrefix, settings.AppKeysMax, settings.AppValueBytesMax)
	section("Nodes", "A node reads these keys when it starts.", settings.Node)

	b.WriteString("\n## Refused\n\nOnly the default of these keys is accepted, because ignoring another value would weaken security, durability or retention.\n\n| key | default | reason |\n| --- | --- | --- |\n")
	others(&b, settings.Refused)
	b.WriteString("\n## Without effect\n\nThese keys of Kafka are accepted with a warning. A name that ends with `.` matches all keys that begin with it.\n\n| key | default | reason |\n| --- | --- | --- |\n")
	others(&b, settings.NoEffect)
	checkPage(t, "configuration.md", b.String())
}

// others writes the keys of the class Refused or NoEffect.
func others(b *strings.Builder, class settings.Class) {
	for _, list := range [][]settings.Setting{settings.Topics, settings.Node} {
		for _, s := range list {
			if s.Class == class {
				fmt.Fprintf(b, "| %s | %s | %s |\n", keyNames(&s), codeSpan(s.Default), s.Why)
			}
		}
	}
	for _, k := range settings.KafkaKeys {
		if k.Class == class {
			fmt.Fprintf(b, "| %s | | %s |\n", codeList(strings.Fields(k.Names)), k.Why)
		}
	}
}

func keyNames(s *settings.Setting) string {
	names := s.Names()
	if len(names) == 1 {
		return codeSpan(s.Name)
	}
	return codeSpan(s.Name) + " (" + codeList(names[1:]) + ")"
}

// validValues returns the valid values of a key, with their unit.
func validValues(s *settings.Setting) string {
	limit := int64(math.MaxInt64)
	if s.Type == settings.Int {
		limit = math.MaxInt32
	}
	text := map[settings.Type]string{settings.Boolean: "true, false", settings.List: "list"}[s.Type]
	switch {
	case len(s.Values) > 0:
		text = strings.Join(s.Values, ", ")
	case s.Type != settings.Int && s.Type != settings.Long:
	case s.Max == 0 || s.Max == limit:
		text = fmt.Sprintf("from %d", s.Min)
	default:
		text = fmt.Sprintf("%d to %d", s.Min, s.Max)
	}
	return strings.TrimSpace(text + " " + s.Unit)
}

func codeSpan(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}

func codeList(list []string) string {
	list = slices.Clone(list)
	for i, text := range list {
		list[i] = codeSpan(text)
	}
	return strings.Join(list, ", ")
}

const commandsHead = `# Commands

This page is generated from the commands in ` + "`cmd/quorate`" + `. Do not edit it. ` + "`quorate COMMAND --help`" + ` shows the same text.

## Exit codes

| code | meaning |
| --- | --- |
| %d | success. A command that changes something has also waited until the unfenced brokers have applied the change, except with ` + "`--no-wait`" + ` |
| %d | refused or failed. Refused items, such as topics, are unchanged; the other items of the command are done and listed. ` + "`quorate status`" + `: something needs attention. ` + "`quorate check stop`" + `: the node must not be stopped now |
| %d | wrong command line. No request was sent |
| %d | no answer in time: no controller answers, the outcome of a change is unknown, or a committed change is not yet applied everywhere. The error states which. ` + "`quorate check stop`" + `: it is unknown whether the node can be stopped |

## Flags of all commands

`

// docs/cli.md contains every command with its flags.
func TestCommandPage(t *testing.T) {
	var b strings.Builder
	fmt.Fprintf(&b, commandsHead, exitDone, exitRefused, exitUsage, exitUnavailable)
	root := (&app{}).root()
	fmt.Fprintf(&b, "```\n%s```\n", root.PersistentFlags().FlagUsages())
	for _, c := range root.Commands() {
		if c.HasSubCommands() {
			fmt.Fprintf(&b, "\n## quorate %s\n\n%s.\n", c.Name(), c.Short)
			for _, sub := range c.Commands() {
				commandText(&b, "###", sub)
			}
			continue
		}
		commandText(&b, "##", c)
	}
	checkPage(t, "cli.md", b.String())
}

func commandText(b *strings.Builder, heading string, c *cobra.Command) {
	text := c.Long
	if text == "" {
		text = c.Short
	}
	fmt.Fprintf(b, "\n%s %s\n\n```\n%s\n```\n\n%s.\n", heading, c.CommandPath(), c.UseLine(), strings.TrimSuffix(text, "."))
	if flags := c.LocalNonPersistentFlags().FlagUsages(); flags != "" {
		fmt.Fprintf(b, "\n```\n%s```\n", flags)
	}
	if c.Example != "" {
		fmt.Fprintf(b, "\n```\n%s\n```\n", strings.ReplaceAll(strings.TrimPrefix(c.Example, "  "), "\n  ", "\n"))
	}
}
