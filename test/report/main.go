package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
)

// slowestMax is the number of tests in the list of the slowest ones.
const slowestMax = 15

func main() {
	summary := flag.Bool("summary", false, "print only the slowest, skipped and failed tests")
	flag.Parse()
	progress := io.Writer(os.Stdout)
	if *summary {
		progress = io.Discard
	}
	results, err := follow(os.Stdin, progress)
	if err != nil {
		fmt.Fprintln(os.Stderr, "report:", err)
		os.Exit(1)
	}
	if *summary {
		summarize(os.Stdout, results)
	}
}

// event is a line of `go test -json`; see `go doc cmd/test2json`.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// result is the event with which a test or a package has ended. Its Output is the reason of a skipped test.
type result event

func (r result) name() string {
	return strings.TrimSpace(strings.TrimPrefix(r.Package, "github.com/quorate/quorate/") + " " + r.Test)
}

// framing matches the lines that go test prints only with -v.
var framing = regexp.MustCompile(`^(=== (RUN|PAUSE|CONT|NAME) |\s*--- (PASS|SKIP): |PASS\n)`)

// follow reads events and returns the results. Whenever a package ends, it writes what go test would print for it.
func follow(in io.Reader, out io.Writer) ([]result, error) {
	var results []result
	// held contains the output of each running package, without the output of tests that have passed.
	held := map[string][]event{}
	flush := func(lines []event) {
		for _, e := range lines {
			fmt.Fprint(out, e.Output)
		}
	}
	for reader := bufio.NewReader(in); ; {
		line, err := reader.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Action: "build-output", Output: string(line)}
		}
		lines := held[e.Package]
		switch e.Action {
		case "build-output":
			fmt.Fprint(out, e.Output)
		case "output":
			if !framing.MatchString(e.Output) {
				held[e.Package] = append(lines, e)
			}
		case "pass", "skip", "fail":
			if e.Action == "skip" {
				e.Output = reason(lines, e.Test)
			}
			results = append(results, result(e))
			if e.Test == "" {
				if e.Action != "fail" {
					lines = lines[max(0, len(lines)-1):] // the line "ok"
				}
				flush(lines)
				delete(held, e.Package)
			} else if e.Action != "fail" {
				held[e.Package] = slices.DeleteFunc(lines, func(l event) bool { return l.Test == e.Test })
			}
		}
		if err == io.EOF {
			for _, lines := range held {
				flush(lines)
			}
			return results, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// position matches the start of a message of a test.
var position = regexp.MustCompile(`^\s+\S+\.go:\d+: `)

// reason returns the last message of a test, on one line.
func reason(lines []event, test string) string {
	text := ""
	for _, e := range lines {
		if e.Test != test {
			continue
		}
		if start := position.FindString(e.Output); start != "" {
			text = e.Output[len(start):]
		} else {
			text += e.Output
		}
	}
	return cmp.Or(strings.Join(strings.Fields(text), " "), "no reason given")
}

// summarize writes the slowest, the skipped and the failed tests.
func summarize(out io.Writer, results []result) {
	var timed, skipped, failed []result
	for _, r := range results {
		switch {
		case r.Action == "fail":
			failed = append(failed, r)
		case r.Action == "skip" && r.Test != "":
			skipped = append(skipped, r)
		}
		if r.Action != "skip" && r.Test != "" && !strings.Contains(r.Test, "/") {
			timed = append(timed, r)
		}
	}
	slices.SortStableFunc(timed, func(a, b result) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	fmt.Fprintf(out, "slowest of %d tests:\n", len(timed))
	for _, r := range timed[:min(len(timed), slowestMax)] {
		fmt.Fprintf(out, "  %6.1f s  %s\n", r.Elapsed, r.name())
	}
	fmt.Fprintf(out, "skipped tests: %d\n", len(skipped))
	for _, r := range skipped {
		fmt.Fprintf(out, "  %s: %s\n", r.name(), r.Output)
	}
	if len(failed) > 0 {
		fmt.Fprintln(out, "failed:")
	}
	for _, r := range failed {
		fmt.Fprintf(out, "  %s\n", r.name())
	}
}
