package kafka

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// whole refuses the whole request unless err is nil.
func (g *guard) whole(err error) bool {
	if err != nil {
		g.answer(refusal(g.r.body, err))
	}
	return err == nil
}

// each removes the refused items from a list of the request. If this leaves no item, it answers the request, because
// for some handlers an empty list means all items.
func each[T any](g *guard, list *[]T, check func(T) error) bool {
	if remove(g, list, check); g.refused == nil || len(*list) > 0 {
		return true
	}
	g.answer(emptyResponse(g.r.body))
	return false
}

// remove removes the items for which check returns an error from a list of the request, and adds their errors to
// g.refused.
func remove[T any](g *guard, list *[]T, check func(T) error) {
	var errs []error  // the first error with each code
	var refused [][]T // the items for each of errs
	allowed := slices.DeleteFunc(*list, func(item T) bool {
		err := check(item)
		if err == nil {
			return false
		}
		i := slices.IndexFunc(errs, func(e error) bool { return codeOf(e) == codeOf(err) })
		if i < 0 {
			i, errs, refused = len(errs), append(errs, err), append(refused, nil)
		}
		refused[i] = append(refused[i], item)
		return true
	})
	for i, err := range errs {
		*list = refused[i]
		g.refused = appendItems(refusal(g.r.body, err), g.refused)
	}
	*list = allowed
}

// answer answers the request in place of its handler.
func (g *guard) answer(resp kmsg.Response) {
	req, isProduce := g.r.body.(*kmsg.ProduceRequest)
	g.answered = true
	g.r.body = g.r.entry.newRequest() // the byte slices of the old body would keep the request buffer in memory
	if isProduce && req.Acks == acksNone {
		g.r.hangUp(reasonProduceFailed)
		return
	}
	g.r.reply(resp)
}

// appendItems appends the lists of more, which may be nil, to the lists of resp. It returns resp.
func appendItems(resp, more kmsg.Response) kmsg.Response {
	if more == nil {
		return resp
	}
	to, from := reflect.ValueOf(resp).Elem(), reflect.ValueOf(more).Elem()
	for i := range to.NumField() {
		if list := to.Field(i); isList(list.Type()) {
			list.Set(reflect.AppendSlice(list, from.Field(i)))
		}
	}
	return resp
}

// refusal returns the response in which the request and all its items have the error. The response contains only
// values from the request, so it is the same whether or not the resources exist.
func refusal(req kmsg.Request, err error) kmsg.Response {
	resp, _ := errorResponse(req, codeOf(err))
	switch resp := resp.(type) {
	case *kmsg.DescribeLogDirsResponse:
		resp.Dirs = nil // before version 3, clients treat an empty list as the refusal
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		for i, item := range itemsOf(reflect.ValueOf(req).Elem(), "Results") {
			resp.Results[i].User = item.FieldByName("Name").String()
		}
	case *kmsg.AlterClientQuotasResponse:
		for i, entry := range req.(*kmsg.AlterClientQuotasRequest).Entries {
			for _, e := range entry.Entity {
				resp.Entries[i].Entity = append(resp.Entries[i].Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: e.Type, Name: e.Name})
			}
		}
	}
	markRefused(reflect.ValueOf(resp).Elem(), messageOf(err), new(refusalMessagesMax))
	return resp
}

// refusalMessagesMax limits the items of a refusal that have a message, so a small request cannot cause a large response.
const refusalMessagesMax = 100

// markRefused sets the numbers in a refusal that have no value to -1, and adds the message to at most *left items.
func markRefused(v reflect.Value, message *string, left *int) {
	for i := range v.NumField() {
		switch field := v.Field(i); v.Type().Field(i).Name {
		case "BaseOffset", "Offset", "Timestamp", "LowWatermark", "LeaderEpoch", "NumPartitions", "ReplicationFactor", "NodeID", "Port", "ProducerEpoch":
			if field.CanInt() {
				field.SetInt(-1)
			}
		case "ErrorMessage":
			if *left--; *left >= 0 {
				field.Set(reflect.ValueOf(message))
			}
		default:
			for k := 0; isList(field.Type()) && k < field.Len(); k++ {
				markRefused(field.Index(k), message, left)
			}
		}
	}
}
