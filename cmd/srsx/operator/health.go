package operator

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/proxy/media/describe"
	"srsx/proxy/session/quality"
)

func (b builder) healthCommand() *cli.Command {
	return b.command("health", "list all live streams, with those in trouble first", listHealth,
		&cli.BoolFlag{Name: "trouble", Usage: "only streams in trouble"},
		&cli.StringFlag{Name: "prefix", Usage: "only streams with this prefix, with or without the vhost"}, startFlag(), countFlag())
}

// getHealth decodes the data of a response about health, and prints it with -format json.
func (c call) getHealth(ctx context.Context, path string, into any) error {
	body, err := c.ask(ctx, http.MethodGet, path, nil, into)
	if err != nil {
		return err
	}
	if c.wantsJSON() {
		return c.printJSON(body)
	}
	return nil
}

func listHealth(ctx context.Context, c call) error {
	var list quality.List
	err := c.getHealth(ctx, c.withQuery(client.HealthPath, "trouble", "prefix", "start", "count"), &list)
	if err != nil {
		return err
	}
	if !c.wantsJSON() {
		c.printHealth(list.Streams)
	}
	if len(list.Streams) < list.Total {
		c.note("the list is cut: %d of %d streams; see %s -h", len(list.Streams), list.Total, c.Command.HelpName)
	}
	if list.Total == 0 && c.Bool("trouble") {
		c.tell("found no streams in trouble")
	} else if list.Total == 0 {
		c.tell("found no live streams")
	}
	c.noteGaps(list.Gaps)
	if command.WantsShort(c.Context) && len(list.Streams) > 0 && list.Streams[0].Trouble {
		c.note("for the cause and the next step: srsx stream inspect %s", admin.ShellWord(list.Streams[0].Display))
	}
	return nil
}

func (c call) printHealth(streams []quality.Summary) {
	rows := make([]row, len(streams))
	for i, s := range streams {
		rows[i] = row{
			"stream": s.Stream, "verdict": string(s.Verdict), "peer": cmp.Or(s.Peer, "-"), "protocol": cmp.Or(s.Protocol, "-"),
			"bit_rate": s.BitRate, "rate": bitRate(float64(s.BitRate)), "viewers": s.Viewers, "behind": s.Behind,
			"media": cmp.Or(s.Media.String(), unknown), "brief": briefMedia(s.Media), "audience": audience(s), "since": "-",
		}
		if !s.Since.IsZero() {
			rows[i]["since"] = s.Since.Format(time.RFC3339)
		}
	}
	c.printTable(layout{
		[]string{"stream", "verdict", "since", "peer", "protocol", "bit_rate", "viewers", "behind", "media"},
		[]column{
			streamName(), field("verdict"), field("rate"), renamed("viewers", field("audience")), renamed("media", field("brief")),
			optional(timeAgo("since", "since")), optional(field("peer")), optional(field("protocol")),
		},
	}, rows)
}

func renamed(header string, c column) column {
	c.header = header
	return c
}

// briefMedia returns as much as fits a row, such as "H.264 720p30, AAC".
func briefMedia(m describe.Media) string {
	var tracks []string
	for _, t := range m.Tracks {
		text := cmp.Or(t.Codec, t.Kind)
		switch {
		case t.Height > 0 && t.FrameRate > 0:
			text += fmt.Sprintf(" %dp%g", t.Height, t.FrameRate)
		case t.Height > 0:
			text += fmt.Sprintf(" %dp", t.Height)
		}
		tracks = append(tracks, text)
	}
	return cmp.Or(strings.Join(tracks, ", "), unknown)
}

func audience(s quality.Summary) string {
	if s.Behind == 0 {
		return strconv.Itoa(s.Viewers)
	}
	return fmt.Sprintf("%d, %d slow", s.Viewers, s.Behind)
}

func (c call) noteGaps(gaps quality.Gaps) {
	if len(gaps.Silent) > 0 {
		c.note("the answer is incomplete: %s did not answer", strings.Join(gaps.Silent, ", "))
	}
}

// bitRate formats bits a second.
func bitRate(bits float64) string {
	if bits >= 1e6 {
		return fmt.Sprintf("%.1f Mbit/s", bits/1e6)
	}
	return fmt.Sprintf("%.0f kbit/s", bits/1e3)
}
