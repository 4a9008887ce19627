package main

import (
	"strings"
	"testing"
)

func TestTableEscapesControlCharacters(t *testing.T) {
	var out strings.Builder
	a := &app{stdout: &out, color: true}
	table := a.newTable([]string{"GROUP", "STATE"})
	table.row("ä\x1b[8m\n\u202e\x9b", a.alert("dead"))
	table.print()
	want := "GROUP                 STATE\n" + `ä\x1b[8m\n\u202e\x9b  ` + a.alert("dead") + "\n"
	if out.String() != want {
		t.Errorf("%q, want %q", out.String(), want)
	}
}
