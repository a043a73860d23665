package admin

import (
	"context"
	"net/http"
	"time"
)

// WriteSecrets returns the secrets of the tokens with the role Write.
func (a Access) WriteSecrets() (secrets []string) {
	if a.Token != "" {
		secrets = append(secrets, a.Token)
	}
	for _, token := range a.Tokens {
		if token.Role == Write {
			secrets = append(secrets, token.Secret)
		}
	}
	return secrets
}

// whileAdmitted ends a response without an end within a second after the API would refuse its request, as
// when its token is removed.
func (s *Server) whileAdmitted(handle http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()

		go func() {
			defer cancel()
			for s.Admits(r) {
				select {
				case <-ctx.Done():
					return
				case <-time.After(time.Second):
				}
			}
		}()

		handle(w, r.WithContext(ctx))
	}
}
