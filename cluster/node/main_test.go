package node_test

import (
	"testing"

	"srsx/test/kit/proxytest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }
