package env

// mounted is implemented by a file system that can be unmounted.
type mounted interface {
	// MountID is [MountID] for this file system.
	MountID(name string) string
}

// MountID returns a text that changes when the file system that contains name is mounted again. The kernel may then have
// dropped data that was not synced. The result is "" if f cannot identify its mounts.
func MountID(f FS, name string) string {
	if m, ok := f.(mounted); ok {
		return m.MountID(name)
	}
	return ""
}

func (p *patientFS) MountID(name string) string { return MountID(p.FS, name) }
