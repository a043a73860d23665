// Package simulation runs whole clusters on a fake clock: peers with
// the real state machine, queues, leases, balancer and router, over a network
// and a consensus that a seed drives. A minute of faults takes some
// milliseconds, and the same seed gives the same minute.
//
//	go test ./test/simulation -seeds 10000    many seeds
//	go test ./test/simulation -seed 42 -v     one seed, with its trace
//
// TestLaws adds media, health checks and the recovery of sessions, and draws what operators do:
//
//	go test ./test/simulation -run TestLaws -days 10000
//
// One test runs a large fleet on hashicorp/raft instead, and counts what its leader sends:
//
//	go test ./test/simulation -run LargeFleet -peers 1000 -v
package simulation
