package realorigin

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// Origin is a program that runs until the test ends at the latest.
type Origin struct {
	Program
	*peertest.Process
	*peertest.Ports

	Dir  string // the working folder, for logs and the pid file
	HTML string // a folder inside Dir, for the files that the origin writes and serves

	command   peertest.Command
	listeners []string // the TCP addresses that the configuration names
	isKilled  bool
	hasDied   bool // by itself, before a Kill or a Restart
}

// Start runs a program and waits until it listens. It replaces these placeholders in config:
//
//	{dir} {html}           Origin.Dir and Origin.HTML
//	{rtmp} {http} {api}    a host:port on which the origin must listen by TCP; also {rtsp}
//	{rtc port} {srt port}  a port number
//
// The configuration must keep the program in the foreground.
func Start(tb testing.TB, p Program, config string) *Origin {
	tb.Helper()
	return StartAt(tb, nil, p, config)
}

// StartAt is Start at a host, whose address replaces 127.0.0.1 in config. nil is this machine.
func StartAt(tb testing.TB, host peertest.Host, p Program, config string) *Origin {
	tb.Helper()

	ip := "127.0.0.1"
	ports := peertest.FreePorts(tb)
	if host != nil {
		config = strings.ReplaceAll(config, ip, host.IP())
		ip = host.IP()
		ports = peertest.PortsAt(host)
	}

	dir := tb.TempDir()
	o := &Origin{
		Program: p,
		Ports:   ports,
		Dir:     dir,
		// A stream's name can lead up to three folders up. The origin's files must stay inside dir.
		HTML: filepath.Join(dir, "1", "2", "3", "html"),
	}
	err := os.MkdirAll(o.HTML, 0o700)
	if err != nil {
		tb.Fatal(err)
	}

	for placeholder, addr := range map[string]string{"{rtmp}": o.RTMP, "{http}": o.HTTP, "{api}": o.API, "{rtsp}": o.RTSP} {
		if strings.Contains(config, placeholder) {
			o.listeners = append(o.listeners, addr)
		}
	}
	config = strings.NewReplacer(
		"{dir}", o.Dir, "{html}", o.HTML,
		"{rtmp}", o.RTMP, "{http}", o.HTTP, "{api}", o.API, "{rtsp}", o.RTSP,
		"{rtc port}", strings.TrimPrefix(o.RTC, ip+":"), "{srt port}", strings.TrimPrefix(o.SRT, ip+":"),
	).Replace(config)
	file := filepath.Join(dir, "origin.conf")
	err = os.WriteFile(file, []byte(config), 0o600)
	if err != nil {
		tb.Fatal(err)
	}

	o.command = peertest.Command{Path: p.Path, Dir: dir, Host: host}
	switch p.Kind {
	case SRS:
		o.command.Args = []string{"-c", file}
	case Nginx:
		o.command.Args = []string{"-p", ".", "-c", file}
	case MediaMTX:
		o.command.Args = []string{file}
		// Newer versions would open a fixed port, and older ones refuse the setting in the file.
		o.command.Env = []string{"MTX_MOQ=no"}
	}
	o.run(tb)
	return o
}

// Restart kills the origin if it runs, starts it again with the same ports and files, and waits
// until it listens. It replaces o.Process, and the new process ends with tb.
func (o *Origin) Restart(tb testing.TB) {
	tb.Helper()
	o.Kill()
	o.run(tb)
}

// Kill ends the origin if it runs.
func (o *Origin) Kill() {
	o.hasDied = o.HasDied()
	o.isKilled = true
	if o.running() {
		o.Process.Kill()
	}
}

// HasDied reports whether the origin has ever ended without Kill or Restart.
func (o *Origin) HasDied() bool { return o.hasDied || (!o.isKilled && !o.running()) }

func (o *Origin) run(tb testing.TB) {
	tb.Helper()
	o.Process = peertest.Run(tb, o.command)
	o.isKilled = false
	tb.Cleanup(o.Kill) // before that of the process

	dial := (&net.Dialer{}).DialContext
	if o.command.Host != nil {
		dial = o.command.Host.DialContext
	}

	for _, addr := range o.listeners {
		waittest.Eventually(tb, o.Name+" listens on "+addr, func() bool {
			if !o.running() {
				tb.Fatalf("%s has ended before it listened on %s", o.Name, addr)
			}
			conn, err := dial(tb.Context(), "tcp", addr)
			if err != nil {
				return false
			}
			_ = conn.Close()
			return true
		})
	}
}

func (o *Origin) running() bool {
	select {
	case <-o.Done():
		return false
	default:
		return true
	}
}
