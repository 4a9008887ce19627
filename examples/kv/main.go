// Command kv is a replicated key-value store. Each of its three processes is a controller and a broker of one Quorate
// cluster. Quorate chooses the leaders and tracks the in-sync replicas. This program stores and copies the records.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/quorate/quorate/broker/member"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/quorum/client"
	"github.com/quorate/quorate/quorum/env"
)

const httpPorts, grpcPorts, raftPorts = 0, 10, 20

var shards = client.Topic{Name: "shards", Pool: "kv", Partitions: 4, ReplicationFactor: 3, Configs: map[string]string{"min.insync.replicas": "2"}}

func main() {
	n := &node{env: env.OS(""), hosts: map[int]string{1: "127.0.0.1", 2: "127.0.0.1", 3: "127.0.0.1"}}
	flag.StringVar(&n.root, "dir", "data", "directory for the files of all nodes")
	flag.IntVar(&n.port, "port", 7000, "node N listens on this port plus N (HTTP), plus 10+N (gRPC) and plus 20+N (Raft)")
	flag.IntVar(&n.id, "id", 0, "run only this node: 1, 2 or 3")
	flag.Parse()
	n.logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})).With("node", n.id)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := n.run(ctx); err != nil {
		log.Fatal(err)
	}
}

// node is one of the processes. It implements member.Store. Tests replace its files and its network through env.
type node struct {
	id, port  int
	hosts     map[int]string
	root, dir string
	env       *env.Env
	logger    *slog.Logger

	member    *member.Member
	peers     *http.Client
	shards    map[image.PartitionID]*shard
	followers sync.WaitGroup
}

func (n *node) address(id, ports int) string { return fmt.Sprint(n.hosts[id], ":", n.port+ports+id) }

// startAll runs each node in a process of its own, until all have ended. It formats only a new cluster: a controller
// that is formatted again after the loss of its files could vote twice.
func (n *node) startAll(ctx context.Context) error {
	exists, err := env.Exists(n.env.FS, n.root)
	for id, clusterID := 1, quorum.NewClusterID(); id <= 3 && !exists && err == nil; id++ {
		err = n.format(id, clusterID)
	}
	var running sync.WaitGroup
	for id := 1; id <= 3 && err == nil; id++ {
		cmd := exec.CommandContext(ctx, os.Args[0], "-dir", n.root, "-port", fmt.Sprint(n.port), "-id", fmt.Sprint(id))
		cmd.Stderr, cmd.Cancel = os.Stderr, func() error { return cmd.Process.Signal(syscall.SIGTERM) }
		if err = cmd.Start(); err == nil {
			fmt.Printf("node %d: pid %d, http://%s, controller %s\n", id, cmd.Process.Pid, n.address(id, httpPorts), n.address(id, grpcPorts))
			running.Go(func() { _ = cmd.Wait(); fmt.Printf("node %d has ended: %v\n", id, cmd.ProcessState) })
		}
	}
	running.Wait()
	return err
}

func (n *node) format(id int, clusterID string) error {
	voters := []quorum.Voter{{NodeID: 1, RaftAddress: n.address(1, raftPorts)}, {NodeID: 2, RaftAddress: n.address(2, raftPorts)}, {NodeID: 3, RaftAddress: n.address(3, raftPorts)}}
	return quorum.FormatIn(n.env, fmt.Sprint(n.root, "/controller-", id), quorum.Identity{ClusterID: clusterID, NodeID: image.BrokerID(id)}, voters)
}

// run runs the controller, the member and the HTTP server, until ctx ends or one of them fails.
func (n *node) run(ctx context.Context) error {
	if n.id == 0 {
		return n.startAll(ctx)
	}
	const heartbeat, session = 500 * time.Millisecond, 3 * time.Second
	controllers := []string{n.address(1, grpcPorts), n.address(2, grpcPorts), n.address(3, grpcPorts)}
	controller, err := quorum.New(quorum.Config{
		DataDir: fmt.Sprint(n.root, "/controller-", n.id), GRPCAddress: n.address(n.id, grpcPorts), RaftAddress: n.address(n.id, raftPorts),
		Bootstrap: controllers, HeartbeatInterval: heartbeat, SessionTimeout: session, Env: n.env, Logger: n.logger,
	})
	if err != nil {
		return err
	}
	c, err := client.New(client.Config{Controllers: controllers, Network: n.env.Network})
	if err != nil {
		return err
	}
	defer c.Close()
	n.dir, n.shards = fmt.Sprint(n.root, "/store-", n.id), map[image.PartitionID]*shard{}
	if n.member, err = member.New(member.Config{
		Client: c, ID: image.BrokerID(n.id), Dir: n.dir, Pool: shards.Pool, Env: n.env, Logger: n.logger,
		Listeners:         []image.Listener{{Name: "HTTP", Host: n.hosts[n.id], Port: uint16(n.port + httpPorts + n.id)}},
		HeartbeatInterval: heartbeat, SessionTimeout: session, LagTimeMax: session, ShutdownWaitMax: session,
	}, n); err != nil {
		return err
	}
	listener, err := n.env.Network.Listen(ctx, n.address(n.id, httpPorts))
	if err != nil {
		return err
	}
	dial := func(ctx context.Context, _, to string) (net.Conn, error) { return n.env.Network.Dial(ctx, to) }
	n.peers = &http.Client{Timeout: session, Transport: &http.Transport{DialContext: dial, MaxIdleConnsPerHost: int(shards.Partitions)}}
	defer n.peers.CloseIdleConnections()
	routes := http.NewServeMux()
	routes.HandleFunc("GET /keys/{key}", n.serveKey)
	routes.HandleFunc("PUT /keys/{key}", n.serveKey)
	routes.HandleFunc("POST /fetch", n.serveFetch)
	server := &http.Server{Handler: routes, ReadHeaderTimeout: requestMax}
	defer server.Close()

	// The controller and the server stop after the member, which needs them to hand over its leaderships.
	ctx, stopMember := context.WithCancel(ctx)
	controllerCtx, stopController := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- controller.Run(controllerCtx); stopMember() }()
	go func() { _ = server.Serve(listener); stopMember() }()
	go func() { // the topic is refused until three members have registered
		for ; ctx.Err() == nil && n.member.Image().ReplicaCount(image.BrokerID(n.id)) == 0; time.Sleep(retryPause) {
			_, _ = c.CreateTopic(ctx, shards)
		}
	}()
	err = n.member.Run(ctx)
	stopController()
	return errors.Join(err, <-ended)
}
