// Package adopt is the command "srsx adopt". It reads the configuration of a running SRS or MediaMTX, and plans how a
// peer takes over its addresses. It is a generator: the agent knows nothing of it.
//
// One rule decides every detail: a client that was refused must still be refused, also at the moved origin. A guard
// moves to the peer, or stays where it still works, or ends the command with an error. A table for each product
// classifies its keys, and any other key ends the command unless it is plainly harmless. Start reading at newPlan.
package adopt

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/proxy/inet"
)

const description = "It reads srs.conf or mediamtx.yml, and changes nothing. " +
	"It prints a configuration with which a peer takes over the server's addresses, rules and hooks. " +
	"On standard error, it prints what it cannot carry over, and first what is particular to this file. The next steps follow. Without -copy, it also prints the lines to change in the server's file.\n" +
	"It fails if it cannot translate a guard, and at an unknown key or variable that may be one. " +
	"Run it with the server's `SRS_` or `MTX_` variables, if the server has any. For an SRS that runs by variables alone, name no file."

const examples = `srsx adopt /usr/local/srs/conf/srs.conf
srsx adopt mediamtx.yml -o srsx.yaml -copy origin.yml
srsx adopt -o srsx.yaml -copy origin.conf
srsx adopt srs.conf -origin-ip 10.0.0.6 -peers 10.0.0.5 -copy origin-2.conf`

// Command returns the command "srsx adopt".
func Command(p command.Process) *cli.Command {
	return &cli.Command{
		Name: "adopt", Usage: "plan how to put a peer in front of a running SRS or MediaMTX", ArgsUsage: "[FILE]", Category: command.Tools,
		Description: description, UsageText: examples,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "o", Usage: "write the peer's configuration to this new file"},
			&cli.StringFlag{Name: "copy", Usage: "write the server's configuration, with the changes, to this new file"},
			&cli.StringFlag{Name: "firewall", Usage: "write rules for nft, by which only -peers reach the origin, to this new file"},
			&cli.StringFlag{Name: "dir", Usage: "folder in which the server starts (default: that of FILE, or the one above conf)"},
			&cli.StringFlag{Name: "origin-ip", Value: "127.0.0.1", Usage: "address to which the server moves; another one needs -peers"},
			&cli.StringFlag{Name: "peers", Usage: "addresses or networks from which the peers reach -origin-ip, with commas"},
			&cli.StringFlag{Name: "server-version", Usage: "version of the server, such as 5 or 1.17.1 (default: all that know the keys of FILE)"},
			&cli.BoolFlag{Name: "keep-hooks", Usage: "leave the hook of MediaMTX, or one of SRS that cannot move, at the server; only if it ignores the client's address"},
			&cli.BoolFlag{Name: "keep-rtsp", Usage: "leave RTSP at the server, without the peer's keys and failover"},
			&cli.BoolFlag{Name: "keep-moq", Usage: "leave Media over QUIC on at MediaMTX, without the peer's keys and failover"},
			&cli.StringFlag{Name: "harmless", Usage: "unknown keys and variables that judge no address and open no port, with commas"},
		},
		Action: command.WithArgs(func(args *cli.Context) error { return run(args, p) }),
	}
}

// options are what the operator has chosen.
type options struct {
	path      string // of the server's file, or noFileName
	hasFile   bool
	dir       string     // absolute; the server's working directory
	env       config.Env // stands for the server's environment
	environ   []string   // the same, as NAME=VALUE and sorted
	originIP  netip.Addr
	peers     inet.Networks // as the origin sees them; the first is 127.0.0.1
	keepHooks bool
	keepRTSP  bool
	keepMoQ   bool
	harmless  []string // unknown keys and variables

	serverVersion string // one to three numbers, or empty
}

var versionFlag = regexp.MustCompile(`^(\d{1,3}(\.\d{1,3}){0,2})?$`)

