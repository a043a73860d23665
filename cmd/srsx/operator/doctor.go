package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/doctor"
)

const doctorPath = "/api/v1/doctor"

func (b builder) doctorCommand() *cli.Command {
	return b.command("doctor", "check the host, the cluster and the origins in detail", runDoctor,
		&cli.StringFlag{Name: "config", Usage: "configuration file to check if no peer is running"})
}

// runDoctor prints the peer's findings. If no peer answers, it checks whether one could start.
func runDoctor(ctx context.Context, c call) error {
	var response struct {
		Findings  []doctor.Finding
		Heartbeat string
	}
	err := c.api.Get(ctx, doctorPath, &response)
	if err == nil {
		if command.WantsShort(c.Context) { // the other formats have it in a finding
			i := slices.IndexFunc(response.Findings, func(f doctor.Finding) bool { return f.Code == doctor.Origins })
			if i >= 0 && response.Heartbeat != "" {
				response.Findings[i].Do = ""
			}

			defer c.noteHeartbeat(response.Heartbeat)
		}
		return printFindings(c, response.Findings)
	}
	if _, answered := errors.AsType[*client.CallError](err); answered {
		return err
	}
	peer, configErr := config.Source{Env: c.process.Env, File: c.String("config")}.Load()
	if configErr != nil {
		return configErr
	}
	_ = printFindings(c, preflight(ctx, peer)) // the missing peer is the error to report
	return err
}

func preflight(ctx context.Context, c *config.Config) []doctor.Finding {
	var findings []doctor.Finding
	for _, socket := range c.Sockets() {
		flag := strings.TrimPrefix(socket.Setting, "-")
		findings = append(findings, doctor.Free(ctx, flag, socket.Network, socket.Addr))
	}

	slices.SortStableFunc(findings, func(a, b doctor.Finding) int { return cmp.Compare(a.Check, b.Check) })

	return append(findings, doctor.Host(c.HostNeeds())...)
}

// printFindings returns an error if any finding is bad.
func printFindings(c call, findings []doctor.Finding) error {
	bad := 0
	rows := make([]row, len(findings))
	for i, f := range findings {
		if f.Level == doctor.Bad {
			bad++
		}
		rows[i] = row{"check": f.Check, "result": f.Level, "what": f.What, "do": cmp.Or(f.Do, "-")}
	}
	switch {
	case c.wantsJSON():
		encoded, _ := json.Marshal(findings) // cannot fail
		if err := c.printJSON(append(encoded, '\n')); err != nil {
			return err
		}
	case command.WantsShort(c.Context):
		printForPeople(c, findings)
	default:
		c.printTable(layout{wide: []string{"check", "result", "what", "do"}}, rows)
	}
	if bad > 0 {
		return fmt.Errorf("%d of %d checks are bad", bad, len(findings))
	}
	return nil
}

// printForPeople prints the worst findings last, where they stay on the screen.
func printForPeople(c call, findings []doctor.Finding) {
	for _, level := range []doctor.Level{doctor.OK, doctor.Unknown, doctor.Warn, doctor.Bad} {
		for _, f := range findings {
			if f.Level != level {
				continue
			}
			c.printLabelled(fmt.Sprintf("%-8s", f.Level), describeFinding(f))
			if f.Do != "" {
				c.printLabelled("        next: ", f.Do)
			}
		}
	}
}

func describeFinding(f doctor.Finding) string {
	if f.Code == doctor.Origin { // What has its name
		return "origin: " + f.What
	}

	return f.Check + ": " + f.What
}

func (b builder) debugCommand() *cli.Command {
	return b.command("debug", "save a debug bundle of the peer, without secrets", saveDebugBundle,
		&cli.StringFlag{Name: "output", Usage: "name of the file (default: srsx-debug-TIME.tar.gz)"},
		&cli.IntFlag{Name: "seconds", Value: 5, Usage: "length of the CPU profile"})
}

func saveDebugBundle(ctx context.Context, c call) error {
	path := cmp.Or(c.String("output"), "srsx-debug-"+time.Now().UTC().Format("20060102-150405")+".tar.gz")
	if err := c.download(ctx, "/api/v1/debug?seconds="+strconv.Itoa(c.Int("seconds")), path); err != nil {
		return err
	}
	return command.Print(c.Context, path+"\n", row{"file": path})
}
