//go:build !linux

package tcpinfo

// Read knows nothing on this system.
func Read(int32) Info { return Info{} }

// Unread returns 0 on this system.
func Unread(int32) int { return 0 }
