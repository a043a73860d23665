package agent

import (
	"errors"
	"io/fs"
	"maps"
	"slices"

	"srsx/cluster/redislog"
	"srsx/proxy/admin/doctor"
)

// ownFindings returns what only this peer knows to be wrong. The doctor of every peer shows it.
func (a *agent) ownFindings() []doctor.Finding {
	findings := slices.Concat(a.securityWarnings(), a.serviceFindings(), a.acmeFindings(), a.incidents.findings())
	for _, text := range a.current().Warnings {
		findings = append(findings, doctor.Warning("configuration", text, "correct the setting, then run srsx reload there or restart the peer"))
	}

	for i := range findings {
		findings[i].What = "at " + a.node + ", " + findings[i].What
	}
	return slices.Concat(findings, a.expiryFindings(), a.storeFindings())
}

// serviceFindings names the outside services and files that failed at their last use.
func (a *agent) serviceFindings() (findings []doctor.Finding) {
	warn := func(check, what, do string) { findings = append(findings, doctor.Warning(check, what, do)) }

	for _, failure := range a.hooks.Failures() {
		warn("hooks", failure, `check its URL in srsx config show, and that server's log; it agrees with status 200 and {"code":0}`)
	}
	for _, failure := range a.static.Failures() {
		warn("DNS", failure, "check its address in srsx config show, and the DNS records of that name")
	}

	if g, usesRedis := a.group.(*redisGroup); usesRedis {
		if err := g.Denial(); err != nil {
			warn("Redis", "a command was refused in the last minute: "+err.Error(), redislog.Remedy(err))
		}
	}
	if a.traces != nil {
		if err := a.traces.Failure(); err != nil {
			warn("traces", "spans are not sent: "+err.Error(), "check the collector, OTEL_EXPORTER_OTLP_ENDPOINT and OTEL_EXPORTER_OTLP_HEADERS")
		}
	}
	if a.certs != nil {
		if problem := a.certs.Problem(); problem != "" {
			warn("certificate", "a changed file does not load, so the old one stays in use: "+problem, "correct the files of -cert and -cert-key")
		}
	}
	return findings
}

func (a *agent) acmeFindings() (findings []doctor.Finding) {
	if a.acme == nil {
		return nil
	}

	failures := a.acme.Failures()
	for _, name := range slices.Sorted(maps.Keys(failures)) {
		err := failures[name]
		do := "check -acme-url, and that the CA reaches the name at port 80 or 443; to order at once, remove " +
			a.acme.RetryFile(name) + " and restart the peer"
		if _, isOfFile := errors.AsType[*fs.PathError](err); isOfFile {
			do = "let the peer write to -acme-dir, and restart it; under systemd, add the folder to ReadWritePaths"
		}
		findings = append(findings, doctor.Warning("certificate", "no certificate from ACME for "+name+": "+err.Error(), do))
	}
	return findings
}
