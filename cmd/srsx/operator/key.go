package operator

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/proxy"
	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/proxy/gate/streamkey"
)

const keysPath = "/api/v1/keys"

func (b builder) keyCommand() *cli.Command {
	return &cli.Command{Name: "key", Usage: "create and revoke stream keys, for encoders and viewers", Subcommands: []*cli.Command{
		b.command("create STREAM", "create a key, which the stream then needs, and print it once", createKey,
			&cli.BoolFlag{Name: "play", Usage: "a key to play instead of to publish"},
			&cli.StringFlag{Name: "for", Usage: "how long the key admits new clients, such as 12h or 30d", DefaultText: "until revoked"},
			&cli.StringFlag{Name: "note", Usage: "text to show in the list, such as the user's name"},
			&cli.StringFlag{Name: "host", Usage: "host name in the addresses (default: the peer's)"}, strictFlag()),
		b.command("list", "list the keys, without their secrets", listKeys,
			&cli.StringFlag{Name: "stream", Usage: "only keys of this stream"},
			&cli.StringFlag{Name: "prefix", Usage: "only keys of streams with this prefix"},
			&cli.StringFlag{Name: "note", Usage: "only keys with exactly this note"},
			&cli.BoolFlag{Name: "consistent", Usage: "include every committed change; needs a majority"}, startFlag(), countFlag()),
		b.command("inspect ID", "show one key, by its ID or its secret", onPath(streamKeyPath, inspectKey)),
		b.destructive("revoke ID", "revoke a key, by its ID or its secret, and end its sessions", saying("the key is revoked", onPath(streamKeyPath, revokePath)), revocationFlag()),
		b.destructive("open STREAM", "unlock a stream, so that it needs no stream key", openStream,
			&cli.BoolFlag{Name: "play", Usage: "open it to players instead of publishers"},
			&cli.BoolFlag{Name: "unused", Usage: "remove the needless locks of all streams that start with STREAM"}, strictFlag()),
	}}
}

func createKey(ctx context.Context, c call) error {
	request := client.KeyRequest{Stream: c.Args().First(), Play: c.Bool("play"), Note: c.String("note"), Host: c.String("host")}
	if c.IsSet("for") {
		valid, err := config.ParseDuration(c.String("for"))
		if err != nil || valid < time.Second {
			return command.UsageErrorf("-for %q is not a duration of at least a second, such as 12h or 30d", c.String("for"))
		}
		request.For = valid.String()
	}

	return postAndDescribe(ctx, c, keysPath, request, describeKey)
}

// describeKey returns the lines that a user needs to put a new key to use.
func describeKey(key client.CreatedKey) []string {
	row := func(label, value string) string { return fmt.Sprintf("  %-12s%s", label, value) }
	expires := "never"
	if !key.Expires.IsZero() {
		expires = key.Expires.Format(time.RFC3339)
	}
	direction := "publish"
	if key.Play {
		direction = "play"
	}
	lines := []string{"A key to " + direction + " " + key.Display + ". Copy it now: it is not shown again.", row("ID", key.ID), row("Expires", expires)}
	if !key.Play && key.Server != "" {
		lines = append(lines, "", "In OBS, under Settings > Stream, with the service Custom:", row("Server", key.Server))
	}
	lines = append(lines, row("Stream Key", key.Secret), "", "To "+direction+" with other programs:")
	lines = append(lines, describeAddresses(key.Addresses)...)
	if len(key.Public) > 0 {
		lines = append(lines, "", "Viewers use the public name:")
	}
	lines = append(lines, describeAddresses(key.Public)...)
	for _, line := range key.Closes {
		lines = append(lines, "", "This first key "+line+".")
	}
	return lines
}

// describeAddresses returns a line for each address. SRT has a second one to play, because VLC ends a URL at #.
func describeAddresses(addresses []client.Address) (lines []string) {
	const layout = "  %-12s%s"

	for _, a := range addresses {
		lines = append(lines, fmt.Sprintf(layout, strings.ToUpper(a.Kind), a.URL))
		if a.Kind == string(proxy.KindSRT) && strings.HasSuffix(a.URL, ",m=request") {
			lines = append(lines, fmt.Sprintf(layout, "VLC by SRT", strings.Replace(a.URL, "#", "%23", 1)))
		}
	}

	return lines
}

func listKeys(ctx context.Context, c call) error {
	if !c.IsSet("count") {
		_ = c.Set("count", strconv.Itoa(math.MaxInt32)) // the flag exists
	}

	l, err := c.fetch(ctx, c.withQuery(keysPath, "stream", "prefix", "note", "start", "count", "consistent"), "keys")
	if err != nil {
		return err
	}
	c.noteWarnings(l.body)

	return c.printListing(l, "keys", layout{[]string{"id", "stream", "play", "created", "expires", "note"}, keyColumns()})
}

func keyColumns() []column {
	direction := column{header: "to", value: func(r row) string { return map[any]string{true: "play", false: "publish"}[r["play"]] }}

	return []column{field("id"), streamName(), direction, optional(timeAgo("created", "created")), timeAgo("expires", "expires"), field("note")}
}

// streamKeyPath returns the API path of the key in the first argument.
func streamKeyPath(c call) (string, error) {
	id := strings.TrimSpace(c.Args().First())
	if id == "" {
		return "", command.UsageErrorf("key %s needs ID", c.Command.Name)
	}

	if streamkey.IsSecret(id) {
		id = streamkey.IDOf(id) // so that the secret does not travel
	}

	return keysPath + "/" + url.PathEscape(id), nil
}

func inspectKey(ctx context.Context, c call, path string) error {
	return c.printObject(ctx, path, keyColumns())
}

func openStream(ctx context.Context, c call) error {
	if c.Bool("unused") {
		return openUnused(ctx, c)
	}

	err := c.send(ctx, http.MethodPost, "/api/v1/locks/open", admin.OpenRequest{Stream: c.Args().First(), Play: c.Bool("play")})
	if err == nil {
		c.tell("the stream is unlocked")
	}
	if err == nil && c.Bool("play") {
		c.tell("its pictures, its earlier recordings and media of no known stream stay closed, unless you add their path to the list public in the section access")
	}

	return err
}

func openUnused(ctx context.Context, c call) error {
	request := admin.UnusedLocksRequest{Prefix: c.Args().First(), Play: c.Bool("play")}

	return postAndDescribe(ctx, c, "/api/v1/locks/open-unused", request, func(locks admin.UnusedLocks) []string {
		return []string{fmt.Sprintf("locks without keys: %d ended, %d kept", locks.Ended, locks.Kept)}
	})
}

// postAndDescribe is [call.send] for a response whose data also has a text form.
func postAndDescribe[T any](ctx context.Context, c call, path string, body any, describe func(T) []string) error {
	if c.wantsJSON() {
		return c.send(ctx, http.MethodPost, path, body)
	}

	var data T
	answer, err := c.ask(ctx, http.MethodPost, path, body, &data)
	if err != nil {
		return err
	}

	err = c.printLines(describe(data))
	if err != nil {
		return err
	}

	return c.checkConfirmed(c.noteWarnings(answer))
}
