package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"path"
	"slices"

	"golang.org/x/crypto/acme"
	"golang.org/x/crypto/acme/autocert"

	"srsx/proxy/inet/urltext"
	"srsx/proxy/transport/tlsconn"
)

// The types of challenge. Their answers are in the folder, because the CA may reach any peer.
const (
	tlsChallenge  = "tls-alpn-01" // RFC 8737
	httpChallenge = "http-01"     // RFC 8555 section 8.3
)

var errNotOffered = errors.New("the CA does not offer it")

// solve proves to the CA that this peer serves name (RFC 8555 section 7.5).
func (a *ACME) solve(ctx context.Context, client *acme.Client, authorizationURL, name, challengeType string) error {
	authorization, err := client.GetAuthorization(ctx, authorizationURL)
	if err != nil {
		return err
	}
	if authorization.Status == acme.StatusValid {
		return nil
	}
	i := slices.IndexFunc(authorization.Challenges, func(c *acme.Challenge) bool { return c.Type == challengeType })
	if i < 0 {
		return errNotOffered
	}
	challenge := authorization.Challenges[i]

	file, answer, err := answerTo(client, challenge, name)
	if err != nil {
		return err
	}
	err = a.folder.write(ctx, file, answer)
	if err != nil {
		return err
	}
	defer a.folder.remove(file)

	_, err = client.Accept(ctx, challenge)
	if err != nil {
		return err
	}
	_, err = client.WaitAuthorization(ctx, authorizationURL)
	return err
}

// answerTo returns the name and the content of the file that answers a challenge.
func answerTo(client *acme.Client, challenge *acme.Challenge, name string) (file string, answer []byte, err error) {
	if challenge.Type == httpChallenge {
		var text string
		text, err = client.HTTP01ChallengeResponse(challenge.Token)
		return path.Base(challenge.Token) + httpAnswerSuffix, []byte(text), err
	}
	cert, err := client.TLSALPN01ChallengeCert(challenge.Token, name)
	if err != nil {
		return "", nil, err
	}
	answer, err = encodePEM(cert.PrivateKey, cert.Certificate)
	return name + tlsAnswerSuffix, answer, err
}

// Challenges answers http-01 challenges below /.well-known/acme-challenge/. Without a call of it,
// the peer tries only tls-alpn-01.
func (a *ACME) Challenges() http.Handler {
	a.answersHTTP.Store(true)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !a.has(urltext.BareHost(r.Host)) {
			http.Error(w, "this host is not in -acme", http.StatusForbidden)
			return
		}
		answer, err := autocert.DirCache(a.folder).Get(r.Context(), path.Base(r.URL.Path)+httpAnswerSuffix)
		if err != nil {
			http.NotFound(w, r)
			return
		}
		_, _ = w.Write(answer)
	})
}

// isChallenge reports whether a handshake is a CA's tls-alpn-01 challenge (RFC 8737 section 3).
func isChallenge(hello *tls.ClientHelloInfo) bool {
	return slices.Equal(hello.SupportedProtos, []string{acme.ALPNProto})
}

// challengeCertificate answers a tls-alpn-01 challenge.
func (a *ACME) challengeCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	d := a.find(hello.ServerName)
	if d == nil {
		return nil, errors.New("challenge for a name that is not in -acme")
	}
	tlsconn.EndTurn(hello) // a shared folder may be slow
	cert, _, err := a.folder.readCertificate(d.name+tlsAnswerSuffix, d.name)
	return cert, err
}
