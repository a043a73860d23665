package listen_test

import (
	"os"
	"regexp"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"srsx/proxy/transport/listen"
)

func TestReserveGrowsTheTableOfDescriptors(t *testing.T) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	listen.ReserveDescriptors()
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	size, _ := strconv.ParseUint(string(regexp.MustCompile(`FDSize:\s*(\d+)`).FindSubmatch(status)[1]), 10, 64)
	if want := min(limit.Cur, 1<<16); size < want {
		t.Errorf("the table has room for %d descriptors; want %d", size, want)
	}
}
