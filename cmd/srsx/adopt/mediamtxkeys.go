package adopt

import (
	_ "embed"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

//go:embed mediamtx.keys
var mediaMTXKeys string

// mtxVariable captures the prefix of a variable, its path if it has one, and its key. Items of a list follow.
var mtxVariable = regexp.MustCompile(`^(MTX|RTSP)_(PATHDEFAULTS_|PATHS_[^_]+_)?([^_]+)`)

// judgeKeys finds the version, and applies the table to all keys and variables.
func (f *mtxFile) judgeKeys() error {
	f.addKeys("", f.document, "")
	f.addKeys("path.", f.values["pathdefaults"], "pathDefaults")
	for _, name := range slices.Sorted(maps.Keys(f.paths())) {
		f.addKeys("path.", f.paths()[name], "paths")
	}

	for _, variable := range f.environ {
		name, value, _ := strings.Cut(variable, "=")
		found := mtxVariable.FindStringSubmatch(name)
		if found == nil {
			continue
		}

		key := found[3]
		if found[2] != "" {
			key = "path." + key
		}
		if _, isKnown := f.table.find(key); isKnown || found[1] == "MTX" { // other programs use RTSP_ too
			f.all = append(f.all, given{key: key, name: name, value: value})
		}
	}

	// A short file tells little, but a key that has long been replaced shows that the server may be old.
	first := "1.8"
	if f.serverVersion != "" || f.hasKey("protocols", "authMethods", "readBufferCount", "externalAuthenticationURL", "webrtcICEUDPMuxAddress") {
		first = "1.0"
	}

	if first == "1.0" && f.serverVersion == "" && f.hasKey("authInternalUsers") { // also as a variable, which the copy takes over
		first = "1.6"
	}

	err := f.chooseVersions(f.all, first, "1.23")
	if err != nil {
		return err
	}

	return f.judge(f.all)
}

// addKeys lists a mapping. within is its top-level key, if it has one.
func (f *mtxFile) addKeys(prefix string, value any, within string) {
	mapping, _ := value.(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(mapping)) {
		g := given{key: prefix + name, name: name, place: f.place(name)}
		if within != "" {
			g.place = f.place(within)
		}
		if mapping[name] != nil {
			g.value = fmt.Sprint(mapping[name])
		}

		f.all = append(f.all, g)
	}
}

// hasKey reports whether the file or a variable has one of some keys, with any value.
func (f *mtxFile) hasKey(keys ...string) bool {
	return slices.ContainsFunc(f.all, func(g given) bool {
		return slices.ContainsFunc(keys, func(key string) bool { return strings.EqualFold(key, g.key) })
	})
}

func (f *mtxFile) paths() map[string]any {
	paths, _ := f.values["paths"].(map[string]any)

	return paths
}
