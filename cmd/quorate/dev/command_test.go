package dev

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestCommandFindsThisProgram(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	out, err := Command(t.Context(), []string{"sh", "-c", "command -v " + filepath.Base(program)}, os.Environ(), nil, nil).Output()
	if string(out) != program+"\n" {
		t.Errorf("the shell finds %q, want %s: %v", out, program, err)
	}
	if cmd := Command(t.Context(), []string{"quorate"}, nil, nil, nil); cmd.Path != program || cmd.Err != nil {
		t.Errorf("quorate is %q, want %s: %v", cmd.Path, program, cmd.Err)
	}
}

func TestCommandEndsWithItsDescendants(t *testing.T) {
	if _, err := exec.LookPath("ps"); err != nil {
		t.Skip(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cmd := Command(ctx, []string{"sh", "-c", "(sleep 60 & echo started; wait; echo survived) & wait"}, os.Environ(), nil, nil)
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	out := bufio.NewReader(pipe)
	if _, err := out.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	cancel()
	if rest, err := io.ReadAll(out); len(rest) > 0 || err != nil { // the pipe ends with the last process
		t.Errorf("%q, %v", rest, err)
	}
	if code, _ := ExitCode(cmd.Wait()); code != 143 {
		t.Errorf("exit code %d, want 143 for SIGTERM", code)
	}
}
