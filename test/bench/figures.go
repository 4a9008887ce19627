package bench

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// Figure is a row in the table of benchmark results that [WriteTable] writes. It describes a measured value with its
// limit, and the benchmark that measures it.
type Figure struct {
	// What describes the measured value in the table. Unit is the unit of the measured value and of the reference.
	What, Unit string
	// Name is the name of the benchmark, without the prefix Benchmark. Package is its package, by default this one.
	Name, Package string
	// Metric is the prefix of the metric names in the output of the benchmark. It is needed if a benchmark has several
	// figures.
	Metric string
	// Reference describes the value with which the measured value is compared.
	Reference string
	// AtMost is the limit of the measured value, or 0 without a limit.
	AtMost float64
	// RatioAtMost and RatioAtLeast are limits of the ratio measured ÷ reference, or 0 without a limit. If a figure has
	// several limits, it is enough to meet one of them. On a slow machine the measured value may exceed AtMost although
	// the ratio is good.
	RatioAtMost, RatioAtLeast float64
}

// Figures contains the rows of the table that [WriteTable] writes.
var Figures = []Figure{
	{What: "image of 100,000 partitions, RF 3: heap a partition", Unit: "B", Name: "ImageHeap/100k",
		Reference: "Go map of structs, no indexes", AtMost: 110},
	{What: "image of 2,000,000 partitions: heap a partition", Unit: "B", Name: "ImageHeap/2M",
		Reference: "Go map of structs, no indexes", AtMost: 110},
	{What: "apply a PartitionChange and publish, in batches of 100, of 100,000", Unit: "µs", Name: "ImageApply/100k",
		Reference: "Go map changed in place", AtMost: 5},
	{What: "the same of 2,000,000", Unit: "µs", Name: "ImageApply/2M", Reference: "Go map changed in place"},
	{What: "load 100,000 partitions from a snapshot", Unit: "ms", Name: "SnapshotLoad/100k",
		Reference: "read the file with its checksum", RatioAtMost: 15},
	{What: "load 2,000,000 partitions from a snapshot", Unit: "ms", Name: "SnapshotLoad/2M",
		Reference: "read the file with its checksum", AtMost: 2000, RatioAtMost: 10},
	{What: "authorize a request for 100 partitions of 100 topics, with 10,000 ACLs", Unit: "µs", Name: "AuthorizeRequest",
		Reference: "the same without an authorizer", AtMost: 50},
	{What: "256 callers, three controllers: committed changes a second", Unit: "/s", Name: "CommitMany", Package: "quorum",
		Reference: "bare hashicorp/raft, 256 callers", RatioAtLeast: 0.6},
	{What: "the same through the product's client and gRPC", Unit: "/s", Name: "CommitMany",
		Reference: "bare hashicorp/raft behind the same gRPC method", RatioAtLeast: 0.6},
	{What: "one caller: commit latency, median", Unit: "ms", Name: "CommitOne", Package: "quorum",
		Reference: "bare hashicorp/raft, one caller", RatioAtMost: 1.6},
	{What: "the same behind gRPC", Unit: "ms", Name: "CommitOne",
		Reference: "bare hashicorp/raft, one caller, no gRPC", RatioAtMost: 1.6},
	{What: "the same with TLS", Unit: "ms", Name: "TLSCommit", Reference: "without TLS", RatioAtMost: 1.15},
	{What: "a change is sent → a Go observer has it, median", Unit: "ms", Name: "Observe", Reference: "commit latency behind gRPC", RatioAtMost: 1.5},
	{What: "create 900 topics × 10 partitions in one request", Unit: "ms", Name: "CreateTopics",
		Reference: "bare hashicorp/raft, the same bytes", AtMost: 1000, RatioAtMost: 4},
	{What: "create one topic by a Kafka client: median until answered", Unit: "ms", Name: "OneTopic", Metric: "create-",
		Reference: "bare hashicorp/raft, one small entry", AtMost: 12},
	{What: "delete it again", Unit: "ms", Name: "OneTopic", Metric: "delete-",
		Reference: "bare hashicorp/raft, one small entry", AtMost: 12},
	{What: "create 500 topics × 10 partitions, RF 3, by one request of a Kafka client → every leader answers", Unit: "ms",
		Name: "ManyTopics", Metric: "create-", Reference: "the directories of one broker, one sync", AtMost: 2000},
	{What: "delete them again, until answered", Unit: "ms", Name: "ManyTopics", Metric: "delete-",
		Reference: "rename those directories, one sync", AtMost: 1000},
	{What: "config changes by 256 Kafka clients meanwhile", Unit: "/s", Name: "ManyTopics", Metric: "config-",
		Reference: "the same without those topics", RatioAtLeast: 0.8},
	{What: "one of 100 brokers dies, 2,000,000 partitions: decide and encode", Unit: "ms", Name: "Fence",
		Reference: "scan of all partitions", AtMost: 100, RatioAtMost: 4},
	{What: "the same: expiry → all records committed and applied by a follower", Unit: "ms", Name: "FenceCommitted",
		Reference: "bare hashicorp/raft, the same bytes", AtMost: 2000},
	{What: "the longest wait of a heartbeat meanwhile", Unit: "ms", Name: "FenceCommitted", Metric: "heartbeat-",
		Reference: "bare hashicorp/raft, one small entry", AtMost: 100},
	{What: "controlled shutdown of such a broker: first request → fenced, applied by a follower", Unit: "ms", Name: "ControlledShutdown",
		Reference: "bare hashicorp/raft, the same bytes", AtMost: 2000},
	{What: "kill -9 of a broker that leads 8,000 partitions → others serve them", Unit: "ms", Name: "LeaderDies",
		Reference: "bare hashicorp/raft, as many bytes", AtMost: 1000},
	{What: "controlled shutdown of one that leads 5,000: SIGTERM → others serve them", Unit: "ms", Name: "LeaderLeaves",
		Reference: "bare hashicorp/raft, as many bytes", AtMost: 2000},
	{What: "kill -9 of a member of another program → another one commits a write", Unit: "ms", Name: "MemberDies",
		Reference: "the same with Quorate's brokers", RatioAtMost: 1.5},
	{What: "a member that leads 10,000 partitions, RF 3: heap a partition beside the image", Unit: "B", Name: "MemberMemory",
		Reference: "the image", AtMost: 1024},
	{What: "its goroutines", Unit: "", Name: "MemberMemory", Metric: "goroutines-", Reference: "the same without partitions", RatioAtMost: 1.5},
	{What: "all nodes return after a power loss, 10,000 partitions: last broker registered → all have leaders", Unit: "ms", Name: "PowerLoss",
		Reference: "list the directories of one broker", AtMost: 3000},
	{What: "10,000 AlterPartition changes in requests of 1,000: decide", Unit: "ms", Name: "AlterPartition",
		Reference: "scan of the image's 300,000 partitions", AtMost: 50},
	{What: "start of a controller over 2,000,000 partitions → first change committed", Unit: "ms", Name: "Start",
		Reference: "the same over an empty snapshot", AtMost: 6000},
	{What: "controller process at 2,000,000 partitions, idle for 60 s: resident memory", Unit: "MiB", Name: "ControllerMemory",
		Reference: "heap of the image", AtMost: 1024},
	{What: "its peak while it takes a snapshot", Unit: "MiB", Name: "ControllerMemory", Metric: "peak-",
		Reference: "heap of the image"},
	{What: "quorate dev with 3 controllers and 3 brokers: command → ready", Unit: "ms", Name: "DevReady/six",
		Reference: "quorate random-uuid", AtMost: 800},
	{What: "the same with --nodes 1", Unit: "ms", Name: "DevReady/one", Reference: "quorate random-uuid", AtMost: 400},
	{What: "console in 10 browsers, 10,000 partitions: additional use of one processor by the node", Unit: "%", Name: "Console",
		Reference: "the node without browsers", AtMost: 2},
	{What: "kill -9 of the active controller → first change of the next", Unit: "ms", Name: "Failover",
		Reference: "bare hashicorp/raft, leader stopped", AtMost: 1000},
	{What: "consume 1 KiB records, 12 partitions, RF 3", Unit: "/s", Name: "Consume",
		Reference: "copy the segment files to a socket", RatioAtLeast: 0.2},
	{What: "processor time of the brokers for one of them", Unit: "µs", Name: "Consume", Metric: "cpu-",
		Reference: "copy the segment files to a socket", AtMost: 2},
	{What: "consume them as the only member of a group", Unit: "/s", Name: "GroupConsume",
		Reference: "same client without a group", RatioAtLeast: 0.95},
	{What: "1,000 members join one group: last join → every member has its assignment", Unit: "ms", Name: "JoinMany",
		Reference: "four small requests of each client", AtMost: 1000},
	{What: "1,000 groups commit offsets, RF 3", Unit: "/s", Name: "CommitOffsets",
		Reference: "produce the same bytes, acks=all, as many requests", RatioAtLeast: 0.5},
	{What: "one of three coordinators of 5,000 groups with 100,000 offsets leaves: SIGTERM → the others accept commits", Unit: "ms",
		Name: "CoordinatorLeaves", Reference: "read their log files", AtMost: 2000},
	{What: "idle group with 10 committed offsets: heap", Unit: "B", Name: "IdleGroups", Package: "broker/coordinator/group",
		Reference: "Go map of structs", AtMost: 3 << 10},
	{What: "check and append a batch of 150 records of 100 B", Unit: "µs", Name: "AppendChecked/none",
		Reference: "append as a follower, which does not read the records"},
	{What: "the same compressed with lz4", Unit: "µs", Name: "AppendChecked/lz4", Reference: "append as a follower"},
	{What: "the same compressed with zstd", Unit: "µs", Name: "AppendChecked/zstd", Reference: "append as a follower"},
	{What: "compact 4,000,000 keys, each written 5 times with 100 B", Unit: "MB/s", Name: "Compaction",
		Reference: "copy the files and sync the copies", RatioAtLeast: 0.5},
	{What: "scrub a segment of 1 GB without a rate limit", Unit: "MB/s", Name: "Scrub", Reference: "read the file from the disk", RatioAtLeast: 0.5},
	{What: "growth of the resident memory meanwhile", Unit: "MiB", Name: "Scrub", Metric: "memory-", Reference: "the buffer of that read", AtMost: 32},
	{What: "repair one segment: copied bytes", Unit: "MiB", Name: "Repair", Reference: "the segment", RatioAtMost: 1.1},
	{What: "produce 1 KiB records, acks=all RF 3, while the scrubber reads", Unit: "/s", Name: "BesideRelease", Reference: "the previous release", RatioAtLeast: 0.95},
	{What: "consume them", Unit: "/s", Name: "BesideRelease", Metric: "consume-", Reference: "the previous release", RatioAtLeast: 0.95},
	{What: "produce 1 KiB records, acks=all RF 3", Unit: "/s", Name: "ProduceMany", Reference: "acks=1 RF 1, same client"},
	{What: "the same with TLS and SCRAM: time for each record", Unit: "µs", Name: "TLSProduce", Reference: "without them", RatioAtMost: 1.4},
	{What: "one record alone, with TLS and SCRAM", Unit: "ms", Name: "TLSProduce", Metric: "one-", Reference: "without them", RatioAtMost: 1.4},
	{What: "authorize a request for 100 topics, 10,000 ACLs", Unit: "µs", Name: "Authorize/10k", Reference: "loop over all ACLs", AtMost: 50},
	{What: "the same with 100,000 ACLs", Unit: "µs", Name: "Authorize/100k", Reference: "loop over all ACLs", AtMost: 100},
	{What: "produce 1 KiB records, RF 1, 100,000 ACLs", Unit: "/s", Name: "ProduceWithACLs", Reference: "without authorization", RatioAtLeast: 0.95},
	{What: "produce 1 KiB records in transactions of 100, one client", Unit: "/s", Name: "Transactions/1",
		Reference: "idempotent, same client, waits after 100 records", RatioAtLeast: 0.5},
	{What: "the same with 16 clients", Unit: "/s", Name: "Transactions/16", Reference: "idempotent, 16 clients"},
	{What: "1,000 SCRAM logins over TLS at once: slowest heartbeat of a group member", Unit: "ms", Name: "LoginStorm",
		Reference: "the same without logins", AtMost: 100},
	{What: "produce 1 KiB records with flush.messages=1, 12 partitions, 16 producers, one record at a time", Unit: "/s", Name: "FlushedProduce",
		Reference: "without flush.messages"},
	{What: "the same, 240 records at a time", Unit: "/s", Name: "FlushedProduce", Metric: "batched-", Reference: "without flush.messages"},
	{What: "flush.messages=1 beside Kafka, one record at a time", Unit: "/s", Name: "FlushedProduceBesideKafka",
		Reference: "Kafka with the same setting", RatioAtLeast: 2},
	{What: "the same, 240 records at a time", Unit: "/s", Name: "FlushedProduceBesideKafka", Metric: "batched-",
		Reference: "Kafka with the same setting", RatioAtLeast: 2},
	{What: "import 200,000 partitions from Kafka's metadata log, with two changes each", Unit: "s", Name: "ImportKafka",
		Reference: "20,000 partitions", AtMost: 10},
	{What: "the same: processor time a partition", Unit: "µs", Name: "ImportKafka", Metric: "linear-", Reference: "20,000 partitions", RatioAtMost: 1.5},
	{What: "the same: allocated memory a partition", Unit: "B", Name: "ImportKafka", Metric: "memory-", Reference: "20,000 partitions", RatioAtMost: 1.5},
	{What: "produce one 1 KiB record alone, acks=all RF 3", Unit: "ms", Name: "ProduceOne", Reference: "acks=1 RF 1, same client"},
}

