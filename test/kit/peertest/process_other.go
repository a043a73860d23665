//go:build !linux

package peertest

import "syscall"

func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// isStopped takes the signal's success for the answer.
func isStopped(int) bool { return true }
