package stopkind

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

const (
	// cleanShutdownFile is Kafka's name of the marker of a clean shutdown.
	cleanShutdownFile = ".kafka_cleanshutdown"
	// lifeFile records the last process that used the directory.
	lifeFile = ".quorate_life"
	// bootIDFile is where Linux provides a random id for each boot.
	bootIDFile = "/proc/sys/kernel/random/boot_id"
)

// cleanShutdown is the content of the file that marks a clean shutdown, as in Kafka (CleanShutdownFileHandler).
type cleanShutdown struct {
	Version     int   `json:"version"`
	BrokerEpoch int64 `json:"brokerEpoch"`
}

func (r *Record) readCleanShutdown() (epoch image.BrokerEpoch, found bool, err error) {
	path := filepath.Join(r.dir, cleanShutdownFile)
	data, err := env.ReadFile(r.files, path)
	if errors.Is(err, fs.ErrNotExist) {
		return image.NoBrokerEpoch, false, nil
	}
	if err != nil {
		return image.NoBrokerEpoch, false, r.failure("read", path, err)
	}
	c := cleanShutdown{BrokerEpoch: int64(image.NoBrokerEpoch)}
	if json.Unmarshal(data, &c) != nil {
		return image.NoBrokerEpoch, true, nil // only its existence matters, and an older version may have written it
	}
	return image.BrokerEpoch(c.BrokerEpoch), true, nil
}

// MarkClean records that the process has synced all its data and stops. epoch is its broker epoch.
func (r *Record) MarkClean(epoch image.BrokerEpoch) error {
	data, err := json.Marshal(cleanShutdown{BrokerEpoch: int64(epoch)})
	if err != nil {
		return err
	}
	path := filepath.Join(r.dir, cleanShutdownFile)
	return r.failure("write", path, env.WriteFileAtomic(r.files, path, data, 0o600))
}

// withoutLife is a part of error messages. It describes what happens if the operator removes lifeFile.
const withoutLife = "the previous stop is treated as a crash of the machine, unless the shutdown was clean"

const (
	// incarnationsMax limits life.Incarnations, which keeps the newest entries. The limit is reached only if this
	// number of processes in a row end before they record a registration. If a controller has registered one of the
	// dropped incarnations, the directory is treated as an old copy.
	incarnationsMax = 32
	// unnamedIncarnation is the entry in life.Incarnations for processes of older releases, which did not record their
	// incarnation.
	unnamedIncarnation = ""
)

// life is the content of lifeFile: what the directory records about the last processes that used it.
type life struct {
	Version int `json:"version"`
	// BootID identifies the boot of the machine during which the last process ran. It is empty if unknown, or
	// if the process has had an I/O error.
	BootID string `json:"bootId"`
	// MountID is the [env.MountID] of the directory while the last process ran. Earlier releases do not write it.
	MountID string `json:"mountId,omitempty"`
	// IOError is set if the last process has had an I/O error. Earlier releases ignore it, and use the empty BootID.
	IOError bool `json:"ioError,omitempty"`
	// BrokerEpoch is the broker epoch of the last registration that was recorded in the directory, or nil.
	BrokerEpoch *int64 `json:"brokerEpoch,omitempty"`
	// BeforeShutdown is true from the registration with BrokerEpoch until the broker is about to request a controlled
	// shutdown. It is also false if an earlier release wrote the file, because earlier releases did not have this
	// field.
	BeforeShutdown bool `json:"beforeShutdown,omitempty"`
	// Incarnations are the incarnations of the broker that started after the registration with BrokerEpoch, oldest
	// first. One of them may have registered with a controller and ended before it recorded its broker epoch.
	Incarnations []string `json:"incarnations,omitempty"`
	// Unreported describes how the last process ended, if this was not yet reported to a controller. Otherwise it is
	// nil.
	Unreported *unreportedStop `json:"unreported,omitempty"`
	// Checksums is set by releases that keep the checksums up to date. Earlier releases remove the field.
	Checksums bool `json:"checksums,omitempty"`
}

type unreportedStop struct {
	Kind metadatapb.StopKind `json:"kind"`
}

func (r *Record) readLife() (l life, found bool, err error) {
	path := filepath.Join(r.dir, lifeFile)
	data, err := env.ReadFile(r.files, path)
	if errors.Is(err, fs.ErrNotExist) {
		return life{}, false, nil
	}
	if err != nil {
		return life{}, false, r.failure("read", path, err)
	}
	if err := json.Unmarshal(data, &l); err != nil {
		return life{}, false, fmt.Errorf("%w; remove the file and start again: %s", r.failure(OpParse, path, err), withoutLife)
	}
	return l, true, nil
}

func (r *Record) writeLife(l life) error {
	l.Checksums = true
	data, err := json.Marshal(l)
	if err != nil {
		return err
	}
	path := filepath.Join(r.dir, lifeFile)
	return r.failure("write", path, env.WriteFileAtomic(r.files, path, data, 0o600))
}

// bootID returns the id that Linux has assigned to the current boot of the machine, or "" if it cannot be read.
func bootID(f env.FS) string {
	data, err := env.ReadFile(f, bootIDFile)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}