// figuresPackage is the default of Figure.Package.
const figuresPackage = "test/bench"

// bound returns the limits as text for the table.
func (f Figure) bound() string {
	var parts []string
	if f.AtMost > 0 {
		parts = append(parts, fmt.Sprintf("≤ %g %s", f.AtMost, f.Unit))
	}
	if f.RatioAtMost > 0 {
		parts = append(parts, fmt.Sprintf("≤ %g ×", f.RatioAtMost))
	}
	if f.RatioAtLeast > 0 {
		parts = append(parts, fmt.Sprintf("≥ %g ×", f.RatioAtLeast))
	}
	if len(parts) == 0 {
		return "reported"
	}
	return strings.Join(parts, " or ")
}

// met returns "yes" if the result meets at least one limit of the figure, and "no" if it meets none. It returns "-" if
// the figure has no limit.
func (f Figure) met(measured, ratio float64) string {
	switch {
	case f.AtMost > 0 && measured <= f.AtMost,
		f.RatioAtMost > 0 && ratio <= f.RatioAtMost,
		f.RatioAtLeast > 0 && ratio >= f.RatioAtLeast:
		return "yes"
	case f.AtMost == 0 && f.RatioAtMost == 0 && f.RatioAtLeast == 0:
		return "-"
	}
	return "no"
}

