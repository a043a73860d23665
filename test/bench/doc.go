// Package bench measures a cluster of three local peer processes with durable logs against a
// plain Raft design. It also compares one peer's media costs with those of other relays.
// `make bench` prints the results and writes the relay tables into docs/performance.md, and those
// of large fleets into docs/scale.md.
//
// Plain `go test` checks limits on system calls, allocations and memory, which do not depend
// on the machine.
//
// A peer process is this test binary, started with a role and controlled by RPC over
// standard input and output. It measures itself, so results exclude the RPC.
package bench
