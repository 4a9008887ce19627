package main

import (
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// noValue is printed where a value is missing or unknown.
const noValue = "-"

// table is a table in the text output. It has a header and aligned columns.
type table struct {
	a       *app
	columns int // number of shown columns; row drops the cells of hidden columns
	rows    [][]string
}

// newTable returns a table with these columns. The columns in wide follow them, and are shown only with -o wide.
func (a *app) newTable(columns []string, wide ...string) *table {
	header := columns
	if a.wide() {
		header = append(header[:len(header):len(header)], wide...)
	}
	return &table{a: a, columns: len(header), rows: [][]string{header}}
}

// row adds a row. cells must contain a value for every column, also for the wide columns. An empty cell is printed as
// "-".
func (t *table) row(cells ...string) {
	row := make([]string, t.columns)
	for i := range row {
		row[i] = t.a.printable(cells[i])
	}
	t.rows = append(t.rows, row)
}

// print writes the table, or nothing if it has no rows below its header.
func (t *table) print() {
	if len(t.rows) == 1 {
		return
	}
	widths := make([]int, t.columns)
	for _, row := range t.rows {
		for i, cell := range row {
			widths[i] = max(widths[i], width(cell), len(noValue))
		}
	}
	for _, row := range t.rows {
		var line strings.Builder
		for i, cell := range row {
			if cell == "" {
				cell = noValue
			}
			line.WriteString(cell)
			line.WriteString(strings.Repeat(" ", widths[i]-width(cell)+2))
		}
		t.a.printf("%s", strings.TrimRight(line.String(), " "))
	}
}

// colorCodes matches the escape sequences for colors.
var colorCodes = regexp.MustCompile("\x1b\\[[0-9]*m")

// width returns the number of characters in s without color codes.
func width(s string) int { return utf8.RuneCountInString(colorCodes.ReplaceAllString(s, "")) }

const (
	colorRed = "\x1b[31m"
	colorEnd = "\x1b[0m"
)

// unprintable matches a color code, a character that controls the terminal or the direction of text, or an invalid byte.
var unprintable = regexp.MustCompile(colorCodes.String() + `|[\p{Cc}\p{Cf}\x{FFFD}]`)

// printable replaces control characters with Go's escape sequences, because clients choose names such as group ids. It
// keeps the color of alert.
func (a *app) printable(s string) string {
	return unprintable.ReplaceAllStringFunc(s, func(match string) string {
		if a.color && (match == colorRed || match == colorEnd) {
			return match
		}
		return strings.Trim(strconv.Quote(match), `"`)
	})
}

// alert returns s in red if the output is a terminal with color.
func (a *app) alert(s string) string {
	if !a.color || s == "" {
		return s
	}
	return colorRed + s + colorEnd
}

// printOffset prints the metadata offset of the data that was read. It prints nothing without -o wide.
func (a *app) printOffset(offset int64) {
	if a.wide() {
		a.printf("metadata offset %s", offsetText(offset))
	}
}

// printDetails prints names and their values in two aligned columns.
func (a *app) printDetails(details [][2]string) {
	longest := 0
	for _, d := range details {
		longest = max(longest, len(d[0]))
	}
	for _, d := range details {
		value := d[1]
		if value == "" {
			value = noValue
		}
		a.printf("%-*s  %s", longest+1, d[0]+":", value)
	}
}
