package operator

import (
	"cmp"
	"strings"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/config"
)

// helpText is what the help and the reference say about a command, besides its summary and flags.
type helpText struct {
	about    string // a paragraph on each line
	examples string // one on each line; a command without arguments may leave them out
}

// helpTexts has the texts by command, such as "origin drain".
type helpTexts map[string]helpText

const (
	whichList = "There are three lists of streams:\n" +
		"- `srsx stream health`: all live streams. You usually want this one.\n" +
		"- `srsx placement list`: the origin of each stream.\n" +
		"- `srsx stream list`: only the streams that one edge pulls."

	whichKey = "Three commands deal with keys:\n" +
		"- `srsx key`: stream keys, which admit an encoder such as OBS, or a viewer.\n" +
		"- `srsx keygen`: a new cluster key, which encrypts the traffic between peers.\n" +
		"- `srsx keyring`: replaces the cluster key while the cluster runs."

	planLimit = "It changes nothing.\n" +
		"If your origins check tokens themselves, the new origin checks each viewer again. " +
		"It may refuse a viewer whose token has expired. The plan does not show this."
)

// addTo puts the texts into the commands below parent, unless they have their own.
func (texts helpTexts) addTo(parent string, commands []*cli.Command) {
	for _, c := range commands {
		path := strings.TrimSpace(parent + " " + c.Name)
		c.Description = cmp.Or(c.Description, texts[path].about)
		c.UsageText = cmp.Or(c.UsageText, texts[path].examples)
		texts.addTo(path, c.Subcommands)
	}
}

