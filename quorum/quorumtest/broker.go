package quorumtest

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// heartbeatInterval is the time between two heartbeats of a test broker.
const heartbeatInterval = 500 * time.Millisecond

// Broker simulates a broker for the controllers. It registers, sends heartbeats, and reports that it has applied all
// committed metadata.
type Broker struct {
	ID    int32
	Epoch int64
	// Registration is the request that Register sends. A test may change it before.
	Registration *controllerpb.RegisterBrokerRequest

	// mu protects offset, the metadata offset that the broker reports in its heartbeats. It is the newest committed
	// offset that the broker has received.
	mu      sync.Mutex
	offset  int64
	cluster *Cluster
	api     controllerpb.BrokerApiClient
	cancel  context.CancelFunc
	done    sync.WaitGroup
}

// NewBroker returns a broker that is not registered. Brokers with the same id and different values of start have
// different incarnation ids, like a broker that was restarted.
func (c *Cluster) NewBroker(id int32, start byte) *Broker {
	b := &Broker{ID: id, cluster: c, api: controllerpb.NewBrokerApiClient(c.Client)}
	b.Registration = &controllerpb.RegisterBrokerRequest{
		ClusterId: ClusterID, BrokerId: id, IncarnationId: idOf(10+start, byte(id)).Bytes(), DirectoryId: idOf(3, byte(id)).Bytes(),
		Listeners: []*metadatapb.Listener{{Name: "KAFKA", Host: "b" + strconv.Itoa(int(id)), Port: 9092}},
		StopKind:  metadatapb.StopKind_STOP_KIND_NEVER_RAN, JudgedOffset: 1 << 40,
		Features: image.DeclaredFeatures(),
	}
	return b
}

// UseHost moves the broker to a separate host of the network. There it has a GRPC listener and its own connections to
// the controllers, and [faultenv.Network.Down] kills it. UseHost must be called before Register. It returns the
// listener.
func (b *Broker) UseHost(t testing.TB, name string) net.Listener {
	t.Helper()
	network, address := b.cluster.Network.Host(name), name+":9192"
	listener, err := network.Listen(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	own, err := client.New(client.Config{Network: network, Controllers: b.cluster.Client.Known(), ClusterID: ClusterID})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { own.Close(); listener.Close() })
	b.api = controllerpb.NewBrokerApiClient(own)
	b.Registration.Listeners = append(b.Registration.Listeners, listenerOf("GRPC", address))
	return listener
}

// RegisterBroker registers a broker, starts its heartbeats and waits until it is unfenced.
func (c *Cluster) RegisterBroker(t testing.TB, id int32) *Broker {
	t.Helper()
	b := c.NewBroker(id, 0)
	b.Register(t)
	b.Beat(t)
	return b
}

// Register sends the registration until it is accepted, as a broker does.
func (b *Broker) Register(t testing.TB) {
	t.Helper()
	Eventually(t, "the broker is registered", func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		r, err := b.api.RegisterBroker(ctx, b.Registration)
		if err == nil {
			b.Epoch, b.offset = r.GetBrokerEpoch(), r.GetRegistrationOffset()
		}
		return err
	})
}

// Beat starts the heartbeats and waits until the broker is unfenced.
func (b *Broker) Beat(t testing.TB) {
	t.Helper()
	Eventually(t, "the broker is unfenced", func() error {
		r, err := b.Heartbeat(false)
		if err == nil && r.GetIsFenced() {
			err = errors.New("fenced")
		}
		return err
	})
	ctx, cancel := context.WithCancel(context.Background())
	b.cancel = cancel
	b.done.Go(func() {
		tick := time.NewTicker(heartbeatInterval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				_, _ = b.Heartbeat(false)
			}
		}
	})
	t.Cleanup(b.Silence)
}

// Heartbeat sends one heartbeat.
func (b *Broker) Heartbeat(wantShutDown bool) (*controllerpb.BrokerHeartbeatResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	b.mu.Lock()
	defer b.mu.Unlock()
	r, err := b.api.BrokerHeartbeat(ctx, &controllerpb.BrokerHeartbeatRequest{
		BrokerId: b.ID, BrokerEpoch: b.Epoch, MetadataOffset: b.offset, WantShutDown: wantShutDown,
	})
	if err == nil {
		b.offset = max(b.offset, r.GetCommittedOffset())
	}
	return r, err
}

// Silence stops the heartbeats.
func (b *Broker) Silence() {
	if b.cancel != nil {
		b.cancel()
	}
	b.done.Wait()
}

// CreateTopic creates a topic and returns its id. After an error it repeats the request with the same topic id.
func (c *Cluster) CreateTopic(t testing.TB, name string, partitions, replicationFactor int32) image.TopicID {
	t.Helper()
	id := idOf(20, byte(len(name)))
	copy(id[4:], name)
	request := &controllerpb.CreateTopicsRequest{Topics: []*controllerpb.CreatableTopic{{
		Name: name, Partitions: &partitions, ReplicationFactor: &replicationFactor, TopicId: id.Bytes(),
	}}}
	Eventually(t, "create "+name, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		r, err := controllerpb.NewOperatorApiClient(c.Client).CreateTopics(ctx, request)
		if err != nil {
			return err
		}
		if e := r.GetTopics()[0].GetError(); e != nil {
			t.Fatalf("create %s: %v", name, e)
		}
		return nil
	})
	return id
}

// reconnectWait is longer than the longest pause of the client between two connection attempts.
const reconnectWait = 2 * time.Second

// Conn returns a connection to one member, active or not. Heartbeats use the same connection, so an attempt may have
// failed during a restart of the member. Conn then waits for the next one, at most for reconnectWait.
func (c *Cluster) Conn(t testing.TB, m *Member) *grpc.ClientConn {
	t.Helper()
	conn, err := c.Client.Conn(m.Config.GRPCAddress)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), reconnectWait)
	defer cancel()
	conn.WaitForStateChange(ctx, connectivity.Connecting)
	conn.WaitForStateChange(ctx, connectivity.TransientFailure)
	return conn
}

// Refused reports whether an error is a refusal with the code.
func Refused(err error, code controllerpb.ErrorCode) bool {
	r, ok := client.AsRefusal(err)
	return ok && r.Code == code
}

func idOf(kind, n byte) image.UUID {
	return image.UUID{kind, n, 1, 1, 1, 1, 0x41, 1, 0x81, 1, 1, 1, 1, 1, 1, 1}
}

func listenerOf(name, address string) *metadatapb.Listener {
	host, port, _ := net.SplitHostPort(address)
	n, _ := strconv.Atoi(port)
	return &metadatapb.Listener{Name: name, Host: host, Port: uint32(n)}
}

func freeAddress(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}
