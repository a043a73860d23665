//go:build full && linux && long

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
)

// The release is reproducible, and each of its forms installs a working service.
func TestRelease(t *testing.T) {
	t.Parallel()
	heavy(t)
	dist := filepath.Join(peertest.Root(t), "dist")
	t.Cleanup(func() { _ = os.RemoveAll(dist) })
	release := "make release VERSION=v1.2.3-rc1+abc PLATFORMS=linux/" + runtime.GOARCH
	sums := filepath.Join(t.TempDir(), "sums")
	inCheckout(t, release+" && cp dist/SHA256SUMS "+sums)
	inCheckout(t, release+" && diff dist/SHA256SUMS "+sums)
	inCheckout(t, "cd dist && sha256sum -c SHA256SUMS && grep -q github.com/hashicorp/raft *.cdx.json")

	const removed = `
		test ! -e /usr/bin/srsx
		test -s /var/lib/srsx/node-id`
	for name, form := range map[string]struct{ prefix, install, remove string }{
		"deb": {"/usr", "dpkg --no-triggers -i srsx_1.2.3~rc1+[0-9]*.abc_*.deb", "dpkg --no-triggers -r srsx" + removed + `
			grep -q edited /etc/srsx/srsx.yaml
			dpkg --no-triggers -P srsx
			test ! -e /var/lib/srsx
			test ! -e /etc/srsx`},
		"rpm":     {"/usr", "rpm --dbpath /run/rpm -U --nodeps --replacepkgs *.rpm", "rpm --dbpath /run/rpm -e srsx" + removed},
		"archive": {"/usr/local", "tar -C /run -xf *.tar.gz; sh /run/srsx-*/install.sh", "grep -q install.sh /run/srsx-*/README.md"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onScratchSystem(t, dist, strings.Join([]string{
				"prefix=" + form.prefix, form.install, "echo '# edited' >>/etc/srsx/srsx.yaml", form.install, checkInstalled, form.remove,
			}, "\n"))
		})
	}
}

// checkInstalled checks the installed files, and runs the unit's command as the unit's user.
const checkInstalled = `
	$prefix/bin/srsx version | grep -F v1.2.3-rc1+abc
	ls $prefix/share/man/man1/srsx.1* $prefix/share/bash-completion/completions/srsx
	ls $prefix/share/doc/srsx/docs/README.md $prefix/share/doc/srsx/docs/deploy/srs.conf
	ls $prefix/share/zsh/site-functions/_srsx $prefix/share/fish/vendor_completions.d/srsx.fish
	grep -q edited /etc/srsx/srsx.yaml
	test "$(stat -c '%U:%G %a' /etc/srsx/srsx.yaml)" = 'root:srsx 640'
	test "$(stat -c '%U:%G %a' /var/lib/srsx)" = 'srsx:srsx 700'
	unit=$prefix/lib/systemd/system/srsx.service
	systemd-analyze verify --man=no $unit
	user=$(sed -n s/^User=//p $unit)
	setpriv --reuid "$user" --regid "$user" --clear-groups sh -c "cd /; exec $(sed -n s/^ExecStart=//p $unit)" &
	curl -fs --retry 30 --retry-delay 1 --retry-all-errors http://127.0.0.1:12025/readyz
	kill -INT $!
	wait $!`

