package doctor

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Host checks the limits of this process, the kernel's socket buffers and the clock.
func Host(needs Needs) []Finding {
	findings := []Finding{checkFiles(needs.Files), checkNTP()}
	if needs.Buffer > 0 {
		for _, name := range []string{"rmem_max", "wmem_max"} {
			findings = append(findings, checkBuffer(name, needs.Buffer))
		}
	}

	for i := range findings {
		findings[i].Code = Setup
	}

	return findings
}

func checkFiles(needed uint64) Finding {
	const check = "descriptors"
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return Finding{Check: check, Level: Warn, What: err.Error()}
	}
	f := Finding{Check: check, Level: OK, What: fmt.Sprintf("%d may be open", limit.Max)}
	if limit.Max < needed {
		f.Level = Warn
		f.What = fmt.Sprintf("%d may be open; the configured limits need %d", limit.Max, needed)
		f.Do = fmt.Sprintf("LimitNOFILE=%d in the unit, or ulimit -n %[1]d before srsx agent", needed)
	}
	return f
}

func checkBuffer(name string, needed int) Finding {
	check := "net.core." + name
	text, err := os.ReadFile("/proc/sys/net/core/" + name)
	if err != nil { // a container may hide it
		return Finding{Check: check, Level: Unknown, What: "not visible to this process"}
	}
	size, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return Finding{Check: check, Level: Warn, What: err.Error()}
	}
	f := Finding{Check: check, Level: OK, What: fmt.Sprintf("%d bytes", size)}
	if size < needed {
		f.Level = Warn
		f.What = fmt.Sprintf("%d bytes: bursts of SRT and WebRTC are lost; a socket asks for %d", size, needed)
		f.Do = fmt.Sprintf("sysctl -w %s=%d, and the same in /etc/sysctl.d", check, needed)
	}
	return f
}

func checkNTP() Finding {
	const check = "clock"
	state, err := unix.Adjtimex(new(unix.Timex))
	if err != nil { // the unit's ProtectClock also forbids reading
		return Finding{Check: check, Level: Unknown, What: "not visible to this process, as is usual for the service", Do: "timedatectl shows whether it is synchronised"}
	}
	if state == unix.TIME_ERROR {
		return Finding{Check: check, Level: Warn, What: "is not synchronised", Do: "timedatectl set-ntp true, or run chrony"}
	}
	return Finding{Check: check, Level: OK, What: "is synchronised"}
}
