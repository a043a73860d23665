package local_test

import (
	"testing"

	"srsx/lb"
	"srsx/lb/lbtest"
	"srsx/lb/local"
	"srsx/test/proxytest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

func TestContract(t *testing.T) {
	lbtest.Run(t, func(*testing.T) lb.Balancer { return local.New(local.Config{Peer: "p"}) })
}
