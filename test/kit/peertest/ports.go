package peertest

import (
	"context"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
)

// The ports of the tests lie below the ephemeral range. A process owns a block of them while it listens at the
// first one, so that no other test binary takes a port between its choice and its use.
const firstPort, blocks, blockSize = 10000, 220, 100

var ports struct { //nolint:gochecknoglobals // shared by all tests of a process
	sync.Mutex
	owned []net.Listener
	next  int
}

// FreePort returns a port that is free for both TCP and UDP, each at most once. It is none of those
// of [PortsAt], so it is also free on a peer's host.
func FreePort(tb testing.TB) string {
	tb.Helper()
	ports.Lock()
	defer ports.Unlock()

	defaults := []int{11935, 11985, 12025, 12026, 12027, 18000, 18080, 20080}
	for range 10 * blocks {
		if ports.next%blockSize == 0 {
			claimBlock()
			continue
		}

		port := ports.next
		ports.next++
		if !slices.Contains(defaults, port) && isFree(":"+strconv.Itoa(port)) {
			return strconv.Itoa(port)
		}
	}

	tb.Fatal("no free port")

	return ""
}

// claimBlock tries one block. It needs the lock of ports.
func claimBlock() {
	first := firstPort + blockSize*rand.IntN(blocks)
	ln, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", "127.0.0.1:"+strconv.Itoa(first))
	if err != nil {
		return
	}

	ports.owned = append(ports.owned, ln)
	ports.next = first + 1
}

func isFree(addr string) bool {
	// A child that is forked meanwhile would hold the port until it runs its program.
	// On other systems, package net takes this lock itself, and to take it twice could block.
	if runtime.GOOS == "linux" {
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}

	ln, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", addr)
	if err != nil {
		return false
	}
	defer ln.Close()

	packets, err := (&net.ListenConfig{}).ListenPacket(context.Background(), "udp", addr)
	if err != nil {
		return false
	}

	return packets.Close() == nil
}