// row returns the cells of the figure's row in the table.
func (f Figure) row(o *Output) []string {
	pkg := figuresPackage
	if f.Package != "" {
		pkg = f.Package
	}
	r := o.Find(pkg, f.Name)
	if r == nil {
		return []string{f.What, f.bound(), "not run", f.Reference, "", ""}
	}
	measured, _ := r.Median(f.Metric + Measured)
	reference, _ := r.Median(f.Metric + Reference)
	ratio, _ := r.Median(f.Metric + Ratio)
	return []string{
		f.What, f.bound(), number(measured) + " " + f.Unit,
		fmt.Sprintf("%s: %s %s", f.Reference, number(reference), f.Unit), number(ratio), f.met(measured, ratio),
	}
}

var columns = []string{"what", "bound", "measured", "reference", "ratio", "met"}

// WriteTable writes a table with one row for each element of [Figures]. o contains the results of the benchmarks. The
// format is Markdown or aligned text.
func WriteTable(w io.Writer, o *Output, markdown bool) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	begin, between, end := "", "\t", "\n"
	if markdown {
		begin, between, end = "| ", " | ", " |\n"
	}
	line := func(cells []string) { fmt.Fprint(t, begin, strings.Join(cells, between), end) }
	line(columns)
	if markdown {
		line([]string{"---", "---", "---", "---", "---", "---"})
	}
	for _, f := range Figures {
		line(f.row(o))
	}
	return t.Flush()
}
