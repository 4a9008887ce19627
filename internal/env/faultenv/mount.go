package faultenv

import (
	"fmt"

	"github.com/quorate/quorate/internal/env"
)

// MountID returns a text that changes with each [Disk.Remount]. See [env.MountID].
func (d *Disk) MountID(string) string { return fmt.Sprint("mount ", d.Mounts()) }

// MountID returns the [env.MountID] of the inner file system.
func (c *PageCache) MountID(name string) string { return env.MountID(c.FS, name) }

// MountID returns the [env.MountID] of the inner file system.
func (f *FS) MountID(name string) string { return env.MountID(f.inner, name) }
