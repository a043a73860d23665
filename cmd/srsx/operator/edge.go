package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/lb/locate"
	"srsx/proxy/admin"
)

const edgesPath = "/api/v1/edges"

func (b builder) edgeCommand() *cli.Command {
	return &cli.Command{Name: "edge", Usage: "add, drain and remove the peers that fan streams out to viewers", Subcommands: []*cli.Command{
		b.command("list", "list the edges, and how full they are", showEdgeLoads),
		b.command("inspect EDGE", "show one edge", inspectEdge),
		b.command("add EDGE", "create a token, and print the command that starts the edge", addEdge,
			&cli.StringFlag{Name: "public-host", Usage: "name or address at which viewers reach the edge", DefaultText: "the name of its host"},
			&cli.BoolFlag{Name: "acme", Usage: "let the edge get a certificate for that name, and serve at port 443"},
			&cli.StringFlag{Name: "upstream", Usage: "the edge's -upstream", DefaultText: "all proxies"}, strictFlag()),
		b.command("drain EDGE", "send no more viewers to an edge, and move its HLS viewers", drainEdge,
			&cli.DurationFlag{Name: "deadline", Usage: "time until the remaining clients are cut, such as 10m", DefaultText: "never"},
			&cli.BoolFlag{Name: "wait", Usage: "wait until no client is left, and count them"}, timeoutFlag(), yesFlag()),
		b.command("ready EDGE", "end a drain", saying("the drain has ended", readyEdge)),
		b.destructive("remove EDGE", "revoke an edge's token, and end its sessions", saying("the token is revoked", removeEdge), revocationFlag()),
	}}
}

func (c call) edgePath() string { return edgesPath + "/" + url.PathEscape(c.Args().First()) }

// selectedEdges returns the edges that the first argument means.
func (c call) selectedEdges(ctx context.Context) ([]lb.EdgeLoad, error) {
	var list struct{ Edges []lb.EdgeLoad }
	err := c.api.Get(ctx, edgeLoadsPath, &list)

	return slices.DeleteFunc(list.Edges, func(e lb.EdgeLoad) bool { return !locate.Selects(c.Args().First(), e.Name) }), err
}

func inspectEdge(ctx context.Context, c call) error {
	edges, err := c.selectedEdges(ctx)
	if err != nil {
		return err
	}

	edge := listItem{noun: "edge", path: edgeLoadsPath, key: "edges", names: []string{"name"}, fields: append(edgeLayout().short, field("problem"))}
	if len(edges) == 1 {
		return edge.print(ctx, c, edges[0].Name)
	}

	return edge.inspect(ctx, c)
}

func addEdge(ctx context.Context, c call) error {
	err := locate.CheckHost(c.String("public-host"))
	if err != nil && c.IsSet("public-host") {
		return command.UsageErrorf("-public-host: %v", err)
	}

	for entry := range strings.SplitSeq(c.String("upstream"), ",") {
		err = config.CheckUpstream(entry)
		if err != nil && c.IsSet("upstream") {
			return command.UsageErrorf("-upstream: %v", err)
		}
	}

	var added admin.AddedEdge
	answer, err := c.ask(ctx, http.MethodPost, edgesPath, admin.EdgeRequest{Name: c.Args().First()}, &added)
	if err != nil {
		return err
	}

	if c.wantsJSON() {
		err = c.printJSON(answer)
	} else {
		c.note("Run this on the new host. Copy it now: the token is not shown again.")
		err = c.printLine(c.startCommand(added))
	}
	if err != nil {
		return err
	}

	if added.Guessed && !c.IsSet("upstream") {
		c.note("srsx: warning: the proxies have no -public-host; if the new host reaches them by other names, correct -upstream")
	}

	return c.checkConfirmed(c.noteWarnings(answer))
}

// startCommand returns a line for a POSIX shell. Other users of a host can read a flag, but not the environment.
func (c call) startCommand(added admin.AddedEdge) string {
	host := cmp.Or(c.String("public-host"), `"$(hostname -f)"`)
	upstream := cmp.Or(c.String("upstream"), strings.Join(added.Upstream, ","))

	line := fmt.Sprintf("PROXY_UPSTREAM_TOKEN=%s srsx agent -role edge -upstream '%s' -public-host %s", added.Token, upstream, host)
	if c.Bool("acme") {
		line += " -acme " + host + " -http 443"
	}

	return line
}

func readyEdge(ctx context.Context, c call) error {
	return c.send(ctx, http.MethodDelete, c.edgePath()+"/drain", nil)
}

func removeEdge(ctx context.Context, c call) error {
	return revokePath(ctx, c, c.edgePath())
}

func drainEdge(ctx context.Context, c call) error {
	err := c.checkWaitFlags()
	if err != nil {
		return err
	}

	body := row{}
	if c.IsSet("deadline") {
		body["deadline"] = c.Duration("deadline").String()
		err = c.confirmEffect(ctx, "move the HLS viewers, and cut all other clients at the deadline", "-deadline", body.text("deadline"))
	}
	if err != nil {
		return err
	}

	progress := edgeProgress{call: c, started: time.Now(), left: -1}
	err = c.send(ctx, http.MethodPut, c.edgePath()+"/drain", body)
	if err != nil {
		return err
	}

	if !c.Bool("wait") {
		c.tell("the edge gets no new viewers; srsx edge list counts those that are left")
		return nil
	}

	return c.await(ctx, progress.step) // the drain continues if this command exits
}

// edgeProgress prints each change of the number of clients.
type edgeProgress struct {
	call

	started     time.Time
	heard       time.Time // the last count
	left, cut   int
	wasDraining bool
}

func (p *edgeProgress) step(ctx context.Context) (pending string, err error) {
	edges, err := p.selectedEdges(ctx)
	if err != nil {
		return "", err
	}

	isServing := slices.ContainsFunc(edges, func(e lb.EdgeLoad) bool { return e.State == lb.EdgeUp || e.State == lb.EdgeFull })
	if isServing && p.wasDraining {
		return "", errors.New("the drain was cancelled: the edge gets viewers again")
	}
	p.wasDraining = !isServing

	if p.left > 0 && !slices.ContainsFunc(edges, isReporting) {
		return p.whileSilent()
	}
	p.heard = time.Now()

	left := 0
	for _, e := range edges {
		left += e.Viewers + e.Publishers
	}
	if p.IsSet("deadline") && time.Since(p.started) > p.Duration("deadline") {
		p.cut = max(p.cut, p.left)
	}
	p.print(left)

	if left == 0 && !isServing {
		return "", nil
	}

	return "still has " + plural(left, "client") + "; the drain continues", nil
}

func isReporting(e lb.EdgeLoad) bool { return e.State != lb.EdgeSilent && e.State != lb.EdgeAbsent }

// whileSilent waits for an edge that may only have lost its link.
func (p *edgeProgress) whileSilent() (pending string, err error) {
	const patience = 30 * time.Second

	pending = "has stopped reporting with " + plural(p.left, "client") + " left; check its host"
	if time.Since(p.heard) > patience {
		return "", errors.New("the edge " + pending)
	}

	return pending, nil
}

func (p *edgeProgress) print(left int) {
	if left == p.left {
		return
	}

	if p.left < 0 && left > 0 {
		p.note("an HLS viewer counts for 30 s after it has moved; other clients stay until they leave, or until -deadline")
	}
	p.left = left

	text := plural(left, "client") + " left\n"
	if left == 0 && p.cut > 0 {
		text = "cut at the deadline: " + plural(p.cut, "client") + "\n" + text
	}
	_ = command.Print(p.Context, text, row{"clients": left, "cut": p.cut})
}
