package operator

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/urfave/cli/v2"

	"srsx/cluster/transport/keyring"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/proxy"
)

func (b builder) clusterCommands() []*cli.Command {
	return []*cli.Command{
		b.membersCommand(),
		b.command("join ADDR", "make a running peer join a cluster",
			saying("joined; srsx members lists the peers", func(ctx context.Context, c call) error {
				return c.send(ctx, "POST", "/api/v1/cluster/join", map[string][]string{"addrs": c.Args().Slice()})
			})),
		b.destructive("leave", "remove the peer from the cluster permanently and stop it",
			saying("the peer has left, and is stopping", func(ctx context.Context, c call) error {
				return c.send(ctx, "POST", "/api/v1/cluster/leave", struct{}{})
			})),
		b.peerRemoval("force-leave NODE", "remove a dead peer permanently",
			saying("the peer is removed", func(ctx context.Context, c call) error {
				return c.send(ctx, "POST", "/api/v1/cluster/force-leave", map[string]string{"node": c.Args().First()})
			})),
		b.raftCommand(), b.migrateCommand(),
	}
}

const (
	membersPath   = "/api/v1/members"
	keyringPath   = "/api/v1/keyring"
	raftPeersPath = "/api/v1/raft/peers"
)

func (b builder) membersCommand() *cli.Command {
	fields := membersLayout().short
	fields = append(fields, renamed("system API", field("system")))
	peer := listItem{noun: "peer", path: membersPath, key: "members", names: []string{"name"}, fields: fields}

	members := b.command("members", "list and inspect the peers", listMembers)
	members.Subcommands = []*cli.Command{
		b.command("list", "list the peers", listMembers),
		b.command("inspect NODE", "show one peer", peer.inspect),
	}

	return alias("peer", members)
}

func membersLayout() layout {
	return layout{
		[]string{"name", "addr", "state", "role", "version", "streams", "sessions", "insecure"},
		[]column{
			field("name"), field("addr"), field("state"), field("role"), optional(field("serves")), field("version"),
			optional(field("streams")), field("sessions"), yesNo("insecure"),
		},
	}
}

// listMembers names the edges in a note if the table has fixed columns, because scripts read those.
func listMembers(ctx context.Context, c call) error {
	members, err := c.fetch(ctx, membersPath, "members")
	if err != nil {
		return err
	}

	var edges []string
	for _, m := range members.rows {
		if m["serves"] == string(proxy.RoleEdge) {
			edges = append(edges, m.text("name"))
		}
	}
	if len(edges) > 0 && !c.wantsJSON() && !command.WantsShort(c.Context) {
		defer c.note("edges: %s", strings.Join(edges, ", "))
	}
	return c.printListing(members, "members", membersLayout())
}

// peerRemoval is a destructive command that first says if the peer is alive.
func (b builder) peerRemoval(synopsis, help string, do action) *cli.Command {
	return b.command(synopsis, help, func(ctx context.Context, c call) error {
		member, alive := c.livingMember(ctx, c.Args().First())
		warning := fmt.Sprintf("%s is alive (sessions: %s); to retire a living peer, run srsx leave there", member.text("name"), member.text("sessions"))
		if alive && c.isInteractive() {
			c.note("%s", warning)
		} else if c.isInteractive() {
			c.note("a peer that is only cut off looks dead too; power its host off first, or expired tickets can open the next show")
		}
		if err := c.confirm(ctx); err != nil {
			return err
		}
		err := do(ctx, c)
		if alive && !c.isInteractive() && err == nil { // a script gets one line for an error
			c.note("removed, although %s", warning)
		}
		return err
	}, yesFlag())
}

// livingMember finds a peer by name or Raft id. It leaves errors for the removal to report.
func (c call) livingMember(ctx context.Context, name string) (member row, alive bool) {
	servers, _ := c.fetch(ctx, raftPeersPath, "peers")
	for _, server := range servers.rows {
		if server["id"] == name {
			name = server.text("name")
		}
	}
	members, _ := c.fetch(ctx, membersPath, "members")
	for _, m := range members.rows {
		if m["name"] == name && m["state"] == "alive" {
			return m, true
		}
	}
	return nil, false
}

