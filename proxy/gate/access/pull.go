package access

import (
	"context"
	"crypto/subtle"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/lru"
	"srsx/proxy/ratelimit"
)

// A pull's proof is EXPIRES-MAC-MAC-..., with one MAC for each key or secret that upstream may know.
const (
	pullTTL     = 5 * time.Minute // at least; allows for clocks that differ
	pullMACSize = 20              // hexadecimal digits
	maxPullMACs = 8               // an SRT stream id has 512 bytes
)

func pullMAC(secret string, expires int64, s lb.Stream) string {
	return signatureOf(secret, "pull", expires, s)[:pullMACSize]
}

// SignPull adds to a query the proof that this peer may play the stream. A peer of the same cluster
// accepts it from any network. Another peer accepts it in place of a key or secret that both know.
// A peer without play rules or keys proves nothing, because it does not check its viewers. An edge with
// a token signs with that.
//
// It removes a viewer's stream key, which must not open the stream to all who share the pull.
func (g *Guard) SignPull(stream lb.Stream, query string) string {
	secret := streamkey.Find(query)
	isOperators := secret != "" && strings.Contains(g.peers.PullQuery, secret)
	if !isOperators {
		query = streamkey.RemoveAll(g.Keys().Remove(query))
	}

	stream = identify.Canonical(stream)
	if up := g.peers.Upstream; up != nil {
		return withProof(query, stream, up.Now(), []string{up.Token()})
	}
	if !g.HasRules(false) {
		return query
	}

	list := g.policy.Load().play
	rules := list.reachable(stream)
	for _, sibling := range list.siblings(stream) {
		rules = append(rules, list.reachable(sibling)...)
	}
	secrets := g.clusterKeys()
	for _, r := range rules {
		const rotation = 2 // the old and the new one
		own := slices.Concat(firstOf(r.Secrets, rotation), firstOf(r.Keys, rotation))
		for _, secret := range firstOf(own, rotation) {
			if len(secrets) < maxPullMACs && !slices.Contains(secrets, secret) {
				secrets = append(secrets, secret)
			}
		}
	}
	if len(secrets) == 0 {
		return query
	}

	return withProof(query, stream, time.Now(), secrets)
}

func withProof(query string, stream lb.Stream, now time.Time, secrets []string) string {
	expires := now.Truncate(pullTTL).Add(2 * pullTTL).Unix() // in steps, so that upstream's caches work
	proof := []string{PullParameter + "=" + strconv.FormatInt(expires, 10)}
	for _, secret := range secrets {
		proof = append(proof, pullMAC(secret, expires, stream))
	}
	pairs := slices.DeleteFunc(strings.Split(query, "&"), func(pair string) bool {
		return pair == "" || strings.HasPrefix(pair, PullParameter+"=") // of an edge further down
	})
	return strings.Join(append(pairs, strings.Join(proof, "-")), "&")
}

func firstOf(list []string, n int) []string { return list[:min(len(list), n)] }

// clusterKeys returns the cluster's key, or nothing for a single peer.
func (g *Guard) clusterKeys() []string {
	if g.peers.Key == nil {
		return nil
	}
	key := g.peers.Key()
	return []string{string(key[:])}
}

// proof is the parsed proof of a pull.
type proof struct {
	until int64 // Unix seconds
	macs  []string
}

// parseProof returns a proof without MACs for a text that is malformed or has expired.
func parseProof(text string) (p proof) {
	if text == "" {
		return p
	}
	parts := strings.SplitN(text, "-", 1+maxPullMACs+1) // the last part may be a PullMark
	expires, err := strconv.ParseInt(parts[0], 10, 64)
	if err != nil || time.Now().Unix() > expires {
		return p
	}
	return proof{expires, slices.DeleteFunc(parts[1:], func(mac string) bool { return len(mac) != pullMACSize })}
}

// signer returns the secret that has signed the proof for a stream.
func (p proof) signer(stream lb.Stream, secrets []string) (secret string, found bool) {
	if len(p.macs) == 0 {
		return "", false
	}
	for _, secret := range secrets {
		want := []byte(pullMAC(secret, p.until, stream))
		if slices.ContainsFunc(p.macs, func(mac string) bool { return subtle.ConstantTimeCompare([]byte(mac), want) == 1 }) {
			return secret, true
		}
	}
	return "", false
}

func (p proof) provesPull(stream lb.Stream, secrets []string) bool {
	_, found := p.signer(stream, secrets)
	return found
}

// The proof does not say which key has signed it, and each try costs an HMAC. An edge with the same
// rules signs with the first keys of a rule, so those are always tried. So are the keys that edges
// have used lately. A search of all keys is rationed, since any client can ask for one.
const (
	cheapSecrets = 32 // of a rule's secrets, and of its keys

	searchInterval       = 2 * time.Second // for each client address
	searchBurst          = 2
	searchesPerSecond    = 10 // for all clients; about a tenth of a core with 10,000 keys
	maxSearchingClients  = 1 << 12
	maxRememberedSigners = 64
)

// signerSearch rations the searches for the key of a proof. It is safe for concurrent use.
type signerSearch struct {
	all      *rate.Limiter
	byClient *ratelimit.Buckets
	signers  lru.Cache[string, struct{}]
}

func newSignerSearch() signerSearch {
	s := signerSearch{all: rate.NewLimiter(searchesPerSecond, searchesPerSecond)}
	s.byClient = ratelimit.NewBuckets(1/searchInterval.Seconds(), searchBurst*searchInterval, maxSearchingClients)
	s.signers = lru.New[string, struct{}](maxRememberedSigners)
	return s
}

func (s signerSearch) allow(client netip.Addr) bool {
	return s.byClient.Of(client).Allow() && s.all.Allow()
}

// provesPullFor reports whether a key or secret of a rule has signed the client's proof.
func (c *check) provesPullFor(r *rule, stream lb.Stream) bool {
	if len(c.macs) == 0 {
		return false
	}
	if c.provesPull(stream, firstOf(r.Secrets, cheapSecrets)) || c.provesPull(stream, firstOf(r.Keys, cheapSecrets)) {
		return true
	}
	if max(len(r.Secrets), len(r.Keys)) <= cheapSecrets {
		return false
	}
	search := c.guard.search
	secret, found := c.signer(stream, search.signers.Keys())
	isAccepted := r.keys[digestOf(secret)] || slices.Contains(r.Secrets, secret)
	found = found && isAccepted
	if !found && search.allow(c.request.Client.Addr()) {
		secret, found = c.signer(stream, slices.Concat(r.Secrets, r.Keys))
	}
	if found {
		search.signers.Add(secret, struct{}{})
	}
	return found
}

// PullParameter holds the proof that an edge has applied the access rules to its viewers.
const PullParameter = "srsxpull"

type pullSignerKey struct{}

// WithPullSigner returns a context for a session whose [PullQuery] calls sign.
func WithPullSigner(ctx context.Context, sign func(query string) string) context.Context {
	return context.WithValue(ctx, pullSignerKey{}, sign)
}

// PullQuery returns the query that a pull sends upstream. Call it for each request, because the
// proof that it may add expires.
func PullQuery(pull proxy.Session, query string) string {
	if sign, ok := pull.Context().Value(pullSignerKey{}).(func(string) string); ok {
		return sign(query)
	}
	return query
}
