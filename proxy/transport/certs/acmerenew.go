package certs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/crypto/acme"

	"srsx/lb/jobs"
)

const (
	checkInterval  = 10 * time.Second    // between two checks for certificates that are due
	maxRenewBefore = 30 * 24 * time.Hour // see isDue
	attemptTimeout = 5 * time.Minute     // for all orders of one domain
	minRetry       = 15 * time.Minute    // a CA allows only a few failures an hour
	maxRetry       = 24 * time.Hour      // bounds the CA's Retry-After
)

// Run obtains and renews the certificates and logs each failure, until ctx ends.
func (a *ACME) Run(ctx context.Context) error {
	a.labelOldFiles(ctx)

	renew := func(ctx context.Context) {
		for _, d := range a.domains {
			a.maintain(ctx, d)
		}
	}

	// Not aligned, or the peers that share a folder would all order at the same instant.
	jobs.Run(ctx, jobs.Job{Name: "acme.renew", AtStart: true, Next: func() time.Duration { return checkInterval }, Do: jobs.Func(renew)})

	return nil
}

// labelOldFiles adds the configured CA to the files of an older release, so that a later change shows.
func (a *ACME) labelOldFiles(ctx context.Context) {
	for _, d := range a.domains {
		for _, s := range d.slots {
			cert, caURL, err := a.folder.readCertificate(s.file, d.name)
			if err == nil && caURL == "" && !s.isDue() {
				_ = a.folder.writeCertificate(ctx, s.file, cert, a.caURL()) // a renewal reports a folder that cannot be written
			}
		}
	}
}

// maintain makes one attempt to get the certificates of d that are due, unless it has to wait.
func (a *ACME) maintain(ctx context.Context, d *domain) {
	for _, s := range d.slots {
		if s.isDue() {
			_ = a.load(d, s) // another peer may have renewed it; if not, an order replaces the file
		}
	}
	if !slices.ContainsFunc(d.slots[:], (*slot).isDue) {
		d.failure.Store(nil)
		return
	}
	if ctx.Err() != nil || a.mustWait(ctx, d) {
		return
	}

	err := a.attempt(ctx, d)
	if err == nil || ctx.Err() != nil { // a shutdown is no failure, so the next process need not wait
		a.folder.remove(d.name + retrySuffix)
		d.failure.Store(nil)
		return
	}

	d.failure.Store(&err)
	delay := retryDelay(err)
	a.config.Log.ErrorContext(ctx, "no certificate from ACME", "name", d.name, "err", err, "retry", delay)
	retryAt := time.Now().Add(delay)
	_ = a.folder.writeRetry(ctx, d.name, a.config.Directory, retryAt) // the next attempt reports a folder that cannot be written
	// The other peers of the folder get the first chance, because the fault may be in this host.
	d.retryAt = retryAt.Add(checkInterval)
}

// isDue reports whether the certificate is missing, from another CA, or in the last third of its life
// and at most maxRenewBefore from its end.
func (s *slot) isDue() bool {
	cert := s.cert.Load()
	if cert == nil || s.ofOtherCA {
		return true
	}
	lifetime := cert.Leaf.NotAfter.Sub(cert.Leaf.NotBefore)
	return time.Until(cert.Leaf.NotAfter) <= min(lifetime/3, maxRenewBefore)
}

// mustWait reports whether the last attempt for d is too recent. That attempt may be one of this
// process, of the process before a restart, or of another peer.
func (a *ACME) mustWait(ctx context.Context, d *domain) bool {
	if time.Now().Before(d.retryAt) {
		return true
	}
	until := a.folder.readRetry(d.name, a.config.Directory)
	wait := time.Until(until)
	if wait <= 0 || wait > maxRetry { // only a wrong clock writes a later time
		return false
	}
	if !until.Equal(d.loggedWait) {
		d.loggedWait = until
		d.failure.CompareAndSwap(nil, new(fmt.Errorf("the order waits until %s, after an attempt of another process", until.Format(time.RFC3339))))
		a.config.Log.WarnContext(ctx, "ACME order waits for an earlier attempt", "name", d.name, "until", until,
			"do", "to order now, remove "+a.RetryFile(d.name))
	}
	return true
}

// attempt orders the certificates of d that are due. It stops at the first failure.
func (a *ACME) attempt(ctx context.Context, d *domain) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	// The retry file comes first. It keeps other peers from ordering too, and it outlasts a crash.
	if err := a.folder.writeRetry(ctx, d.name, a.config.Directory, time.Now().Add(minRetry)); err != nil {
		return err
	}
	client, err := a.register(ctx)
	if err != nil {
		return fmt.Errorf("account: %w", err)
	}
	for _, s := range d.slots {
		if !s.isDue() {
			continue
		}
		cert, err := a.order(ctx, client, d.name, s)
		if err != nil {
			return fmt.Errorf("%s: %w", s.file, err)
		}
		a.use(s, cert)
		s.ofOtherCA = false
		err = a.folder.writeCertificate(ctx, s.file, cert, a.caURL())
		if err != nil {
			return err
		}
		if s.isDue() { // else each check would order another
			return errors.New("the new certificate is already due for renewal; check this host's clock")
		}
	}
	return nil
}

// retryDelay returns the time to wait after err. A rate limit may extend it (RFC 8555 section 6.6).
func retryDelay(err error) time.Duration {
	problem, ok := errors.AsType[*acme.Error](err)
	if !ok {
		return minRetry
	}
	asked, _ := acme.RateLimit(problem)
	return min(max(asked, minRetry), maxRetry)
}
