package quorum_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"

	"github.com/quorate/quorate/quorum"
)

// must returns the value, and panics if there is an error.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func freeAddress() string {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	return l.Addr().String()
}

// A quorum of one controller runs in this process. Package broker/member joins it with the nodes of another system.
func Example() {
	dir := must(os.MkdirTemp("", "quorum"))
	defer os.RemoveAll(dir)
	cfg := quorum.Config{DataDir: filepath.Join(dir, "data"), GRPCAddress: freeAddress(), RaftAddress: freeAddress()}
	cfg.Logger = slog.New(slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{Level: slog.LevelError}))

	// The first voters are set once for a new quorum.
	voters := []quorum.Voter{{NodeID: 1, RaftAddress: cfg.RaftAddress}}
	fmt.Println("format:", quorum.Format(cfg.DataDir, quorum.Identity{ClusterID: quorum.NewClusterID(), NodeID: 1}, voters))

	node := must(quorum.New(cfg))
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- node.Run(ctx) }()
	fmt.Println("ready:", node.WaitReady(ctx))
	cancel()
	fmt.Println("stopped:", <-ended)
	// Output:
	// format: <nil>
	// ready: <nil>
	// stopped: <nil>
}
