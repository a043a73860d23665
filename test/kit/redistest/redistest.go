//go:build full

// Package redistest runs a real redis-server for tests and injects faults into it.
package redistest

import (
	"context"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

const timeout = 30 * time.Second

// Server is a Redis with its own port and data directory.
type Server struct {
	*redis.Client // for the test itself

	Addr    string // host:port
	program string
	dir     string
	flags   []string
	run     *peertest.Process
}

// Start runs a Redis until the test ends. It saves nothing unless asked to. Flags
// are settings of redis-server, such as "--requirepass", "secret".
func Start(tb testing.TB, flags ...string) *Server {
	tb.Helper()
	return StartProgram(tb, Binary(tb), flags...)
}

// StartProgram is Start for a compatible server, such as Valkey.
func StartProgram(tb testing.TB, program string, flags ...string) *Server {
	tb.Helper()
	s := &Server{program: program, Addr: net.JoinHostPort("127.0.0.1", peertest.FreePort(tb)), dir: tb.TempDir(), flags: flags}
	s.Client = redis.NewClient(&redis.Options{Addr: s.Addr, MaxRetries: -1, Password: s.flag("--requirepass")})
	tb.Cleanup(func() { _ = s.Close() })
	s.Restart(tb)
	return s
}

// Binary returns the path of redis-server.
func Binary(tb testing.TB) string {
	tb.Helper()
	path, err := exec.LookPath("redis-server")
	if err != nil {
		tb.Fatal("redis-server is not installed: make deps")
	}
	return path
}

// Valkey returns the path of valkey-server. It skips the test without one, because Debian has no package.
func Valkey(tb testing.TB) string {
	tb.Helper()
	for _, name := range []string{filepath.Join(peertest.Root(tb), ".tools", "bin", "valkey-server"), "valkey-server"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}

	tb.Skip("valkey-server is not installed: make deps installs it with micromamba")
	return ""
}

func (s *Server) flag(name string) string {
	for i, f := range s.flags {
		if f == name {
			return s.flags[i+1]
		}
	}
	return ""
}

// Restart restarts a killed server on the same port, from its last Save.
func (s *Server) Restart(tb testing.TB) {
	tb.Helper()
	_, port, _ := net.SplitHostPort(s.Addr)
	s.run = peertest.Run(tb, peertest.Command{Path: s.program, Args: append([]string{
		"--port", port, "--bind", "127.0.0.1", "--save", "", "--dir", s.dir, "--repl-diskless-sync-delay", "0",
	}, s.flags...)})
	awaitPort(tb, s.Addr)
	waittest.Within(tb, timeout, "redis-server answers", func() bool {
		return s.Ping(context.Background()).Err() == nil
	})
}

// Save writes a dump for the next start.
func (s *Server) Save(tb testing.TB) {
	tb.Helper()
	if err := s.Client.Save(context.Background()).Err(); err != nil {
		tb.Fatal(err)
	}
}

// Kill sends SIGKILL.
func (s *Server) Kill() { s.run.Kill() }

// Hang stops the process until Resume. Its port stays open.
func (s *Server) Hang(tb testing.TB) { tb.Helper(); s.run.Signal(tb, syscall.SIGSTOP) }

// Resume ends Hang.
func (s *Server) Resume(tb testing.TB) { tb.Helper(); s.run.Signal(tb, syscall.SIGCONT) }

// Follow makes s a replica of master, reached at addr, and waits until it has caught up.
func (s *Server) Follow(tb testing.TB, master *Server, addr string) {
	tb.Helper()
	host, port, _ := net.SplitHostPort(addr)
	if err := s.ReplicaOf(context.Background(), host, port).Err(); err != nil {
		tb.Fatal(err)
	}
	s.AwaitSync(tb, master)
}

// AwaitSync waits until a replica has caught up with its master.
func (s *Server) AwaitSync(tb testing.TB, master *Server) {
	tb.Helper()
	offset := func(of *Server, field string) string {
		_, rest, _ := strings.Cut(of.Info(context.Background(), "replication").Val(), field+":")
		value, _, _ := strings.Cut(rest, "\r\n")
		return value
	}
	waittest.Within(tb, timeout, "the replica catches up", func() bool {
		return offset(s, "master_link_status") == "up" && offset(s, "slave_repl_offset") == offset(master, "master_repl_offset")
	})
}

// Promote turns a replica into a master.
func (s *Server) Promote(tb testing.TB) {
	tb.Helper()
	if err := s.ReplicaOf(context.Background(), "NO", "ONE").Err(); err != nil {
		tb.Fatal(err)
	}
}

// awaitPort waits without a client, which would log each attempt.
func awaitPort(tb testing.TB, addr string) {
	tb.Helper()
	waittest.Within(tb, timeout, addr+" is open", func() bool {
		conn, err := (&net.Dialer{}).DialContext(context.Background(), "tcp", addr)
		if err != nil {
			return false
		}
		return conn.Close() == nil
	})
}

// Replicas returns how many replicas of a master a Sentinel knows; 0 while it does
// not answer.
func Replicas(tb testing.TB, sentinel, master string) int {
	tb.Helper()
	awaitPort(tb, sentinel)
	c := redis.NewSentinelClient(&redis.Options{Addr: sentinel, MaxRetries: -1})
	defer c.Close() //nolint:errcheck // read-only client
	return len(c.Replicas(context.Background(), master).Val())
}
