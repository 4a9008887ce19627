package raftnode

import (
	"errors"
	"fmt"
	"reflect"
	"runtime/debug"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
)

const (
	// raftModule is the module path of the raft library. raftChecked is the release for which the code of setLastLog
	// was checked.
	raftModule  = "github.com/hashicorp/raft"
	raftChecked = "v1.8.0"
	// raftStateChecked lists all fields of the raft library's raftState in that release, in order.
	raftStateChecked = "currentTerm uint64, commitIndex uint64, lastApplied uint64, lastLock sync.Mutex, lastSnapshotIndex uint64, " +
		"lastSnapshotTerm uint64, lastLogIndex uint64, lastLogTerm uint64, routinesGroup sync.WaitGroup, state raft.RaftState"
)

// errLibraryChanged is returned by setLastLog if the raft library is not the release raftChecked. In this case,
// setLastLog has changed nothing.
var errLibraryChanged = errors.New("raftnode: another release of hashicorp/raft")

// setLastLog sets the index and the term of the last log entry in the memory of the raft library. It is called after a
// snapshot that ends at (index, term) has replaced the whole log. The library has no function for this. With the old
// values it would look for deleted entries, and could treat the old end of the log as committed.
//
// setLastLog writes unexported fields while it holds the library's own mutex. First it checks that the library is the
// release raftChecked, that all fields of the struct are unchanged, and that the two fields contain the values that the
// library reports. Otherwise it returns errLibraryChanged and the controller stops. The next start reads the end of the log
// from the store.
func setLastLog(r *raft.Raft, index, term uint64) error {
	if err := checkRelease(linkedRaft()); err != nil {
		return err
	}
	state := reflect.ValueOf(r).Elem().FieldByName("raftState")
	if err := checkFields(state); err != nil {
		return err
	}
	stats := r.Stats()
	lock, lastIndex, lastTerm := state.FieldByName("lastLock"), state.FieldByName("lastLogIndex"), state.FieldByName("lastLogTerm")
	mu := (*sync.Mutex)(lock.Addr().UnsafePointer())
	mu.Lock()
	defer mu.Unlock()
	if at, of := fmt.Sprint(lastIndex.Uint()), fmt.Sprint(lastTerm.Uint()); at != stats["last_log_index"] || of != stats["last_log_term"] {
		return fmt.Errorf("%w: its log ends at %s of term %s, and the fields say %s of term %s", errLibraryChanged,
			stats["last_log_index"], stats["last_log_term"], at, of)
	}
	*(*uint64)(lastIndex.Addr().UnsafePointer()) = index
	*(*uint64)(lastTerm.Addr().UnsafePointer()) = term
	return nil
}

// linkedRaft returns the release of the raft library with which this program was built. It returns "" if the program
// contains no such information, as in tests.
func linkedRaft() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, m := range info.Deps {
		if m.Path != raftModule {
			continue
		}
		if m.Replace != nil {
			return m.Replace.Path + " " + m.Replace.Version
		}
		return m.Version
	}
	return ""
}

func checkRelease(linked string) error {
	if linked != "" && linked != raftChecked {
		return fmt.Errorf("%w: %s is linked, %s was checked", errLibraryChanged, linked, raftChecked)
	}
	return nil
}

// checkFields returns an error if the fields of a raftState are not those of the release raftChecked.
func checkFields(state reflect.Value) error {
	if !state.IsValid() || state.Kind() != reflect.Struct || !state.CanAddr() {
		return fmt.Errorf("%w: it has no raftState", errLibraryChanged)
	}
	var fields []string
	for f := range state.Type().Fields() {
		fields = append(fields, f.Name+" "+f.Type.String())
	}
	if got := strings.Join(fields, ", "); got != raftStateChecked {
		return fmt.Errorf("%w: its state has the fields %s", errLibraryChanged, got)
	}
	return nil
}
