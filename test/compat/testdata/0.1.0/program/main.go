// This program was written for release 0.1.0. Do not change it. Arguments: the address of a controller, and a topic.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/quorate/quorate/alterpartition"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/client"
	"github.com/quorate/quorate/quorum/env"
)

var _ func(*client.Client) alterpartition.Controller = alterpartition.Via

func main() {
	c, err := client.New(client.Config{Network: env.OS("").Network, Controllers: []string{os.Args[1]}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	response, err := controllerpb.NewOperatorApiClient(c).CreateTopics(ctx, &controllerpb.CreateTopicsRequest{
		Topics: []*controllerpb.CreatableTopic{{Name: os.Args[2], Partitions: new(int32(2)), ReplicationFactor: new(int32(1))}},
	})
	if r, ok := client.AsRefusal(err); ok {
		log.Fatal(r.Code, r.Message)
	} else if err != nil {
		log.Fatal(err)
	}
	for _, t := range response.GetTopics() {
		if t.GetError() != nil {
			log.Fatal(t.GetError())
		}
		fmt.Println("created", t.GetName())
	}
}
