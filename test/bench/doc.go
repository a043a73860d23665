// Package bench measures a cluster of three local peer processes with durable logs against a
// plain Raft design. It also compares one peer's media costs with those of other relays.
// `make bench` writes the tables of docs/reference/performance.md, and from them those of scale.md and the README.
// `make bench-details` prints the figures that are not published.
//
// `go test -tags full` checks limits on system calls, allocations and memory, which do not depend
// on the machine.
//
// A peer process is this test binary, started with a role and controlled by RPC over
// standard input and output. It measures itself, so results exclude the RPC.
package bench
