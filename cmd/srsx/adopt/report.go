package adopt

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"srsx/cmd/srsx/command"
)

// report is text for a terminal.
type report struct{ strings.Builder }

func (r *report) heading(title string) { r.WriteString("== " + title + "\n\n") }

// paragraph wraps a text, and indents its further lines as far as the label.
func (r *report) paragraph(label, format string, args ...any) {
	const width = 100 // columns

	text := command.Printable(fmt.Sprintf(format, args...))
	r.WriteString(command.Wrap(width, label, text))
}

// commands ends a paragraph with lines to type.
func (r *report) commands(lines ...string) {
	for _, line := range lines {
		r.WriteString("\n    " + command.Printable(line))
	}

	r.WriteString("\n\n")
}

// notes lists those of one level, if there are any.
func (r *report) notes(title string, of level, all []note) {
	notes := slices.DeleteFunc(slices.Clone(all), func(n note) bool { return n.Level != of })
	if len(notes) > 0 {
		r.heading(title)
	}

	for _, n := range notes {
		r.paragraph("- ", "%s", n.What)
		r.paragraph("  next: ", "%s", n.Do)
		r.WriteString("\n")
	}
}

// report says what the operator has to do. The paths are those of the files that were written, or empty.
func (p *plan) report(peerPath, copyPath string) string {
	var r report
	peerFile := command.ShellQuote(cmp.Or(peerPath, "srsx.yaml"))

	if p.serverVersion == "" {
		r.paragraph("", "Assumed: %s. -server-version names yours.", p.assumed)
	} else {
		r.paragraph("", "Assumed: %s, as -server-version says.", p.assumed)
	}
	r.WriteString("\n")

	r.notes("Not carried over: dangers", mayOpen, p.notes)
	r.notes("Not carried over: what may stop working", mayBreak, p.notes)
	r.notes("Not carried over to a second origin", oneOrigin, p.notes)

	r.heading("Change the server's file")
	p.reportChanges(&r, copyPath)

	if !p.originIP.IsLoopback() {
		r.heading("Add this origin")
		r.paragraph("", "Start %s at %s with the changes. Append the last line of the peer's configuration to the file of a running peer, "+
			"and run srsx reload. For a first origin, start the peer with the whole configuration. Check it with srsx origin list.", p.product, p.originIP)

		return r.String()
	}

	r.heading("Switch and check")
	if peerPath == "" {
		r.paragraph("", "Save the peer's configuration as srsx.yaml; -o srsx.yaml does that.")
	}
	r.paragraph("", "Restart %s with the changes, in its usual folder. Then start the peer. Clients must reconnect once.", p.product)
	r.commands("srsx agent -config " + peerFile + "    # for the service, copy the file to /etc/srsx/srsx.yaml")
	r.paragraph("", "The origin must be up, and your streams must be listed. Also try a client that must be refused.")
	r.commands("srsx origin list", "srsx placement list", "srsx doctor")

	r.heading("Add a second origin")
	p.reportSecondOrigin(&r, peerFile)

	r.heading("Go back")
	r.paragraph("", "Stop the peer. Then restart %s with its unchanged file.", p.product)

	return r.String()
}

func (p *plan) reportChanges(r *report, copyPath string) {
	lines := p.file.diff()

	switch {
	case !p.hasFile:
		lines = p.file.whole()
		r.paragraph("", "SRS needs a file with these lines; -copy writes it. Start it with -c %s in place of -e.", cmp.Or(copyPath, "FILE"))
	case copyPath == "":
		r.paragraph("", "These lines move %s out of the way. Keep a backup, or let -copy FILE write a changed copy.", p.product)
	default:
		r.paragraph("", "These lines move %s out of the way. The copy %s has them already.", p.product, copyPath)
	}

	r.WriteString("\n")
	for line := range strings.Lines(lines) {
		parts := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		for i, part := range parts {
			parts[i] = command.Printable(part)
		}

		r.WriteString(strings.Join(parts, "\t") + "\n")
	}
	r.WriteString("\n")

	if len(p.variables) > 0 {
		r.paragraph("", "Variables win over that file, so change them too:")
		r.commands(p.variables...)
	}
}

func (p *plan) reportSecondOrigin(r *report, peerFile string) {
	second := "origin-2" + filepath.Ext(p.path)
	again := "srsx adopt " + command.ShellQuote(p.path)
	if !p.hasFile {
		second = "origin-2.conf"
		again = "srsx adopt"
	}
	if p.serverVersion != "" {
		again += " -server-version " + p.serverVersion
	}
	if p.keepHooks {
		again += " -keep-hooks"
	}
	if p.keepRTSP {
		again += " -keep-rtsp"
	}
	if p.keepMoQ {
		again += " -keep-moq"
	}
	if len(p.harmless) > 0 {
		again += " -harmless " + command.ShellQuote(strings.Join(p.harmless, ","))
	}

	r.paragraph("", "Run adopt on the unchanged file again, with the same variables. ORIGIN is the private address of the new host, and PEER is that of the peer.")
	r.commands(again+" -origin-ip ORIGIN -peers PEER -copy "+command.ShellQuote(second)+" -firewall origin-2.nft | tail -n 1 >>"+peerFile, "srsx reload")
	r.paragraph("", "On that host, run nft -f origin-2.nft, so that only the peer reaches the origin. Then start %s with %s.", p.product, second)
	r.WriteString("\n")
}
