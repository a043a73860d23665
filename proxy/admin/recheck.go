package admin

import (
	"context"
	"net/http"

	"srsx/proxy"
	"srsx/proxy/gate/access"
)

// Secrets returns the secrets of the tokens with the role Write, and with the role Read.
func (a Access) Secrets() (writers, readers []string) {
	byRole := make(map[Role][]string)
	if a.Token != "" {
		byRole[Write] = []string{a.Token}
	}
	for _, token := range a.Tokens {
		byRole[token.Role] = append(byRole[token.Role], token.Secret)
	}

	return byRole[Write], byRole[Read]
}

// EdgeTokens returns the tokens with the role Edge.
func (a Access) EdgeTokens() (tokens []access.EdgeToken) {
	for _, token := range a.Tokens {
		if token.Role == Edge {
			tokens = append(tokens, access.EdgeToken{Name: token.Name, Secret: token.Secret, From: token.From})
		}
	}

	return tokens
}

// whileGranted ends a response without an end when the grant of its caller's token ends. rules may be nil.
func whileGranted(rules ClientRules, handle http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if rules == nil || bearer(r) == "" {
			handle(w, r)
			return
		}

		grant := access.GrantOfCaller(bearer(r))
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()

		go func() {
			defer cancel()
			awaitEndOf(ctx, rules, grant)
		}()

		handle(w, r.WithContext(ctx))
	}
}

func awaitEndOf(ctx context.Context, rules ClientRules, grant proxy.Grant) {
	for ctx.Err() == nil {
		changed := rules.TokensChanged()
		if rules.Recheck(grant, false) != nil {
			return
		}

		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}
