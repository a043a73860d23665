package kind_test

import (
	"reflect"
	"regexp"
	"slices"
	"testing"

	"srsx/proxy/origin/kind"
)

func TestUnionDropsNoField(t *testing.T) {
	ofOneOrigin := []string{"Playlists", "WHIP", "WHEP", "SettingFor"}

	var fill func(name string, v reflect.Value)
	fill = func(name string, v reflect.Value) {
		switch {
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		case v.Kind() == reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		case v.Kind() == reflect.Struct:
			for field, value := range v.Fields() {
				fill(field.Name, value)
			}
		case !slices.Contains(ofOneOrigin, name):
			t.Errorf("a union would drop %s: make it a flag or a list", name)
		}
	}

	var full kind.Dialect
	fill("", reflect.ValueOf(&full).Elem())

	if got := kind.Union(kind.Dialect{}, full, full, kind.Dialect{}); !reflect.DeepEqual(got, full) {
		t.Errorf("union = %+v; want %+v", got, full)
	}
}

func TestUnionHasTheFilesOfEachProduct(t *testing.T) {
	a := kind.Dialect{FolderFiles: kind.FileNames{regexp.MustCompile(`^a`)}}
	b := kind.Dialect{FolderFiles: kind.FileNames{regexp.MustCompile(`^b`)}}

	files := kind.Union(a, b, a).FolderFiles
	if len(files) != 2 || !files.Has("a.ts") || !files.Has("b.ts") || files.Has("c.ts") {
		t.Errorf("files = %v; want those of a and b, once", files)
	}
}
