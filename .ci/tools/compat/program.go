package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"
)

// This file finds names by running the program as a user does.

// runMax limits all runs of the program together.
const runMax = 5 * time.Minute

var (
	helpCommand = regexp.MustCompile(`^  ([a-z][a-z-]*) `)
	helpFlag    = regexp.MustCompile(`^  (?:(-\w), |    )(--[a-z0-9-]+)`)
	metricLine  = regexp.MustCompile(`(?m)^# TYPE (quorate_\w+) `)
	configLine  = regexp.MustCompile(`(?m)^([a-z][a-z0-9.]+)=`)
	configField = regexp.MustCompile(`\{"name":"([a-z0-9.]+)","value"`)
)

// program runs a binary with arguments and returns its output.
type program func(args ...string) (string, error)

// addProgram adds the commands, flags and keys of a binary, and what the nodes of a small cluster serve.
func (n names) addProgram(binary string) error {
	ctx, cancel := context.WithTimeout(context.Background(), runMax)
	defer cancel()
	run := func(args ...string) (string, error) {
		out, err := exec.CommandContext(ctx, binary, args...).CombinedOutput()
		if err != nil {
			err = fmt.Errorf("quorate %s: %w: %s", strings.Join(args, " "), err, out)
		}
		return string(out), err
	}
	if err := n.addCommands(run, nil); err != nil {
		return err
	}
	config, err := run("server", "--print-config")
	if err != nil {
		return err
	}
	n.addMatches("key of nodes", configLine, config)
	dir, err := os.MkdirTemp("", "quorate-compat")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	stop, err := startCluster(ctx, binary, dir)
	if err != nil {
		return err
	}
	defer stop()
	return n.addCluster(run, dir)
}

func (n names) addMatches(key string, pattern *regexp.Regexp, text string) {
	for _, m := range pattern.FindAllStringSubmatch(text, -1) {
		n.add(key, m[1])
	}
}

// addCommands adds the flags of a command, and all commands below it.
func (n names) addCommands(run program, command []string) error {
	help, err := run(append(command, "--help")...)
	if err != nil {
		return err
	}
	place := strings.Join(append([]string{"quorate"}, command...), " ")
	section := ""
	for line := range strings.Lines(help) {
		if line[0] != ' ' {
			section = strings.TrimSpace(line)
		}
		if m := helpFlag.FindStringSubmatch(line); m != nil && strings.HasSuffix(section, "Flags:") {
			for _, flag := range strings.Fields(m[1] + " " + m[2]) {
				n.add("flag "+place, flag)
			}
		}
		if m := helpCommand.FindStringSubmatch(line); m != nil && section == "Available Commands:" {
			n.add("command "+place, m[1])
			if err := n.addCommands(run, append(command[:len(command):len(command)], m[1])); err != nil {
				return err
			}
		}
	}
	return nil
}

// startCluster starts one controller and one broker on free loopback ports, and waits until they are ready.
func startCluster(ctx context.Context, binary, dir string) (stop func(), err error) {
	cmd := exec.CommandContext(ctx, binary, "dev", "--dir", dir, "--port-base", "0", "--controllers", "1", "--brokers", "1")
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	stop = func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // fails only if the process has ended
		_, _ = io.Copy(io.Discard, out)
		_ = cmd.Wait()
	}
	var printed bytes.Buffer
	for lines := bufio.NewScanner(io.TeeReader(out, &printed)); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "ready") {
			return stop, nil
		}
	}
	stop()
	return nil, fmt.Errorf("quorate dev ended before it was ready: %s", &printed)
}

// addCluster adds the keys of topics and brokers, and the metrics and pages of each node.
func (n names) addCluster(run program, dir string) error {
	if _, err := run("topic", "create", "t", "--cluster", dir); err != nil {
		return err
	}
	for resource, name := range map[string]string{"topic": "t", "broker": "1"} {
		config, err := run("config", "describe", "--"+resource, name, "-o", "json", "--cluster", dir)
		if err != nil {
			return err
		}
		n.addMatches("key of "+resource+"s", configField, config)
	}
	var cluster struct {
		Nodes []struct {
			Roles     []string
			Addresses map[string]string
		}
	}
	data, err := os.ReadFile(filepath.Join(dir, "cluster.json"))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, &cluster); err != nil {
		return err
	}
	for _, node := range cluster.Nodes {
		for name, address := range node.Addresses {
			if strings.EqualFold(name, "http") {
				if err := n.addNode(node.Roles[0], "http://"+address); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// addNode adds the metrics of a node, and those of the known paths without wildcards that it serves.
func (n names) addNode(role, url string) error {
	client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}
	for path := range n["http GET"] {
		if path = strings.TrimSuffix(path, "{$}"); strings.Contains(path, "{") || strings.HasPrefix(path, "/debug/") {
			continue
		}
		response, err := client.Get(url + path)
		if err != nil {
			return err
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil {
			return err
		}
		if response.StatusCode != http.StatusNotFound {
			n.add("http of "+role+"s", path)
		}
		n.addMatches("metric", metricLine, string(body))
	}
	return nil
}
