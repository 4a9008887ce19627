package main

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	// defaultPool is the name of the default pool in flags and in text. In requests and in JSON, its name is empty.
	defaultPool = "default"
	poolColumn  = "POOL"
)

func poolText(pool string) string { return cmp.Or(pool, defaultPool) }

// hideDefaultPool removes the column with the pools if all rows are in the default pool.
func (t *table) hideDefaultPool() {
	at := slices.Index(t.rows[0], poolColumn)
	if slices.ContainsFunc(t.rows[1:], func(row []string) bool { return row[at] != defaultPool }) {
		return
	}
	t.columns--
	for i, row := range t.rows {
		t.rows[i] = slices.Delete(row, at, at+1)
	}
}

func poolsJSON(pools []inspect.PoolStatus) list {
	out := list{}
	for _, p := range pools {
		out = append(out, object{{"name", p.Name}, {"registered", p.Registered}, {"fenced", nonNil(p.Fenced)}, {"leaders", p.Leaders}})
	}
	return out
}

// checkPoolSupport returns an error if the request names a pool, and the active controller runs a release without pools.
// Such a controller would create the topics in the default pool. All topics of the request have the same pool.
func checkPoolSupport(ctx context.Context, c *client.Client, request *controllerpb.CreateTopicsRequest) error {
	pool := request.GetTopics()[0].GetPool()
	if pool == "" {
		return nil
	}
	trial := proto.CloneOf(request)
	trial.ValidateOnly = true
	resp, err := controllerpb.NewOperatorApiClient(c).CreateTopics(ctx, trial)
	for _, t := range resp.GetTopics() {
		if t.GetError().GetCode() == 0 && t.GetPool() != pool {
			return refused(controllerpb.ErrorCode_ERROR_CODE_UNSUPPORTED_VERSION,
				"the active controller runs a release without pools; upgrade all nodes, then raise metadata.version to 3 with quorate feature upgrade")
		}
	}
	return err
}
