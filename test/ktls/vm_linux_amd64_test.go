package ktls

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"srsx/test/peertest"
)

// suites are the tests to run in the machine. Each must make the kernel encrypt.
var suites = []struct{ pkg, args string }{
	{"proxy/transport/tlsconn", "-kernel -test.skip 'Partial|Endless'"},
	{"proxy/transport/relay", "-test.run '(ContentArrives|HalfCloseTimes|Reset|Stopped|Echoes|BeforeTheLoop)/TLS'"},
	{"cmd/srsx/agent", "-test.parallel 1 -test.run 'EveryListener|EdgeServesEncrypted|OverHTTPS'"},
}

const initScript = `#!/busybox sh
/busybox mkdir -p /bin /proc /dev /tmp
/busybox --install -s /bin
mount -t proc proc /proc
mount -t devtmpfs dev /dev
ip link set lo up
for module in gf128mul ghash-generic ctr gcm tls; do insmod /$module.ko; done
encrypted() { awk '$1 == "TlsTxSw" { print $2 }' /proc/net/tls_stat; }
run() {
	before=$(encrypted)
	"$@"
	echo "RESULT $1 exit $? connections $(($(encrypted) - before))"
}
%s
poweroff -f
`

func TestKernelEncrypts(t *testing.T) {
	kernel := filepath.Join(peertest.Root(t), ".tools", "kernel")
	root := t.TempDir()
	var script strings.Builder
	for _, s := range suites {
		run(t, peertest.Root(t), "go", "test", "-c", "-ldflags=-s -w", "-o", filepath.Join(root, filepath.Base(s.pkg)), "./"+s.pkg)
		fmt.Fprintf(&script, "run /%s %s\n", filepath.Base(s.pkg), s.args)
	}
	if err := os.WriteFile(filepath.Join(root, "init"), fmt.Appendf(nil, initScript, &script), 0o700); err != nil {
		t.Fatal(err)
	}
	image := filepath.Join(t.TempDir(), "initrd")
	run(t, root, "sh", "-ec", `cp "$1"/*.ko "$1"/busybox . && find . | ./busybox cpio -o -H newc >"$2"`, "sh", kernel, image)

	console := run(t, root, "qemu-system-x86_64", "-nodefaults", "-display", "none", "-serial", "stdio", "-no-reboot",
		"-accel", "tcg", "-cpu", "max", "-m", "1024", "-kernel", filepath.Join(kernel, "vmlinuz"), "-initrd", image,
		"-append", "console=ttyS0 quiet panic=-1 mitigations=off")
	passed := regexp.MustCompile(`RESULT \S+ exit 0 connections [1-9]\d*`).FindAllString(console, -1)
	t.Log(strings.Join(passed, "\n"))
	if len(passed) != len(suites) {
		t.Errorf("%d of %d suites passed with the kernel's TLS:\n%s", len(passed), len(suites), console)
	}
}

func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v (make deps installs the machine)\n%s", program, err, out)
	}
	return string(out)
}
