package kafka

import (
	"bufio"
	"bytes"
	_ "embed"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// toolWait limits one command. Most tools retry for a minute before they fail.
const toolWait = 3 * time.Minute

//go:embed Tools.java
var toolsSource []byte

// mainClasses contains the name of the class that each script in Kafka's directory bin runs.
var mainClasses = map[string]string{
	"kafka-acls":                "AclCommand",
	"kafka-broker-api-versions": "BrokerApiVersionsCommand",
	"kafka-client-metrics":      "ClientMetricsCommand",
	"kafka-cluster":             "ClusterTool",
	"kafka-configs":             "ConfigCommand",
	"kafka-console-consumer":    "ConsoleConsumer",
	"kafka-console-producer":    "ConsoleProducer",
	"kafka-consumer-groups":     "ConsumerGroupCommand",
	"kafka-dump-log":            "DumpLogSegments",
	"kafka-features":            "FeatureCommand",
	"kafka-get-offsets":         "GetOffsetShell",
	"kafka-leader-election":     "LeaderElectionCommand",
	"kafka-log-dirs":            "LogDirsCommand",
	"kafka-metadata-quorum":     "MetadataQuorumCommand",
	"kafka-reassign-partitions": "ReassignPartitionsCommand",
	"kafka-storage":             "StorageTool",
	"kafka-topics":              "TopicCommand",
	"kafka-transactions":        "TransactionsCommand",
}

// Result is the result of a command.
type Result struct {
	Stdout, Stderr string
	Code           int
}

func (r Result) String() string { return fmt.Sprintf("exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr) }

// Must runs a tool and returns its output. The test fails if the exit code is not 0.
func (r *Release) Must(t testing.TB, tool string, args ...string) string {
	t.Helper()
	result := r.Tool(t, tool, args...)
	if result.Code != 0 {
		t.Fatalf("%s %s: %v", tool, strings.Join(args, " "), result)
	}
	return result.Stdout
}

// Tool runs a tool until it ends. tool is the name of one of Kafka's scripts, such as "kafka-topics", or a main class.
func (r *Release) Tool(t testing.TB, tool string, args ...string) Result {
	t.Helper()
	return r.ToolWithInput(t, "", tool, args...)
}

// ToolWithInput is like Tool, with a text for the standard input.
func (r *Release) ToolWithInput(t testing.TB, input, tool string, args ...string) Result {
	t.Helper()
	if class, ok := mainClasses[strings.TrimSuffix(tool, ".sh")]; ok {
		tool = r.classes[class]
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var err error
	if r.tools == nil {
		if r.tools, err = r.startTools(); err != nil {
			t.Fatalf("start the JVM for Kafka's tools: %v", err)
		}
	}
	result, err := r.tools.run(append([]string{input, tool}, args...))
	if err != nil {
		jvm := r.tools
		r.tools = nil
		_ = jvm.cmd.Process.Kill()
		t.Fatalf("%s %s has no result after at most %v: %v\n%s", tool, strings.Join(args, " "), toolWait, errors.Join(err, jvm.cmd.Wait()), &jvm.stderr)
	}
	return result
}

// toolJVM is a process that runs Tools.java. It ends when its input is closed.
type toolJVM struct {
	cmd      *exec.Cmd
	commands io.Writer
	results  *bufio.Reader
	stderr   bytes.Buffer
}

func (r *Release) startTools() (j *toolJVM, err error) {
	dir, err := os.MkdirTemp("", "quorate-kafka-tools")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	source := filepath.Join(dir, "Tools.java")
	if err := os.WriteFile(source, bytes.Replace(toolsSource, []byte("org.apache.kafka.common.utils.Exit"), []byte(r.classes["Exit"]), 1), 0o644); err != nil {
		return nil, err
	}
	j = &toolJVM{cmd: r.Java(append(slices.Clone(quickStart), "-Xmx512m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", source)...)}
	j.cmd.Stderr = &j.stderr
	if j.commands, err = j.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	results, err := j.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	j.results = bufio.NewReader(results)
	if err := j.cmd.Start(); err != nil {
		return nil, err
	}
	if _, err := j.run([]string{"", "none"}); err != nil { // the source is compiled when there is a result
		return nil, fmt.Errorf("%w: install a JDK of version 17 or later\n%s", errors.Join(err, j.cmd.Wait()), &j.stderr)
	}
	return j, nil
}

func (j *toolJVM) run(words []string) (Result, error) {
	timer := time.AfterFunc(toolWait, func() { _ = j.cmd.Process.Kill() })
	defer timer.Stop()
	for i, word := range words {
		words[i] = base64.StdEncoding.EncodeToString([]byte(word))
	}
	if _, err := fmt.Fprintln(j.commands, strings.Join(words, ",")); err != nil {
		return Result{}, err
	}
	line, err := j.results.ReadString('\n')
	fields := strings.Split(strings.TrimSpace(line), ",")
	if err != nil || len(fields) != 3 {
		return Result{}, errors.Join(err, fmt.Errorf("the JVM printed %q", line))
	}
	code, err := strconv.Atoi(fields[0])
	stdout, outErr := base64.StdEncoding.DecodeString(fields[1])
	stderr, errErr := base64.StdEncoding.DecodeString(fields[2])
	return Result{string(stdout), string(stderr), code}, errors.Join(err, outErr, errErr)
}
