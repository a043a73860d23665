package node_test

import (
	"testing"

	"srsx/test/proxytest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }
