// Package simulation runs whole clusters on a fake clock: peers with
// the real state machine, queues, leases, balancer and router, over a network
// and a consensus that a seed drives. A minute of faults takes some
// milliseconds.
//
// TestSeeds draws faults of peers and of their network. TestLaws adds media, health checks and the recovery
// of sessions, and draws what operators do. A fault that a seed has found becomes a written scenario; see scene_test.go.
//
// A seed fixes what is drawn, but Go still chooses the order of goroutines. So with plain go test, two
// runs of a seed differ. test/tools/simulate.sh fixes that order too.
//
// One test runs a large fleet on hashicorp/raft instead, and counts what its leader sends:
//
//	go test ./test/simulation -run LargeFleet -peers 1000 -v
package simulation