func readOptions(args *cli.Context, p command.Process) (o options, err error) {
	o = options{path: args.Args().First(), dir: args.String("dir"), env: p.Env, keepHooks: args.Bool("keep-hooks"), keepRTSP: args.Bool("keep-rtsp")}
	o.keepMoQ = args.Bool("keep-moq")
	o.hasFile = args.Args().Present()
	if !o.hasFile {
		o.path = noFileName
	}

	o.harmless = strings.Fields(strings.ReplaceAll(args.String("harmless"), ",", " "))
	o.environ = slices.DeleteFunc(slices.Sorted(slices.Values(p.Environ)), func(variable string) bool {
		name, value, _ := strings.Cut(variable, "=")

		return config.IsOfKubernetes(name, value)
	})

	o.serverVersion = strings.TrimPrefix(args.String("server-version"), "v")
	if !versionFlag.MatchString(o.serverVersion) {
		return o, command.UsageErrorf("-server-version %q is not a version such as 5 or 1.17.1", o.serverVersion)
	}

	o.originIP, err = netip.ParseAddr(args.String("origin-ip"))
	if err != nil || !o.originIP.Is4() || o.originIP.IsUnspecified() {
		return o, command.UsageErrorf("-origin-ip %q is not the IPv4 address of a host", args.String("origin-ip"))
	}

	peers := strings.Fields(strings.ReplaceAll(args.String("peers"), ",", " "))
	if len(peers) == 0 && !o.originIP.IsLoopback() {
		return o, command.UsageErrorf("-origin-ip needs -peers, because the origin must admit only them")
	}

	o.peers, err = inet.ParseNetworks(append([]string{"127.0.0.1"}, peers...)...) // its own transcoder dials that too
	if err != nil {
		return o, command.UsageErrorf("-peers: %v", err)
	}

	if o.dir != "" {
		o.dir, err = filepath.Abs(o.dir)
		return o, err
	}

	o.dir, err = filepath.Abs(filepath.Dir(o.path))
	if filepath.Base(o.dir) == "conf" {
		o.dir = filepath.Dir(o.dir)
	}

	return o, err
}

func run(args *cli.Context, process command.Process) error {
	o, err := readOptions(args, process)
	if err != nil {
		return err
	}

	p, err := newPlan(o)
	if err != nil {
		return err
	}

	peer := output{path: args.String("o"), text: p.peerFile(), mode: 0o600}
	err = config.CheckText("its configuration", peer.text)
	if err != nil {
		return fmt.Errorf("a peer would refuse what %s has: %w", o.path, err)
	}

	origin := output{path: args.String("copy"), text: p.file.whole()}
	origin.mode, err = p.modeOfCopy()
	if err != nil {
		return err
	}

	err = create(peer, origin, output{path: args.String("firewall"), text: p.firewall(), mode: 0o644})
	if err != nil {
		return err
	}

	report := p.report(peer.path, origin.path)
	data := map[string]any{"config": peer.text, "changes": p.file.diff(), "variables": p.variables, "notes": p.notes, "assumed": p.assumed}
	if peer.path != "" || command.WantsJSON(args) {
		return command.Print(args, report, data)
	}

	err = command.Print(args, peer.text, data)
	_, _ = io.WriteString(process.Stderr, "\n"+report)

	return err
}

// modeOfCopy returns the permissions of the server's file, unless the copy has further secrets.
func (p *plan) modeOfCopy() (os.FileMode, error) {
	if p.hasNewSecrets {
		return 0o600, nil
	}
	if !p.hasFile {
		return 0o644, nil
	}

	original, err := os.Stat(p.path)
	if err != nil {
		return 0, err
	}

	return original.Mode().Perm(), nil
}

// output is a file to write. Its path is empty if the operator has not asked for it.
type output struct {
	path, text string
	mode       os.FileMode
}

// create writes all files or none, and replaces no file.
func create(files ...output) (err error) {
	var created []string
	for _, f := range files {
		if f.path == "" || err != nil {
			continue
		}

		var file *os.File
		file, err = os.OpenFile(f.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.mode)
		if err == nil {
			created = append(created, f.path)
			_, err = file.WriteString(f.text)
			err = errors.Join(err, file.Close())
		}
	}

	if err == nil {
		return nil
	}

	for _, path := range created {
		_ = os.Remove(path)
	}
	if errors.Is(err, os.ErrExist) {
		return fmt.Errorf("%w; adopt replaces no file, so remove it or choose another name", err)
	}

	return err
}
