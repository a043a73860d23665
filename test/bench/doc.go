// Package bench measures a cluster of three local peer processes with durable logs against a
// plain Raft design. It also compares one peer's media costs with those of other relays.
// `make bench` writes the tables of docs/reference/performance.md, and from them those of scale.md and the README.
// It waits for an idle machine, and changes no page if a part fails. These commands print all rows, also those
// that the manual leaves out, print one part, and compare this build with another:
//
//	go test -tags full -run '^$' -timeout 0 -bench Details ./test/bench
//	go test -tags full -run '^$' -bench Figures/http2 ./test/bench
//	go test -tags full -run '^$' -bench Against ./test/bench -against COMMIT
//
// The micro-benchmarks are next to their code; compare two runs of them with benchstat. In test/e2e, with the tags
// full and long, `-run AudienceOutlives -timed` measures the pauses of 200 players while an SRS is drained or
// killed, and `-run ThousandCameras` those of cameras on demand while the leader is killed.
//
// `go test -tags full` checks limits on system calls, allocations and memory, which do not depend
// on the machine.
//
// A peer process is this test binary, started with a role and controlled by RPC over
// standard input and output. It measures itself, so results exclude the RPC.
package bench
