package runner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/node"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/secret"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Times for replacing the directory of a controller.
const (
	replaceWait  = 60 * time.Second
	replacePause = 200 * time.Millisecond
)

// ErrNotJoined is wrapped by the error of [Replace] if the controller has its new directory, but is not a member yet.
var ErrNotJoined = errors.New("has not joined the quorum yet")

// Observer is the request for the certificate of a [chaos.Observer].
var Observer = certs.Request{Node: security.Node{ID: chaos.ObserverID, Broker: true}}

// FormatOptions returns the options that format the data directory of a node with this configuration.
func FormatOptions(p cluster.Plan, n cluster.Node, config *node.Config) (o node.FormatOptions, err error) {
	o.Config, o.NoInitialControllers = config, n.Controller && n.Joins
	if o.ClusterID, err = image.ParseUUID(p.ClusterID); err != nil {
		return o, err
	}
	for _, voter := range p.Voters(n) {
		id, err := image.ParseUUID(voter.DirectoryID)
		if err != nil {
			return o, err
		}
		o.InitialControllers = append(o.InitialControllers, node.InitialController{
			NodeID: image.BrokerID(voter.ID), RaftAddress: voter.Addresses[cluster.Raft], DirectoryID: id,
		})
	}
	o.DirectoryID, err = image.ParseUUID(n.DirectoryID)
	return o, err
}

// Certify creates the CA of a secure cluster unless it exists. It then issues new certificates for all nodes, which are
// valid for these hosts, and for the other requests.
func Certify(files env.FS, p cluster.Plan, ca certs.AuthorityRequest, hosts []string, others ...certs.Request) error {
	if _, err := p.TLS.Init(files, ca); err != nil {
		return fmt.Errorf("cannot create the CA: %w", err)
	}
	var requests []certs.Request
	for _, n := range p.Nodes {
		requests = append(requests, certs.Request{Node: n.Identity(), Hosts: hosts})
	}
	for _, r := range append(requests, others...) {
		r.ClusterID, r.Now = p.ClusterID, ca.Now
		if _, err := p.TLS.Issue(files, r); err != nil {
			return fmt.Errorf("cannot create %s: %w; remove %s to get a new CA", p.TLS.Keystore(r), err, p.TLS)
		}
	}
	return nil
}

// CreateUsers sets the passwords of users, and waits until these nodes have them.
func CreateUsers(ctx context.Context, c *client.Client, passwords map[string]secret.Secret, nodes []cluster.Node) error {
	request := &controllerpb.AlterUserScramCredentialsRequest{RequestId: node.RandomUUID().String()}
	for user, password := range passwords {
		salted, err := client.SaltPassword(cluster.SecureMechanism, password, image.ScramIterationsMin)
		if err != nil {
			return err
		}
		request.Users = append(request.Users, &controllerpb.UserChange{User: user, Passwords: []*controllerpb.ScramPassword{salted}})
	}
	response, err := controllerpb.NewOperatorApiClient(c).AlterUserScramCredentials(ctx, request)
	if err != nil {
		return err
	}
	for _, result := range response.GetResults() {
		if e := result.GetError(); e.GetCode() != controllerpb.ErrorCode_ERROR_CODE_UNSPECIFIED {
			return fmt.Errorf("cannot create a user: %s", e.GetMessage())
		}
	}
	for _, n := range nodes {
		conn, err := c.Conn(n.Addresses[cluster.GRPC])
		if err == nil {
			_, err = controllerpb.NewReaderApiClient(conn).WaitMetadata(ctx, &controllerpb.WaitMetadataRequest{MetadataOffset: response.GetMetadataOffset()})
		}
		if err != nil {
			return fmt.Errorf("wait until node %d has the users: %w", n.ID, err)
		}
	}
	return nil
}

// Replace removes a controller from the quorum, calls wipe, and adds the controller as a new member. wipe must start the
// controller with an empty directory.
func Replace(ctx context.Context, c *client.Client, id int, wipe func() error) error {
	ctx, cancel := context.WithTimeout(ctx, replaceWait)
	defer cancel()
	api := controllerpb.NewOperatorApiClient(c)
	if _, err := api.RemoveController(ctx, &controllerpb.RemoveControllerRequest{ControllerId: int32(id), RequestId: node.RandomUUID().String()}); err != nil {
		return err
	}
	if err := wipe(); err != nil {
		return err
	}
	request := &controllerpb.AddControllerRequest{ControllerId: int32(id), RequestId: node.RandomUUID().String()}
	for {
		_, err := api.AddController(ctx, request)
		if err == nil {
			return nil
		}
		if !env.Sleep(ctx, replacePause) { // the controller may not have registered yet
			return fmt.Errorf("controller %d has an empty directory, but %w (%v); add it with: quorate quorum add %d", id, ErrNotJoined, err, id)
		}
	}
}