func (b builder) raftCommand() *cli.Command {
	table := layout{
		[]string{"name", "id", "addr", "voter", "leader"},
		[]column{
			{header: "name", value: func(r row) string { return cmp.Or(r.text("name"), r.text("id")) }},
			field("addr"), yesNo("voter"), yesNo("leader"), optional(field("id")),
		},
	}
	member := listItem{noun: "Raft member", path: raftPeersPath, key: "peers", names: []string{"name", "id"}, fields: table.short}

	return &cli.Command{Name: "raft", Usage: "manage Raft membership and leadership", Subcommands: []*cli.Command{
		alias("list-peers", b.command("list", "list the Raft members, and which of them vote", list(raftPeersPath, "peers", table))),
		b.command("inspect NODE", "show one Raft member, by name or id", member.inspect),
		b.peerRemoval("remove-peer NODE", "remove a peer, by name or id",
			saying("the peer is removed", func(ctx context.Context, c call) error {
				return c.send(ctx, "DELETE", raftPeersPath+"/"+url.PathEscape(c.Args().First()), nil)
			})),
		b.command("transfer-leader", "make another peer the leader",
			saying("done; srsx members shows the leader", func(ctx context.Context, c call) error {
				return c.send(ctx, "POST", "/api/v1/raft/transfer-leader", map[string]string{"node": c.String("to")})
			}), &cli.StringFlag{Name: "to", Usage: "name of the peer", DefaultText: "the most up-to-date one"}),
	}}
}

func keygenCommand() *cli.Command {
	return &cli.Command{Name: "keygen", Usage: "print a new cluster key, for srsx agent -encrypt", Action: command.WithArgs(keygen)}
}

func keygen(c *cli.Context) error {
	key := keyring.Generate().Encode()
	return command.Print(c, key+"\n", row{"key": key})
}

func (b builder) keyringCommand() *cli.Command {
	table := plainLayout("fingerprint", "primary", "peers", "total")
	item := listItem{noun: "cluster key", path: keyringPath, key: "keys", names: []string{"fingerprint"}, fields: table.short}

	return &cli.Command{Name: "keyring", Usage: "replace the cluster key while the cluster runs", Subcommands: []*cli.Command{
		b.command("list", "list the cluster keys by fingerprint", list(keyringPath, "keys", table)),
		b.command("inspect FINGERPRINT", "show how many peers have one key", func(ctx context.Context, c call) error {
			return item.print(ctx, c, fingerprintOf(c.Args().First()))
		}),
		b.command("install KEY", "add a key on every peer",
			saying("installed; srsx keyring list shows its fingerprint", func(ctx context.Context, c call) error {
				key, err := config.ReadSecret(c.Args().First())
				if err != nil {
					return err
				}
				return c.send(ctx, "POST", keyringPath, map[string]string{"key": key})
			})),
		b.command("use FINGERPRINT", "make every peer encrypt with an installed key",
			saying("all peers use this key now", func(ctx context.Context, c call) error {
				return c.send(ctx, "PUT", keyPath(c.Args().First()), struct{}{})
			})),
		b.destructive("remove FINGERPRINT", "remove a key from every peer",
			saying("the key is removed", func(ctx context.Context, c call) error {
				return c.send(ctx, "DELETE", keyPath(c.Args().First()), nil)
			})),
	}}
}

func keyPath(name string) string { return keyringPath + "/" + url.PathEscape(fingerprintOf(name)) }

// fingerprintOf takes a fingerprint or the key itself, which must appear in no path or error.
func fingerprintOf(name string) string {
	if key, err := keyring.Parse(name); err == nil {
		return string(key.Fingerprint())
	}

	return name
}
