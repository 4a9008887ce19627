package transaction

import (
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/machine"
)

// Describe returns the state of a transactional id.
func (s *State) Describe(id string) kmsg.DescribeTransactionsResponseTransactionState {
	out := kmsg.NewDescribeTransactionsResponseTransactionState()
	out.TransactionalID = id
	t, ok := s.ids.Get(&txn{id: id})
	switch {
	case id == "":
		out.ErrorCode = kerr.InvalidRequest.Code
		return out
	case !ok:
		out.ErrorCode = kerr.TransactionalIDNotFound.Code
		return out
	}
	out.State, out.TimeoutMillis, out.StartTimestamp = t.State.String(), t.TimeoutMillis, t.StartTimestamp
	out.ProducerID, out.ProducerEpoch = t.ProducerID, t.ProducerEpoch
	for _, topic := range t.Topics {
		out.Topics = append(out.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: topic.Topic, Partitions: topic.Partitions})
	}
	return out
}

// List returns the transactional ids in several states that match all filters of a request.
func List(now time.Time, r *kmsg.ListTransactionsRequest, states []*State) *kmsg.ListTransactionsResponse {
	resp := r.ResponseKind().(*kmsg.ListTransactionsResponse)
	var pattern *regexp.Regexp
	if r.TransactionalIDPattern != nil && *r.TransactionalIDPattern != "" {
		var err error
		if pattern, err = machine.CompileRegex(*r.TransactionalIDPattern); err != nil {
			resp.ErrorCode = kerr.InvalidRegularExpression.Code
			return resp
		}
	}
	names, producers := map[string]bool{}, map[int64]bool{} // a filter can have 200,000 items
	for _, id := range r.ProducerIDFilters {
		producers[id] = true
	}
	for _, name := range r.StateFilters {
		names[name] = true
		if !slices.Contains(kmsg.TransactionStateStrings(), name) {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, name)
		}
	}
	started := now.UnixMilli() - r.DurationFilterMillis
	for _, s := range states {
		s.ids.Ascend(func(t *txn) bool {
			running := t.State == kmsg.TransactionStateOngoing || t.preparing()
			if (len(names) == 0 || names[t.State.String()]) &&
				(len(producers) == 0 || producers[t.ProducerID]) &&
				(r.DurationFilterMillis < 0 || running && t.StartTimestamp < started) &&
				(pattern == nil || pattern.MatchString(t.id)) {
				item := kmsg.NewListTransactionsResponseTransactionState()
				item.TransactionalID, item.ProducerID, item.TransactionState = t.id, t.ProducerID, t.State.String()
				resp.TransactionStates = append(resp.TransactionStates, item)
			}
			return true
		})
	}
	return resp
}
