package origins

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/lb/jobs"
)

// restoreTimeout bounds the delay that a silent origin adds to the start.
const restoreTimeout = time.Second

// Saved keeps the registered origins of a single peer in a file, so that a restart need not wait for their next
// heartbeats. A missing or damaged file brings that wait back, and only named hosts can then register.
type Saved struct {
	Path     string
	Settings *config.Config // as at the start of the process
	Balancer lb.Balancer
	Kinds    *Kinds
	Absent   *Absent
}

type savedFile struct {
	Rules   []byte // see [Saved.rules]
	Origins []lb.Origin
	Hosts   []netip.Addr // of all origins that register, also those that are drained, down or absent
}

// rules returns a digest of the settings that decide on registrations. After a change, an origin must pass them again.
func (s Saved) rules() []byte {
	access := s.Settings.Access()
	text, _ := json.Marshal([]any{ // these types cannot fail
		access.Token, access.RegisterToken, access.Tokens, access.From, s.Settings.Dev, access.ClosedRegistration,
		s.Settings.OriginAllow, s.Settings.Overrides(),
	})
	digest := sha256.Sum256(text)

	return digest[:]
}

// Restore registers the saved origins that pass a probe, and expects the others back.
func (s Saved) Restore(ctx context.Context) {
	var file savedFile
	text, _ := os.ReadFile(s.Path) // the next step fails then
	err := json.Unmarshal(text, &file)
	if err != nil {
		return
	}

	s.Absent.expect(append(file.Hosts, hostsOf(file.Origins)...), s.Settings.OriginTTL)
	if !bytes.Equal(file.Rules, s.rules()) {
		return
	}

	var probing sync.WaitGroup
	for _, origin := range file.Origins {
		probing.Go(func() {
			probe := func(ctx context.Context) error { return s.Kinds.Probe(ctx, origin) }

			_, isKnown := s.Balancer.Origin(origin.ID)
			if !isKnown && jobs.Attempt(ctx, restoreTimeout, probe) == nil {
				_ = s.Balancer.Register(ctx, lb.Registration{Origin: origin}) // its heartbeat reports a refusal
			}
		})
	}
	probing.Wait()
}

// Run saves each change within a second, and once more when ctx ends.
func (s Saved) Run(ctx context.Context) {
	rules := s.rules()
	var written []byte

	save := func(context.Context) error {
		text, err := json.Marshal(savedFile{rules, s.usable(), s.hosts()})
		if err != nil || bytes.Equal(text, written) {
			return err
		}

		err = os.WriteFile(s.Path, text, 0o600)
		if err == nil {
			written = text
		}

		return err
	}

	jobs.Run(ctx, jobs.Job{Name: "origins.save", Every: time.Second, Do: save})
	_ = save(ctx)
}

// hosts returns those of the registered origins and of the absent ones.
func (s Saved) hosts() []netip.Addr {
	var registered []lb.Origin
	for _, o := range s.Balancer.Origins() {
		if !o.Static {
			registered = append(registered, o.Origin)
		}
	}

	hosts := hostsOf(registered)
	hosts = append(hosts, s.Absent.except(hosts)...)
	slices.SortFunc(hosts, netip.Addr.Compare)

	return slices.Compact(hosts)
}

// hostsOf leaves out the origins whose address is a name, since the configuration has those.
func hostsOf(origins []lb.Origin) (hosts []netip.Addr) {
	for _, o := range origins {
		if addr, err := netip.ParseAddr(o.IP); err == nil {
			hosts = append(hosts, addr)
		}
	}

	return hosts
}

// usable returns the registered origins that take new streams.
func (s Saved) usable() (origins []lb.Origin) {
	for _, o := range s.Balancer.Origins() {
		if !o.Static && o.State == lb.Up {
			origins = append(origins, o.Origin)
		}
	}

	return origins
}
