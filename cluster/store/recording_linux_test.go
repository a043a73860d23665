//go:build full && !race

package store

import (
	"bufio"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"srsx/test/kit/disktest"
)

// fileOp is one operation on the files in a directory.
type fileOp struct {
	kind opKind
	path string // relative to the directory
	to   string // for opRename
	at   int64  // offset for opWrite, size for opTruncate
	data []byte // for opWrite
}

type opKind int

const (
	opAck opKind = iota // the workload acknowledged a change
	opCreate
	opMkdir
	opWrite
	opTruncate
	opSync
	opRename
	opRemove
)

// ackLine is printed by the workload after each change.
const ackLine = "done\n"

// record runs this test binary under strace and returns its operations on the files in dir. Only
// the system calls reveal a forgotten sync.
func record(t *testing.T, dir string, args ...string) []fileOp {
	t.Helper()
	trace := filepath.Join(disktest.MemoryDir(t), "trace")
	command := append([]string{
		"-f", "--seccomp-bpf", "-y", "-xx", "-s", strconv.Itoa(64 << 20), "-o", trace,
		"-e", "trace=openat,close,write,pwrite64,fsync,fdatasync,ftruncate,renameat,unlinkat,mkdirat", os.Args[0],
	}, args...)
	if out, err := exec.CommandContext(t.Context(), "strace", command...).CombinedOutput(); err != nil {
		t.Fatalf("record by strace (make deps installs it): %v\n%s", err, out)
	}
	file, err := os.Open(trace)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	r := &recorder{dir: dir, open: make(map[string]int64), unfinished: make(map[string]string)}
	lines := bufio.NewReader(file)
	for {
		line, err := lines.ReadString('\n')
		if err != nil {
			break
		}
		r.read(strings.TrimSuffix(line, "\n"))
	}
	return r.ops
}

// recorder parses the output of strace.
type recorder struct {
	dir        string
	open       map[string]int64  // where the next write goes, by descriptor
	unfinished map[string]string // the beginning of a call that another interrupted, by thread
	ops        []fileOp
}

func (r *recorder) read(line string) {
	thread, call, _ := strings.Cut(line, " ")
	call = strings.TrimSpace(call)
	if begun, ok := strings.CutSuffix(call, " <unfinished ...>"); ok {
		r.unfinished[thread] = begun
		return
	}
	if _, rest, ok := strings.Cut(call, " resumed>"); ok && strings.HasPrefix(call, "<... ") {
		call = r.unfinished[thread] + rest
	}
	name, rest, _ := strings.Cut(call, "(")
	end := strings.LastIndex(rest, ")")
	if end < 0 {
		return // the end of a thread
	}
	if _, result, ok := strings.Cut(rest[end:], "= "); ok && result[0] != '-' { // else it failed
		number, opened := descriptor(result)
		r.call(name, strings.Split(rest[:end], ", "), number, opened)
	}
}

// unescape decodes strace's hexadecimal strings.
func unescape(text string) string {
	b, err := hex.DecodeString(strings.ReplaceAll(strings.Trim(text, `"`), `\x`, ""))
	if err != nil {
		return text
	}
	return string(b)
}

// descriptor splits 5</path>.
func descriptor(arg string) (fd, path string) {
	fd, path, _ = strings.Cut(strings.TrimSuffix(arg, ">"), "<")
	return fd, unescape(path)
}

func (r *recorder) note(a fileOp, path string) {
	below, err := filepath.Rel(r.dir, path)
	if err != nil || strings.HasPrefix(below, "..") {
		return
	}
	a.path = below
	r.ops = append(r.ops, a)
}

func (r *recorder) call(name string, args []string, result, opened string) {
	fd, path := descriptor(args[0])
	number := func(i int) int64 { n, _ := strconv.ParseInt(args[i], 10, 64); return n }
	named := func(i int) string { // args[i] in the directory args[i-1]
		if below := unescape(args[i]); !filepath.IsAbs(below) {
			_, at := descriptor(args[i-1])
			return filepath.Join(at, below)
		}
		return unescape(args[i])
	}
	switch name {
	case "openat":
		r.open[result] = 0
		if strings.Contains(args[2], "O_CREAT") {
			r.note(fileOp{kind: opCreate}, opened)
		}
		if strings.Contains(args[2], "O_TRUNC") {
			r.note(fileOp{kind: opTruncate}, opened)
		}
	case "write":
		data := unescape(args[1])
		if fd == "1" && data == ackLine {
			r.ops = append(r.ops, fileOp{kind: opAck})
		}
		r.note(fileOp{kind: opWrite, at: r.open[fd], data: []byte(data)}, path)
		r.open[fd] += int64(len(data))
	case "pwrite64":
		r.note(fileOp{kind: opWrite, at: number(3), data: []byte(unescape(args[1]))}, path)
	case "fsync", "fdatasync":
		r.note(fileOp{kind: opSync}, path)
	case "ftruncate":
		r.note(fileOp{kind: opTruncate, at: number(1)}, path)
	case "renameat":
		to, _ := filepath.Rel(r.dir, named(3))
		r.note(fileOp{kind: opRename, to: to}, named(1))
	case "unlinkat":
		r.note(fileOp{kind: opRemove}, named(1))
	case "mkdirat":
		r.note(fileOp{kind: opMkdir}, named(1))
	}
}

func (a fileOp) String() string {
	return fmt.Sprintf("%s %s at %d, %d bytes", [...]string{"ack", "create", "mkdir", "write", "truncate", "sync", "rename", "remove"}[a.kind], a.path, a.at, len(a.data))
}
