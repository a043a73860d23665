package identify

import (
	"slices"
	"strings"

	"srsx/lb"
)

// Origins agree on the parts of a plain request, but not on which names are one stream. Some decode
// escapes, and some end a name at a dot. This file lists the streams that follow from that.
// It may list too many, and must not list too few.

const (
	maxForms     = 24  // of one request; each may cost a call of a hook
	maxNginxName = 255 // bytes; nginx-rtmp ignores the rest
)

// addForms adds app/name, and that name up to each of its dots, as written and decoded. name is
// what an origin takes for the name, so it may have slashes.
func (t *Target) addForms(app, name string) { t.addFormsIn(t.Written.VHost, app, name) }

func (t *Target) addFormsIn(vhost, app, name string) {
	written := lb.Stream{VHost: vhost, App: app, Name: name}
	if written == t.Written && isSimple(written) {
		return
	}
	t.addCuts(written)
	if decoded := Decoded(written); decoded != written {
		t.addCuts(decoded)
	}
}

func (t *Target) addCuts(s lb.Stream) {
	if len(s.Name) > maxNginxName { // an edge may pull any stream by RTMP
		t.addCuts(lb.Stream{VHost: s.VHost, App: s.App, Name: s.Name[:maxNginxName]})
	}
	for hasDot := true; hasDot && t.Unclear == nil; {
		if form, ok := streamAt(s.VHost, s.App+"/"+s.Name); ok {
			t.add(form)
		}
		s.Name, _, hasDot = strings.CutLast(s.Name, ".")
	}
}

// isSimple reports the usual case: no origin decodes or shortens the name.
func isSimple(s lb.Stream) bool {
	return !strings.Contains(s.App, "%") && !strings.ContainsAny(s.Name, ".%") && len(s.Name) <= maxNginxName
}

// addFolder adds the stream whose whole path is a part of the target's, such as its app. Origins also
// have paths of one part, which are in the default app here. Any app could be one, so such a stream
// counts only while it is published.
func (v VHosts) addFolder(t *Target, folder string) {
	app, name := splitAfterFirst(folder)
	onePart := lb.Stream{VHost: t.Written.VHost, App: app, Name: Unescape(name)}
	replacesStream := func() bool { return v.isPublished(onePart) && !v.isPublished(t.Stream) }
	if strings.Contains(folder, "/") || replacesStream() {
		t.addForms(app, name)
	}
}

// streamAt returns the stream at a path, if the path has an app and a name.
func streamAt(vhost, path string) (s lb.Stream, ok bool) {
	app, name, err := splitStream(path)
	return lb.Stream{VHost: vhost, App: app, Name: name}, err == nil && app != ""
}

// add adds one form.
func (t *Target) add(form lb.Stream) {
	switch {
	case form == t.Written, slices.Contains(t.Aliases, form), slices.Contains(t.Forms, form):
	case len(t.Forms) == maxForms:
		t.doubt(errReadings)
	default:
		t.Forms = append(t.Forms, form)
	}
}

// addAlias adds a stream that is not derived from the target's name, and its forms.
func (t *Target) addAlias(alias lb.Stream) {
	if alias != t.Written && !slices.Contains(t.Aliases, alias) {
		t.Aliases = append(t.Aliases, alias)
		t.addFormsIn(alias.VHost, alias.App, alias.Name)
	}
}

// merge adds another reading of the same request as forms.
func (t *Target) merge(other Target) {
	t.doubt(other.Unclear)
	t.add(other.Written)
	for _, form := range slices.Concat(other.Aliases, other.Forms) {
		t.add(form)
	}
}
