package migrate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Outcome is what a call has done.
type Outcome string

// The outcomes.
const (
	// Checked means that nothing was written.
	Checked Outcome = "checked"
	// Saved means that the metadata was saved in [Report.File], and that the data directory is unchanged.
	Saved Outcome = "saved"
	// Moved means that the directory now belongs to the other system.
	Moved Outcome = "moved"
	// Repeated means that an earlier call had passed the commit point.
	Repeated Outcome = "repeated"
)

// Report describes what a call has found and done.
type Report struct {
	Identity datadir.Identity
	Dir      string
	Outcome  Outcome
	// StaysKafka is set for an import after which Kafka's broker uses the directory.
	StaysKafka bool
	// Metadata describes the metadata that is taken. It is nil for a broker that got no files of controllers.
	Metadata *Metadata
	// Logs is the number of partition logs in the directory.
	Logs int
	// Items are the things that the other system cannot honour, in the order in which they were found.
	Items []*Item
	// Notes need no decision.
	Notes []string
	// File is the saved file, or empty.
	File string
	// Aside contains the directories with old metadata.
	Aside []Renamed
}

// Renamed contains the old and the new path of a directory.
type Renamed struct{ From, To string }

// Metadata describes the metadata with which the other system starts.
type Metadata struct {
	// Controller is the node whose log is taken. Epoch is the leader epoch or the term of its last record.
	Controller image.BrokerID
	Epoch      int64
	Image      *image.Image
	// Voters are the voters of the new quorum. They are unknown without the files of the other controllers.
	Voters []int32
}

// Count is the number of things of one kind.
type Count struct {
	Name string
	N    int
}

// Counts returns what the metadata contains.
func (m *Metadata) Counts() []Count {
	im, configs := m.Image, 0
	for r := range im.Records() {
		if _, ok := r.Kind.(*metadatapb.Record_Config); ok {
			configs++
		}
	}
	return []Count{
		{"brokers", im.BrokerCount()}, {"topics", im.TopicCount()}, {"partitions", im.PartitionCount()}, {"settings", configs},
		{"users", im.UserCount()}, {"acls", im.ACLs().Len()}, {"quotas", im.ClientQuotaCount()},
	}
}

// Item is a setting, a feature or a state that the other system cannot honour.
type Item struct {
	// Name is the name by which the operator can discard the item.
	Name string
	// Places are the topics, brokers or files that have the item.
	Places []string
	Why    string
	// Blocking is set if the item cannot be discarded.
	Blocking, Discarded bool
}

// StoppedError is the error of a call that has found items which were not discarded. The report lists them.
type StoppedError struct{ Items []*Item }

func (e *StoppedError) Error() string {
	var blocking, flags []string
	for _, item := range e.Items {
		if flag := "--discard " + item.Name; item.Blocking {
			blocking = append(blocking, fmt.Sprintf("%s (%s): %s", item.Name, item.Places[0], item.Why))
		} else if !slices.Contains(flags, flag) {
			flags = append(flags, flag)
		}
	}
	if len(flags) > 0 {
		blocking = append(blocking, "some settings or features cannot be honoured: remove them, or add "+strings.Join(flags, " "))
	}
	return "nothing was changed: " + strings.Join(blocking, "; ")
}

// drop adds an item that can be discarded.
func (r *Report) drop(name, place, why string) { r.add(Item{Name: name, Why: why}, place) }

// block adds an item that cannot be discarded.
func (r *Report) block(name, place, why string) {
	r.add(Item{Name: name, Why: why, Blocking: true}, place)
}

func (r *Report) add(item Item, place string) {
	i := slices.IndexFunc(r.Items, func(o *Item) bool { return o.Name == item.Name && o.Why == item.Why })
	if i < 0 {
		i, r.Items = len(r.Items), append(r.Items, &item)
	}
	r.Items[i].Places = append(r.Items[i].Places, place)
}

func (r *Report) note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// decide marks the items with these names as discarded. It returns a [*StoppedError] if other items remain.
func (r *Report) decide(discard []string) error {
	var open []*Item
	for _, item := range r.Items {
		if item.Discarded = !item.Blocking && slices.Contains(discard, item.Name); !item.Discarded {
			open = append(open, item)
		}
	}
	if len(open) > 0 {
		return &StoppedError{open}
	}
	return nil
}
