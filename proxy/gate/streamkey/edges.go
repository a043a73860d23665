package streamkey

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"srsx/lb"
)

// edgeTable has the tokens of edges. A row's key is the token's name, a space and its ID, and the value is its
// SHA-256. No key is used twice and tombstones stay, so an old copy cannot bring a token back. All of this is stored.
const edgeTable = "edge-token"

// EdgeToken is the stored token of an edge.
type EdgeToken struct {
	Name string
	// Hash is the token's SHA-256, in binary. HMAC replaces a key of more than 64 bytes by that hash (RFC 2104
	// section 2), and a token is that long. So the hash verifies what an edge of any release signs with its token.
	Hash string
}

// EdgeTokens returns the valid tokens, ordered by name.
func (k Keys) EdgeTokens() (tokens []EdgeToken) {
	if k.store == nil {
		return nil
	}

	for row := range k.store.Tables().Scan(edgeTable, "") {
		name, _, _ := strings.Cut(row.Key, " ")
		hash, err := hex.DecodeString(row.Value)
		if err == nil {
			tokens = append(tokens, EdgeToken{name, string(hash)})
		}
	}

	return tokens
}

// EdgeTokensChanged returns a channel that is closed when the next edge is added or removed.
func (k Keys) EdgeTokensChanged() <-chan struct{} {
	if k.store == nil {
		return nil
	}

	return k.store.WatchTable(edgeTable)
}

// AddEdge returns a new token, which is not stored. The name must have no space. It returns [lb.ErrConflict] if that is taken.
func (i *Issuer) AddEdge(ctx context.Context, name string) (secret string, _ Change, err error) {
	_, taken := i.store.Tables().Page(edgeTable, name+" ", 0, 0)
	if taken > 0 {
		return "", Change{}, fmt.Errorf("%w: the edge %s exists; for a new token, remove it first", lb.ErrConflict, name)
	}

	var random [32]byte
	_, _ = rand.Read(random[:]) // never fails
	secret = "sxe_" + hex.EncodeToString(random[:])

	key := name + " " + IDOf(secret)
	err = i.store.WriteItems(ctx, lb.ItemWrite{Table: edgeTable, Key: key, Value: hashOf(secret)})

	return secret, i.lastChange(edgeTable, key), err
}

// RemoveEdge revokes the tokens of a name for ever. It is safe to repeat, and returns [lb.ErrNotFound] if there never was one.
func (i *Issuer) RemoveEdge(ctx context.Context, name string) (last Change, err error) {
	err = i.write(ctx, edgeTable, func() (writes []lb.ItemWrite, _ error) {
		for row := range i.store.Tables().Scan(edgeTable, name+" ") {
			writes = append(writes, lb.ItemWrite{Table: edgeTable, Key: row.Key, Revision: row.Revision})
		}

		return writes, nil
	})
	if err != nil {
		return last, err
	}

	tombstones := slices.Collect(i.store.Tables().ScanDeleted(edgeTable, name+" "))
	if len(tombstones) == 0 {
		return last, fmt.Errorf("token %q of srsx edge add: %w", name, lb.ErrNotFound)
	}

	newest := slices.MaxFunc(tombstones, func(a, b lb.Item) int { return a.Written().Compare(b.Written()) })

	return i.lastChange(edgeTable, newest.Key), nil
}
