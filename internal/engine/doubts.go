package engine

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// doubtsFile contains the [doubts] as JSON. It exists only from a power loss or a change of the data directory until the
// replicas are in sync again.
const doubtsFile = "unconfirmed-logs-checkpoint"

// doubt is what a broker must remember about a log until the replica is in an ISR again.
type doubt struct {
	// High is the high watermark from before a power loss, if the log ends below it. The checkpoint of the high watermarks
	// keeps this value only for seconds.
	High int64 `json:"highWatermark,omitempty"`
	// Foreign is set if the log is from a replaced or old data directory.
	Foreign bool `json:"foreign,omitempty"`
}

// storedDoubt is one element of the list in doubtsFile.
type storedDoubt struct {
	Topic     string `json:"topicId"`
	Partition int32  `json:"partition"`
	doubt
}

// doubts contains the logs that may lack committed records. All methods may be called from any goroutine, but only one at
// a time may call load or store.
type doubts struct {
	files env.FS
	path  string

	mu      sync.Mutex
	of      map[image.PartitionID]doubt
	changed bool // of differs from the file
}

// load reads the file. After an error the list is unchanged.
func (d *doubts) load() error {
	data, err := env.ReadFile(d.files, d.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var list []storedDoubt
	if err == nil {
		err = json.Unmarshal(data, &list)
	}
	if err != nil {
		return err
	}
	of := make(map[image.PartitionID]doubt, len(list))
	for _, s := range list {
		topic, err := image.ParseUUID(s.Topic)
		if err != nil {
			return err
		}
		of[image.PartitionID{Topic: topic, Partition: s.Partition}] = s.doubt
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.of = of
	return nil
}

func (d *doubts) get(id image.PartitionID) doubt {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.of[id]
}

func (d *doubts) all() map[image.PartitionID]doubt {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.of)
}

// add combines a further doubt about a log with the known one.
func (d *doubts) add(id image.PartitionID, further doubt) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.of == nil {
		d.of = make(map[image.PartitionID]doubt)
	}
	d.of[id], d.changed = doubt{max(d.of[id].High, further.High), d.of[id].Foreign || further.Foreign}, true
}

func (d *doubts) remove(id image.PartitionID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.of[id]; ok {
		delete(d.of, id)
		d.changed = true
	}
}

// store writes the file if the list has changed, or removes it if the list is empty.
func (d *doubts) store() (err error) {
	d.mu.Lock()
	changed := d.changed
	d.changed = false
	d.mu.Unlock()
	if !changed {
		return nil
	}
	all := d.all()
	var list []storedDoubt
	for _, id := range slices.SortedFunc(maps.Keys(all), image.PartitionID.Compare) {
		list = append(list, storedDoubt{id.Topic.String(), id.Partition, all[id]})
	}
	var data []byte
	if data, err = json.Marshal(list); err == nil {
		err = env.WriteFileAtomic(d.files, d.path, data, 0o600) // also an empty list, because a removal is not synced
	}
	if err == nil && len(list) == 0 {
		err = d.files.Remove(d.path)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", d.path, err)
	}
	return nil
}
