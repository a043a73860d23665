package adopt

import (
	"cmp"
	"fmt"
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

// notes lists those that fit, if there are any.
func (r *report) notes(title string, all []note, fits func(note) bool) {
	notes := slices.DeleteFunc(slices.Clone(all), func(n note) bool { return !fits(n) })
	if len(notes) == 0 {
		return
	}

	r.heading(title)
	for _, n := range notes {
		if n.IsUsual {
			r.paragraph("- ", "%s %s", n.What, n.Do)
			continue
		}

		r.paragraph("- ", "%s", n.What)
		r.paragraph("  next: ", "%s", n.Do)
	}
	r.WriteString("\n")
}

// report says what the operator has to do. It starts with what is particular to the file. The paths are those of the
// files that were written, or empty.
func (p *plan) report(peerPath, copyPath string) string {
	var r report
	p.reportNotes(&r)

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
	r.paragraph("", "Restart %s with the changes, in its usual folder, and start the peer. Clients must reconnect once. "+
		"Then try one that must be refused.", p.product)
	r.commands("srsx agent -config "+command.ShellQuote(cmp.Or(peerPath, "srsx.yaml"))+"    # for the service, copy the file to /etc/srsx/srsx.yaml", "srsx doctor")
	r.paragraph("", `For more, see "Add a second origin" and "Go back" in guides/adopt.md of the manual.`)

	return r.String()
}

func (p *plan) reportNotes(r *report) {
	if p.serverVersion == "" {
		r.paragraph("", "Assumed: %s. -server-version names yours.", p.assumed)
	} else {
		r.paragraph("", "Assumed: %s, as -server-version says.", p.assumed)
	}
	r.WriteString("\n")

	particular := func(of level) func(note) bool {
		return func(n note) bool { return n.Level == of && !n.IsUsual }
	}
	r.notes("Not carried over: dangers", p.notes, particular(mayOpen))
	r.notes("Not carried over: what may stop working", p.notes, particular(mayBreak))
	r.notes("Not carried over to a second origin", p.notes, particular(oneOrigin))
	r.notes("Not carried over from most files of "+p.product, p.notes, func(n note) bool { return n.IsUsual })
}

func (p *plan) reportChanges(r *report, copyPath string) {
	switch {
	case !p.hasFile:
		r.paragraph("", "SRS needs a file with these lines; -copy writes it. Start it with -c %s in place of -e.", cmp.Or(copyPath, "FILE"))
		r.lines(p.file.whole())
	case copyPath == "":
		r.paragraph("", "These lines move %s out of the way. Keep a backup, or let -copy FILE write a changed copy.", p.product)
		r.lines(p.file.diff())
	default:
		r.paragraph("", "The copy %s moves %s out of the way. Without -copy, adopt prints the changed lines.", copyPath, p.product)
		r.WriteString("\n")
	}

	if len(p.variables) > 0 {
		r.paragraph("", "Variables win over that file, so change these before the switch:")
		r.commands(p.variables...)
	}
}

// lines ends a paragraph with the text of a file. It keeps the tabs.
func (r *report) lines(text string) {
	r.WriteString("\n")
	for line := range strings.Lines(text) {
		parts := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		for i, part := range parts {
			parts[i] = command.Printable(part)
		}

		r.WriteString(strings.Join(parts, "\t") + "\n")
	}
	r.WriteString("\n")
}
