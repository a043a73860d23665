package waittest

import (
	"flag"
	"runtime"
	"strconv"
)

// WaitTogether raises the default of go test -parallel to at least 8. Go's default is the number of
// cores, but tests on real sockets mostly wait. Call it in TestMain, before the flags are parsed.
func WaitTogether() {
	_ = flag.Set("test.parallel", strconv.Itoa(max(8, runtime.GOMAXPROCS(0)))) // each test binary has this flag
}
