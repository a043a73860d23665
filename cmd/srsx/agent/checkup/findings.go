package checkup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"srsx/cluster/redislog"
	"srsx/cmd/srsx/agent/identity"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/session/outcome"
)

// OwnFindings returns what only this peer knows to be wrong. The doctor of every peer shows it.
func (c *Checker) OwnFindings() []doctor.Finding {
	findings := slices.Concat(c.Security(), c.serviceFindings(), c.acmeFindings(), c.foundingFindings(), c.refusedPeerFindings(), c.Incidents.findings())
	for _, text := range c.Configs.Current().Warnings {
		findings = append(findings, doctor.Warning("configuration", text, "correct the setting, then run srsx reload there or restart the peer"))
	}

	for i := range findings {
		findings[i].What = "at " + c.Node + ", " + findings[i].What
	}

	return slices.Concat(findings, c.expiryFindings(), c.storeFindings())
}

// serviceFindings names the outside services and files that failed at their last use.
func (c *Checker) serviceFindings() (findings []doctor.Finding) {
	warn := func(check, what, do string) { findings = append(findings, doctor.Warning(check, what, do)) }

	for _, failure := range c.Hooks.Failures() {
		f := doctor.Warning("hooks", failure.Text, `check its URL in srsx config show, and that server's log; it agrees with status 200 and {"code":0}`)
		f.Past = time.Since(failure.At) > outcome.Memory
		findings = append(findings, f)
	}

	for _, id := range c.Static.Overruled() {
		warn("TLS", "origin "+string(id)+" keeps TLS, although this peer's entry lacks tls: true", "add it, or end TLS: srsx origin remove "+string(id))
	}

	for _, failure := range c.Static.Failures() {
		warn("DNS", failure, "check its address in srsx config show, and the DNS records of that name")
	}

	if c.Link != nil {
		if err := c.Link.Ready(false); err != nil {
			findings = append(findings, doctor.Finding{
				Check: "upstream", Level: doctor.Bad, What: "new clients are refused: " + err.Error(),
				Do: "check -upstream, and that the section tokens there has -upstream-token with the role edge",
			})
		}
	}

	if c.Backend.Redis != nil {
		if err := c.Backend.Redis.Denial(); err != nil {
			warn("Redis", "a command was refused in the last minute: "+err.Error(), redislog.Remedy(err))
		}
	}

	if c.Traces != nil {
		if err := c.Traces.Failure(); err != nil {
			warn("traces", "spans are not sent: "+err.Error(), "check the collector, OTEL_EXPORTER_OTLP_ENDPOINT and OTEL_EXPORTER_OTLP_HEADERS")
		}
	}

	if c.Certs != nil {
		if problem := c.Certs.Problem(); problem != "" {
			warn("certificate", "a changed file does not load, so the old one stays in use: "+problem, "correct the files of -cert and -cert-key")
		}
	}

	return findings
}

func (c *Checker) acmeFindings() (findings []doctor.Finding) {
	if c.ACME == nil {
		return nil
	}

	failures := c.ACME.Failures()
	for _, name := range slices.Sorted(maps.Keys(failures)) {
		err := failures[name]
		do := "check -acme-url, and that the CA reaches the name at port 80 or 443; to order at once, remove " +
			c.ACME.RetryFile(name) + " and restart the peer"
		if _, isOfFile := errors.AsType[*fs.PathError](err); isOfFile {
			do = "let the peer write to -acme-dir, and restart it; under systemd, add the folder to ReadWritePaths"
		}

		findings = append(findings, doctor.Warning("certificate", "no certificate from ACME for "+name+": "+err.Error(), do))
	}

	return findings
}

// storeFindings reports items that this peer cannot save, has set aside, or keeps in vain.
func (c *Checker) storeFindings() (findings []doctor.Finding) {
	const check = "shared state"
	const manyLocks = 100_000

	err := c.Store.Save()
	isStartingOrStopping := errors.Is(err, lb.ErrUndecided) || errors.Is(err, lb.ErrClosed)
	if err != nil && !isStartingOrStopping {
		findings = append(findings, doctor.Finding{
			Check: check, Level: doctor.Bad, What: c.Node + " has not saved the last changes of keys or rules: " + err.Error(),
			Do: "free space on that disk, or repair it, before you restart the peer; it tries again by itself",
		})
	}

	if err := c.Store.CheckFleet(); err != nil {
		findings = append(findings, doctor.Finding{
			Check: check, Level: doctor.Bad, What: c.Node + ": " + err.Error(),
			Do: "stop all peers, move " + identity.ItemsFile + " away at the foreign peer and at any that was added since, " +
				"delete the fleet's keys in Redis, and start " + c.Node + " first",
		})
	}

	if path, lost := c.Store.SetAside(); lost != "" {
		findings = append(findings, doctor.Finding{
			Check: check, Level: doctor.Warn, What: c.Node + " came with the rules and keys of another fleet. Not in force here: " + lost,
			Do: "remove " + path + " at that peer; to use them here, first give that file to srsx snapshot restore -foreign",
		})
	}

	if surplus := streamkey.In(c.Store).SurplusLocks(); surplus > manyLocks {
		findings = append(findings, doctor.Finding{
			Check: check, Level: doctor.Warn, What: fmt.Sprintf("at least %d locks have no key any more; they take memory, and slow down restarts", surplus),
			Do: "guard those streams by a rule with allow: keys, and run srsx key open -unused PREFIX daily, with -play for viewers' locks",
		})
	}

	return findings
}

// namesakeFindings names the edges that share a token and a name.
func (c *Checker) namesakeFindings(ctx context.Context) (findings []doctor.Finding) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	addrs := make(map[string]string) // by name
	for e := range c.Hub.Edges(ctx) {
		if first, isTaken := addrs[e.Name]; isTaken && e.State == group.Alive {
			what := fmt.Sprintf("the edges at %s and %s are both called %s, so only one gets viewers", first, e.Addr, e.Name)
			findings = append(findings, doctor.Warning("edges", what, "start one of them with another -node and an empty -data-dir"))
		}
		addrs[e.Name] = e.Addr
	}

	return findings
}
