//go:build full && !linux

package bench

func onLinux() []part { return nil }

func serveRelay(string) bool { return false }
