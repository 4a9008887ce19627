package envtest_test

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/quorum/env"
	"github.com/quorate/quorate/quorum/env/envtest"
)

func TestMachineKeepsUnsyncedDataOnlyWithPower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := envtest.NewMachine(envtest.NewNetwork(), "a")
		files := m.Env().FS
		m.Start(func(ctx context.Context) error {
			if err := env.WriteFileAtomic(files, "/f", []byte("synced"), 0o600); err != nil {
				return err
			}
			f, err := files.OpenFile("/f", os.O_WRONLY|os.O_APPEND, 0)
			if err == nil {
				_, err = f.Write([]byte(" written"))
			}
			if err == nil {
				<-ctx.Done()
				_, err = f.Write([]byte(" after the kill"))
			}
			return err
		})
		synctest.Wait()
		ends := func(err error, want string) (bootID string) {
			t.Helper()
			if got, _ := env.ReadFile(files, "/f"); err != nil || string(got) != want {
				t.Errorf("the file contains %q, want %q; error %v", got, want, err)
			}
			m.Start(func(ctx context.Context) error { <-ctx.Done(); return nil })
			id, _ := env.ReadFile(files, "/proc/sys/kernel/random/boot_id")
			return string(id)
		}
		if killed, off := ends(m.Kill(), "synced written"), ends(m.PowerOff(nil), "synced"); killed == off {
			t.Errorf("the boot id is %q before and after a power loss", off)
		}
		ends(m.Kill(), "synced")
		if err := m.Stop(); err != nil {
			t.Error(err)
		}
		m.Start(func(context.Context) error { return os.ErrInvalid })
		synctest.Wait()
		if err := m.Kill(); !errors.Is(err, os.ErrInvalid) {
			t.Errorf("Kill after the end of the program: %v", err)
		}
	})
}
