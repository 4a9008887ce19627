package env

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// MountID uses the first of these that the kernel provides:
//
//   - The inode number of the file system's directory in /sys/fs. ext4 and XFS create it with the first mount of a device,
//     and sysfs does not reuse inode numbers. It is the same in all containers, whose bind mounts share the page cache.
//   - The unique id of the mount (Linux 6.8).
//   - The device and the old id of the mount. The kernel reuses this id, so a new mount can remain unnoticed.
func (osFS) MountID(name string) string {
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, name, 0, unix.STATX_MNT_ID_UNIQUE, &st); err != nil {
		return ""
	}
	device := fmt.Sprintf("%d:%d", st.Dev_major, st.Dev_minor)
	if link, err := os.Readlink("/sys/dev/block/" + device); err == nil {
		for _, kind := range []string{"ext4", "xfs"} {
			var dir unix.Stat_t
			if unix.Stat(filepath.Join("/sys/fs", kind, filepath.Base(link)), &dir) == nil {
				return fmt.Sprintf("%s %s %d", device, kind, dir.Ino)
			}
		}
	}
	return fmt.Sprintf("%s mount %d", device, st.Mnt_id)
}
