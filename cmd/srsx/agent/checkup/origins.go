package checkup

import (
	"slices"
	"strings"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/origin/mediamtx"
)

// originFindings says what origins can no longer do behind a peer. A peer cannot read their settings, so it cannot
// tell whether that matters. The level is therefore unknown, which srsx status does not show.
func (c *Checker) originFindings() (findings []doctor.Finding) {
	settings := c.Configs.Current()
	origins := c.Backend.Balancer.Origins()

	note := func(what, do string) {
		findings = append(findings, doctor.Finding{Check: "behind a peer", Level: doctor.Unknown, What: what, Do: do})
	}

	hasOwnOrigins := settings.Role != "edge" && slices.ContainsFunc(origins, func(o lb.OriginStatus) bool { return o.ID != "dev" })
	if lost, remedies := lostAbilities(settings); hasOwnOrigins && len(lost) > 0 {
		note(strings.Join(lost, "; "), "srsx adopt FILE reads an origin's file, and writes these settings: "+strings.Join(remedies, "; "))
	}

	withRTSP := 0
	for _, o := range origins {
		if _, isMediaMTX := c.Kinds.Of(o.Origin).Kind.(mediamtx.Kind); isMediaMTX {
			withRTSP++
		}
	}
	if withRTSP > 0 && len(origins) > 1 && settings.Role != "edge" {
		note("srsx has no RTSP port, so an RTSP client of MediaMTX reaches only the streams of that one origin",
			"move such clients to RTMP, SRT or WebRTC; turn on MediaMTX's API, so that the peers find what RTSP encoders publish")
	}

	return append(findings, awaitedOrigins(settings, origins)...)
}

// lostAbilities returns what the settings of the peer do not make up for.
func lostAbilities(settings *config.Config) (lost, remedies []string) {
	if !settings.JudgesAddresses() {
		lost = append(lost, "address rules and hooks at an origin see the peer's address in place of the client's, so they no longer protect")
		remedies = append(remedies, "the sections access and hooks, or access: {} if you need no rules")
	}

	if len(settings.HTTP) > 0 && !settings.OriginPages && settings.Static == "" {
		lost = append(lost, "an origin's own pages and files are not served")
		remedies = append(remedies, "origin-pages")
	}

	return lost, remedies
}

// awaitedOrigins names the entries that have an address, but have not become an origin.
func awaitedOrigins(settings *config.Config, origins []lb.OriginStatus) (findings []doctor.Finding) {
	for _, entry := range settings.Origins {
		isRegistered := slices.ContainsFunc(origins, func(o lb.OriginStatus) bool { return string(o.ID) == entry.ID || o.DeviceID == entry.ID })
		if isRegistered || !entry.LacksPorts() {
			continue
		}

		finding := doctor.Finding{Check: "entry " + entry.ID, Level: doctor.Unknown, What: config.NoPorts, Do: config.AddPorts}
		if len(origins) == 0 {
			finding.Level = doctor.Warn
		}

		findings = append(findings, finding)
	}

	return findings
}
