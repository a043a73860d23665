package store

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// newFile returns an unlinked file with room for size bytes, so a crash leaves nothing behind. It
// uses memory if dir is empty or the disk is full.
func newFile(dir string, size int64) (*os.File, error) {
	if dir != "" {
		file, err := newTemporary(dir)
		if err == nil {
			err = unix.Fallocate(int(file.Fd()), 0, 0, max(size, 1))
			if err == nil || errors.Is(err, unix.EOPNOTSUPP) {
				return file, nil
			}
			_ = file.Close()
		}
	}

	fd, err := unix.MemfdCreate("srsx-cache", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("get memory for the cache: %w", err)
	}
	return os.NewFile(uintptr(fd), "srsx-cache"), nil
}