func allHelpTexts() helpTexts {
	return helpTexts{
		"status": {
			about: "It sums up `srsx doctor`, `srsx capacity` and `srsx stream health` on one screen, for the whole cluster. " +
				"It counts the clients that were refused, cut or kept waiting in the last minute. Each problem comes with its next step.\n" +
				"It exits with 1 if a problem is bad, or if no peer answers. Warnings leave the exit code 0. " +
				"In JSON, `level` is ok, warn or bad.",
			examples: "srsx status\nsrsx status -addr peer1.example.com -token @token\nsrsx status -format json",
		},
		"doctor": {
			about: "It prints every check, and exits with 1 if one is bad. If no peer answers, it checks whether one could start on this host. " +
				"For a summary, use `srsx status`.",
			examples: "srsx doctor\nsrsx doctor -config srsx.yaml",
		},
		"monitor": {
			about:    "Stop it with Ctrl-C. To follow events instead, use `srsx placement watch`.",
			examples: "srsx monitor -interval 5s",
		},
		"debug": {examples: "srsx debug -output srsx-debug.tar.gz"},

		// Streams and viewers.
		"stream":        {about: whichList},
		"stream health": {about: whichList, examples: "srsx stream health\nsrsx stream health -trouble -prefix live/"},
		"stream inspect": {
			about:    "The first sentence names the cause. A leg is one connection on the way from the encoder to a viewer.",
			examples: "srsx stream inspect live/cam",
		},
		"stream list": {about: whichList, examples: "srsx stream list -addr edge1.example.com"},
		"stream locate": {
			about:    "Among equally good edges, the stream's name decides, so that its viewers meet at one edge.",
			examples: "srsx stream locate live/cam -client 203.0.113.7",
		},
		"session":         {about: "A session is one client's use of one stream. In the list, `in` marks a publisher, and `out` a viewer."},
		"session list":    {examples: "srsx session list -stream live/cam"},
		"session inspect": {examples: "srsx session inspect 4194965565090886"},
		"session kick": {
			about:    "The client may connect again, and an HLS player does so by itself. To keep it out, use `srsx key revoke`.",
			examples: "srsx session kick 4194965565090886",
		},
		"channel": {
			about: "A channel plays the first healthy one of its inputs, such as a main and a backup encoder. " +
				"Add one with `srsx channel add`, or define it in the section `channels` of the configuration.",
		},
		"channel add": {
			about: "ADDRESS and BACKUP are addresses of RTSP, RTMP or HTTP-FLV, or names of streams. " +
				"To keep a password off the command line, write `@FILE`, or `-` for standard input. " +
				"A channel that was added before is replaced. If no source answers, the channel is still stored, and the exit code is 1.",
			examples: "srsx channel add cams/door rtsp://admin:secret@10.0.5.20/stream1\nsrsx channel add cams/yard @yard.txt -on-demand",
		},
		"channel remove":  {examples: "srsx channel remove cams/door"},
		"channel inspect": {examples: "srsx channel inspect live/show"},
		"channel switch": {
			about:    "INPUT is a name or number from `srsx channel inspect`. With `auto`, the channel chooses by itself again.",
			examples: "srsx channel switch live/show in/backup\nsrsx channel switch live/show auto",
		},
		"placement": {
			about: "A placement says which origin has a stream.\n" +
				whichList,
		},
		"placement list":    {about: whichList, examples: "srsx placement list\nsrsx placement list -origin origin-1"},
		"placement inspect": {about: "To learn why a stream stutters, use `srsx stream inspect`.", examples: "srsx placement inspect live/cam"},
		"placement explain": {
			about:    "The stream need not be live. A lower score is better.",
			examples: "srsx placement explain live/cam\nsrsx placement explain live/cam -protocol srt",
		},
		"placement move":    {examples: "srsx placement move live/cam -to origin-2"},
		"placement forget":  {about: "The next client places the stream again.", examples: "srsx placement forget live/cam"},
		"placement history": {examples: "srsx placement history live/cam"},
		"placement watch":   {about: "It prints each new event, until you stop it with Ctrl-C."},

		// Origins and edges.
		"origin": {
			about: "An origin is a media server behind srsx. " +
				"ID is its name (the `device_id` in srs.conf) or its id; `srsx origin list` shows both.",
		},
		"origin inspect": {examples: "srsx origin inspect origin-1"},
		"origin drain": {
			about: "RTMP and HTTP clients stay connected. " +
				"Clients that cannot move, such as WebRTC, must reconnect: at once, or at the deadline if there is one. " +
				"`srsx plan drain` names them, and `-only-movable` spares them.\n" +
				"A stream stays if no other origin can take it, or if it was published straight to the origin. " +
				"`srsx origin ready` ends the drain.",
			examples: "srsx origin drain origin-1 -wait\nsrsx origin drain origin-1 -deadline 10m",
		},
		"origin ready": {examples: "srsx origin ready origin-1\nsrsx origin ready origin-1 -wait -timeout 2m"},
		"origin remove": {
			about:    "An origin that still sends heartbeats comes back. To keep its clients connected, use `srsx origin drain` first.",
			examples: "srsx origin remove origin-1",
		},
		"origin weight": {
			about:    "N is from 0 to 10000, and the default is 100. An origin with 50 gets half the usual share. One with 0 gets no new streams.",
			examples: "srsx origin weight origin-1 50",
		},
		"edge": {about: "An edge pulls each stream once, and sends it to many viewers. EDGE is its name, or that of its token."},
		"edge add": {
			about:    "The edge stays outside the cluster, whose rules, keys and hooks decide on its clients.",
			examples: "srsx edge add paris -public-host paris.example.com -acme",
		},
		"edge drain": {
			about: "HLS viewers that came by a redirect move to another edge, if their player can. " +
				"Other clients stay until the deadline. The drain lasts until `srsx edge ready`, also through restarts.",
			examples: "srsx edge drain paris -wait -deadline 10m",
		},
		"edge ready":   {examples: "srsx edge ready paris"},
		"edge remove":  {about: "Drain the edge first, to spare its viewers.", examples: "srsx edge remove paris"},
		"edge inspect": {examples: "srsx edge inspect paris/edge1"},
		"capacity": {
			about: "A pool is the origins with one label, and the pool `*` has all origins. " +
				"TIGHTEST is the resource that runs out first, and FULL is its used share. " +
				"FULL THEN is that share after the loss of the largest origin.",
			examples: "srsx capacity\nsrsx capacity -origins",
		},
		"plan drain":     {about: planLimit, examples: "srsx plan drain origin-1"},
		"plan rebalance": {about: planLimit, examples: "srsx plan rebalance -max-moves 10"},
		"rebalance": {
			about: "A stream stays while it has a client that cannot follow it, such as WebRTC. " +
				"Pools, distances, limits and large streams can also keep the load uneven. `srsx plan rebalance` shows the moves first.",
			examples: "srsx rebalance\nsrsx rebalance -max-moves 10 -wait=false",
		},

		// Keys and access rules.
		"key": {about: whichKey},
		"key create": {
			about: "The first key for publishing locks the stream: every publisher then needs a key or a signed address. " +
				"The first key for playing does the same for viewers, and disconnects those that have neither.",
			examples: "srsx key create live/studio -note studio-2\nsrsx key create live/studio -play -for 30d",
		},
		"key list":    {examples: "srsx key list -stream live/studio"},
		"key inspect": {examples: "srsx key inspect 9c6d61b11af2cadc"},
		"key revoke": {
			about: "It fails, and names the peer or edge, if one has not confirmed it. Repeat it until it succeeds.\n" +
				"The stream stays locked after its last key is revoked, until `srsx key open`.",
			examples: "srsx key revoke 9c6d61b11af2cadc",
		},
		"key open": {
			about: "Revoke the stream's keys first. The access rules still apply.\n" +
				"With `-unused`, it only tidies up. It removes the locks that have no key left, where a rule asks for a key anyway.",
			examples: "srsx key open live/studio\nsrsx key open live/ -unused",
		},
		"stream end": {
			about:    "The encoder is disconnected. Any encoder that connects afterwards begins a new show, even within `-show-break`.",
			examples: "srsx stream end paid/film",
		},
		"sign": {
			about:    "The stream needs an access rule with `secrets`. To be able to revoke one client, use `srsx key create` instead.",
			examples: "srsx sign paid/film -for 10m\nsrsx sign live/studio -publish -host media.example.com",
		},
		"access list": {about: "Stream keys and hooks also decide on clients: see `srsx key list` and `srsx config show`."},
		"access explain": {
			examples: "srsx access explain http://example.com/live/cam.flv\nsrsx access explain rtmp://example.com/live/cam -publish -from 203.0.113.7",
		},

		// Configuration and backups.
		"config": {
			about: "`srsx config apply` changes all peers at once. After you edit one peer's own file, use `srsx reload` instead.",
		},
		"config apply": {about: "It validates the file, and shows the difference first.", examples: "srsx config apply shared.yaml"},
		"config diff":  {examples: "srsx config diff shared.yaml"},
		"config show": {
			about:    "Without VERSION, it prints each setting of the peer with its source.",
			examples: "srsx config show\nsrsx config show 3",
		},
		"config rollback": {
			about:    "Without VERSION, it returns to the previous one. Version 0 returns to the peers' own files.",
			examples: "srsx config rollback\nsrsx config rollback 3",
		},
		"reload": {
			about: "If the file is invalid, nothing changes, and the exit code is 1. To change all peers at once, use `srsx config apply`.",
		},
		"snapshot save": {
			about:    "The file has origins, placements, stream keys and the shared configuration with its secrets. Keep it private.",
			examples: "srsx snapshot save backup.snap",
		},
		"snapshot restore": {examples: "srsx snapshot restore backup.snap"},
		"snapshot list":    {examples: "srsx snapshot list\nsrsx snapshot list backups"},
		"snapshot inspect": {examples: "srsx snapshot inspect backup.snap"},

		// The cluster.
		"members": {
			about:    "A peer is one srsx process. Without a COMMAND, this lists them. The role `outside` marks an edge with a token.",
			examples: "srsx members\nsrsx members inspect peer2",
		},
		"members inspect": {examples: "srsx members inspect peer2"},
		"join": {
			about:    "ADDR is the host or the gossip address of a peer in the cluster. To start a new peer, use `srsx agent -join` instead.",
			examples: "srsx join 10.0.0.1",
		},
		"leave": {
			about:    "It acts on the peer at `-addr`. For a dead peer, use `srsx force-leave`.",
			examples: "srsx leave\nsrsx leave -addr peer3.example.com -token @token",
		},
		"force-leave": {
			about:    "Power the peer's host off, and run this at any other peer. For a living peer, use `srsx leave` there.",
			examples: "srsx force-leave peer3",
		},
		"raft inspect": {examples: "srsx raft inspect peer2"},
		"raft remove-peer": {
			about:    "To retire a peer, you usually want `srsx leave` or `srsx force-leave`.",
			examples: "srsx raft remove-peer peer3",
		},
		"raft transfer-leader": {examples: "srsx raft transfer-leader -to peer2"},
		"migrate": {
			about: "It keeps both in sync while you restart the peers one by one. Then stop it with Ctrl-C. " +
				"`-addr` names a peer of the Raft cluster.",
			examples: "srsx migrate -from redis -to raft -config srsx.yaml",
		},
		"keygen": {about: whichKey, examples: "srsx keygen > cluster.key"},
		"keyring": {
			about: "To replace the key, run `install` and `use` with the new one, and then `remove` with the old one.\n" +
				whichKey,
		},
		"keyring list":    {about: "Of the TOTAL peers that were asked, PEERS accept the key, and PRIMARY encrypt with it."},
		"keyring inspect": {examples: "srsx keyring inspect c9d09773daa4"},
		"keyring install": {about: "KEY comes from `srsx keygen`. `@FILE` reads it from a file.", examples: "srsx keyring install @next.key"},
		"keyring use":     {examples: "srsx keyring use c9d09773daa4"},
		"keyring remove":  {examples: "srsx keyring remove c9d09773daa4"},
		"tls":             {about: config.WhichCertificate},
		"tls cert create": {about: config.WhichCertificate, examples: "srsx tls cert create -node peer1"},
		"tls list":        {examples: "srsx tls list\nsrsx tls list /etc/srsx"},
		"tls inspect":     {examples: "srsx tls inspect peer1.pem"},
	}
}