// onScratchSystem runs a script in its own namespaces. Its changes to /etc, /usr and /var, and its
// processes, disappear when it ends.
func onScratchSystem(t *testing.T, dir, script string) {
	t.Helper()
	const isolate = `
		mount -t tmpfs tmpfs /run
		for d in etc usr var; do
			mkdir /run/$d /run/$d.work
			mount -t overlay overlay -o lowerdir=/$d,upperdir=/run/$d,workdir=/run/$d.work /$d
		done
		rm -f /etc/dpkg/dpkg.cfg.d/* # small images exclude manuals there
		ip link set lo up
	`
	run := exec.CommandContext(t.Context(), toolPath(t, "unshare"), "--mount-proc", "--net", "--pid", "--kill-child", "sh", "-exc", isolate+script)
	run.Dir = dir
	if out, err := run.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func TestMakeInstallStagesForPackagers(t *testing.T) {
	t.Parallel()
	heavy(t)
	inCheckout(t, `set -ex; stage="`+t.TempDir()+`/with space"
		make install PREFIX=/opt/srsx DESTDIR="$stage"
		cd "$stage/opt/srsx"
		bin/srsx agent -check -config etc/srsx/srsx.yaml
		grep -F '="/opt/srsx/bin/srsx" agent -config "/opt/srsx/etc/srsx/srsx.yaml"' lib/systemd/system/srsx.service`)
}

func TestGoInstallKnowsItsVersion(t *testing.T) {
	t.Parallel()
	heavy(t)
	inCheckout(t, `set -ex; export GOBIN=`+t.TempDir()+` CGO_ENABLED=0
		git clone -q . $GOBIN/clone
		cd $GOBIN/clone
		git tag v1.99.0 # has no effect
		go install -trimpath -buildvcs=auto ./cmd/srsx
		test "$(../srsx version)" = "srsx $(cat cmd/srsx/VERSION)+$(git rev-parse HEAD | cut -c -8)"
		make -n build | grep -F "main.version=$(../srsx version | cut -d ' ' -f 2)"
		go install -trimpath -buildvcs=false ./cmd/srsx
		test "$(../srsx version)" = "srsx $(cat cmd/srsx/VERSION)"`)
}

// The image holds a binary that is built from source, and a writable directory for its non-root user.
func TestImageRunsWithoutRoot(t *testing.T) {
	t.Parallel()
	heavy(t)
	store := t.TempDir()
	buildah := func(args ...string) string {
		t.Helper()
		run := exec.CommandContext(t.Context(), toolPath(t, "buildah"), append([]string{
			"--root", store + "/root", "--runroot", store + "/run", "--storage-driver", "vfs",
		}, args...)...)
		run.Dir = peertest.Root(t)
		out, err := run.CombinedOutput()
		if err != nil {
			t.Fatalf("buildah %s: %v\n%s", strings.Join(args, " "), err, out)
		}
		return strings.TrimSpace(string(out))
	}

	// This machine's Go stands in for the image golang, so the test needs no registry.
	base := buildah("from", "scratch")
	buildah("config", "--env", "GOPROXY=off", "--env", "PATH=/go/GOROOT/bin", base)
	build := []string{"build", "--isolation", "chroot", "--pull-never", "-f", "docs/deploy/Dockerfile", "-t", "srsx"}
	for _, name := range []string{"GOROOT", "GOMODCACHE", "GOCACHE"} {
		buildah("config", "--env", name+"=/go/"+name, base)
		build = append(build, "-v", strings.TrimSpace(peertest.Shell(t, store, "go env "+name))+":/go/"+name)
	}
	for _, folder := range []string{"/bin", "/lib", "/lib64", "/usr"} { // for the shell
		if target, err := filepath.EvalSymlinks(folder); err == nil {
			build = append(build, "-v", target+":"+folder+":ro")
		}
	}
	buildah("config", "--env", "GOTMPDIR=/src", base)
	buildah("commit", base, regexp.MustCompile(`golang:\S+`).FindString(readPage(t, "docs/deploy/Dockerfile")))

	buildah(append(build, ".")...)
	if user := buildah("inspect", "--type", "image", "--format", "{{.OCIv1.Config.User}}", "srsx"); user != "65532:65532" {
		t.Errorf("the image runs as %q; want a user without rights", user)
	}
	container := buildah("from", "srsx")
	defer buildah("rm", container)
	root := buildah("mount", container)
	for _, command := range []string{"agent -check", "tls ca create -out /data"} { // which writes there
		args := append([]string{"--userspec=65532:65532", root, "/srsx"}, strings.Fields(command)...)
		if out, err := exec.CommandContext(t.Context(), toolPath(t, "chroot"), args...).CombinedOutput(); err != nil {
			t.Errorf("srsx %s in the image: %v\n%s", command, err, out)
		}
	}

	t.Run("public CAs", func(t *testing.T) { imageKnowsPublicCAs(t, root) })
	t.Run("private CA", func(t *testing.T) { imageTrustsAPrivateCA(t, root) })
}
