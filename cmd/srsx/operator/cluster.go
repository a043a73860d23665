package operator

import (
	"context"
	"fmt"
	"net/url"

	"github.com/urfave/cli/v2"

	"srsx/cluster/keyring"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
)

func (b builder) clusterCommands() []*cli.Command {
	return []*cli.Command{
		b.command("join ADDR", "join the peer at a gossip address", func(ctx context.Context, c call) error {
			return c.send(ctx, "POST", "/api/v1/cluster/join", map[string][]string{"addrs": c.Args().Slice()})
		}),
		b.destructive("leave", "remove the peer from the cluster permanently and stop it", func(ctx context.Context, c call) error {
			return c.send(ctx, "POST", "/api/v1/cluster/leave", struct{}{})
		}),
		b.destructive("force-leave NODE", "remove another peer permanently", func(ctx context.Context, c call) error {
			return c.send(ctx, "POST", "/api/v1/cluster/force-leave", map[string]string{"node": c.Args().First()})
		}),
		b.raftCommand(), b.snapshotCommand(), b.migrateCommand(),
		{Name: "keygen", Usage: "generate a key for -encrypt", Action: command.WithArgs(keygen)},
		b.keyringCommand(), tlsCommand(),
	}
}

func (b builder) raftCommand() *cli.Command {
	return &cli.Command{Name: "raft", Usage: "manage Raft membership and leadership", Subcommands: []*cli.Command{
		b.command("list-peers", "list the Raft members", list("/api/v1/raft/peers", "peers", columns{"name", "id", "addr", "voter", "leader"})),
		b.destructive("remove-peer NODE", "remove a peer, by name or id", func(ctx context.Context, c call) error {
			return c.send(ctx, "DELETE", "/api/v1/raft/peers/"+url.PathEscape(c.Args().First()), nil)
		}),
		b.command("transfer-leader", "make another peer the leader", func(ctx context.Context, c call) error {
			return c.send(ctx, "POST", "/api/v1/raft/transfer-leader", map[string]string{"node": c.String("to")})
		}, &cli.StringFlag{Name: "to", Usage: "name of the peer", DefaultText: "the most up-to-date one"}),
	}}
}

func keygen(c *cli.Context) error {
	_, err := fmt.Fprintln(c.App.Writer, keyring.Generate().Encode())
	return err
}

func (b builder) keyringCommand() *cli.Command {
	return &cli.Command{Name: "keyring", Usage: "rotate the cluster key", Subcommands: []*cli.Command{
		b.command("list", "list the keys by fingerprint", list("/api/v1/keyring", "keys", columns{"fingerprint", "primary", "peers", "total"})),
		b.command("install KEY", "add a key on every peer", func(ctx context.Context, c call) error {
			key, err := config.ReadSecret(c.Args().First())
			if err != nil {
				return err
			}
			return c.send(ctx, "POST", "/api/v1/keyring", map[string]string{"key": key})
		}),
		b.command("use FINGERPRINT", "make an installed key the primary on every peer", func(ctx context.Context, c call) error {
			return c.send(ctx, "PUT", keyPath(c.Args().First()), struct{}{})
		}),
		b.destructive("remove FINGERPRINT", "remove a key from every peer", func(ctx context.Context, c call) error {
			return c.send(ctx, "DELETE", keyPath(c.Args().First()), nil)
		}),
	}}
}

// keyPath returns the API path for a fingerprint. If the user gave the key itself, it is replaced
// by its fingerprint, because peers log paths.
func keyPath(name string) string {
	if key, err := keyring.Parse(name); err == nil {
		name = string(key.Fingerprint())
	}
	return "/api/v1/keyring/" + url.PathEscape(name)
}
