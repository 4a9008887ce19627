package envtest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"sync"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/quorum/raftnode/simstorage"
)

// Machine is a host of a [Network] with a disk in memory. It runs one program at a time, which can be killed or lose its
// power. The program must use files and sockets only through [Machine.Env]. It can then run in the virtual time of
// testing/synctest, also with a controller.
type Machine struct {
	network *Network
	name    string
	disk    *faultenv.Disk

	mu    sync.Mutex
	boots int
	// cancel and ended belong to the program, and are nil if none was started.
	cancel context.CancelFunc
	ended  chan error
}

// NewMachine returns a machine with an empty disk. name is its host name in the network.
func NewMachine(network *Network, name string) *Machine {
	return &Machine{network: network, name: name, disk: faultenv.NewDisk()}
}

// Env returns the network, the files and the clock of the machine. Its disk can rename a file only within its directory.
func (m *Machine) Env() *env.Env {
	return &env.Env{Network: m.network.Host(m.name), FS: m.disk, Clock: faultenv.NewClock(), RaftStorage: simstorage.Storage{}}
}

// Start calls program on a new goroutine. It does nothing if the previous program was not ended with Stop, Kill or
// PowerOff. The program must return when its context ends.
func (m *Machine) Start(program func(context.Context) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ended != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	m.cancel, m.ended = cancel, ended
	m.network.Up(m.name)
	if err := m.writeBootID(); err != nil {
		ended <- err
		return
	}
	go func() { ended <- program(ctx) }()
}

// writeBootID provides the file by which a broker distinguishes a crash of its process from a crash of its machine.
func (m *Machine) writeBootID() error {
	if err := env.MakeDir(m.disk, path.Dir(faultenv.BootIDFile), 0o700); err != nil {
		return err
	}
	return env.WriteFileAtomic(m.disk, faultenv.BootIDFile, fmt.Appendln(nil, m.boots), 0o600)
}

// Stop ends the context of the program, and returns its result.
func (m *Machine) Stop() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ended == nil {
		return nil
	}
	defer m.network.Down(m.name)
	return m.wait()
}

func (m *Machine) wait() error {
	m.cancel()
	err := <-m.ended
	m.cancel, m.ended = nil, nil
	return err
}

// Kill ends the program like kill -9: its connections close, and it cannot change its files any more. The disk keeps all
// that was written. Kill waits until the program has returned. The error is not nil if it had returned before.
func (m *Machine) Kill() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.kill()
}

func (m *Machine) kill() (err error) {
	if m.ended == nil {
		return nil
	}
	early := len(m.ended) > 0
	m.network.Down(m.name) // first, so that the program reports no failure of its frozen disk to other hosts
	m.disk.Freeze()
	result := m.wait()
	m.disk.Restart()
	if early {
		return errors.Join(fmt.Errorf("envtest: the program on %s had ended by itself", m.name), result)
	}
	return nil
}

// PowerOff is like Kill, and also discards unsynced data. If writtenBack is nil, it discards all of it. Otherwise
// writtenBack selects the pages that have reached the disk, so that a later write can survive an earlier one.
func (m *Machine) PowerOff(writtenBack *rand.Rand) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	err := m.kill()
	m.disk.PowerOff(writtenBack)
	m.boots++
	return err
}
