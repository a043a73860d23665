// Package bench measures a cluster of three local peer processes with durable logs against a
// plain Raft design. It also compares one peer's media costs with those of other relays.
// `make bench` prints the tables and saves them in test/artifacts/figures.txt. docs/reference/performance.md
// and docs/reference/scale.md quote from them.
//
// Plain `go test` checks limits on system calls, allocations and memory, which do not depend
// on the machine.
//
// A peer process is this test binary, started with a role and controlled by RPC over
// standard input and output. It measures itself, so results exclude the RPC.
package bench
