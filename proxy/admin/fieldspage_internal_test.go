package admin

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

const (
	fieldsPage = "../../docs/reference/api-fields.md"
	fieldsHead = `# API fields

<!-- written by "go test ./proxy/admin -run OpenAPI -update" -->

This page lists what each route of [the system API](api.md) takes and returns. Names with a capital letter are [objects](#objects).
Most responses have their object in the field data. The peer's OpenAPI file also has the type of each value, and says which fields may be absent.

## Routes

| route | query parameters | body | response |
|---|---|---|---|
`
)

// outline is the part of the OpenAPI document that the page shows.
type outline struct {
	Paths      map[string]map[string]routeOutline `json:"paths"`
	Components struct {
		Schemas map[string]schemaOutline `json:"schemas"`
	} `json:"components"`
}

type routeOutline struct {
	Parameters []struct {
		Name string `json:"name"`
		In   string `json:"in"`
	} `json:"parameters"`
	RequestBody bodyOutline            `json:"requestBody"`
	Responses   map[string]bodyOutline `json:"responses"`
}

type bodyOutline struct {
	Content map[string]struct {
		Schema schemaOutline `json:"schema"`
	} `json:"content"`
}

type schemaOutline struct {
	Ref        string                   `json:"$ref"`
	AllOf      []schemaOutline          `json:"allOf"`
	Items      *schemaOutline           `json:"items"`
	Values     *schemaOutline           `json:"additionalProperties"`
	Properties map[string]schemaOutline `json:"properties"`
}

func TestOpenAPIPageIsCurrent(t *testing.T) {
	document, err := json.Marshal(describeAPI(t))
	if err != nil {
		t.Fatal(err)
	}

	var api outline
	if err := json.Unmarshal(document, &api); err != nil {
		t.Fatal(err)
	}

	if *update {
		if err := os.WriteFile(fieldsPage, []byte(api.page()), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	page, readErr := os.ReadFile(fieldsPage)
	if readErr != nil || string(page) != api.page() {
		t.Errorf("%s is out of date: run go test ./proxy/admin -run OpenAPI -update", fieldsPage)
	}
}

func (o outline) page() string {
	var page strings.Builder
	page.WriteString(fieldsHead)
	for _, pattern := range slices.Sorted(maps.Keys(o.Paths)) {
		for _, method := range slices.Sorted(maps.Keys(o.Paths[pattern])) {
			r := o.Paths[pattern][method]
			fmt.Fprintf(&page, "| `%s %s` | %s | %s | %s |\n", strings.ToUpper(method), pattern, r.query(), r.RequestBody, r.Responses["200"])
		}
	}

	page.WriteString("\n## Objects\n\n| object | fields |\n|---|---|\n")
	for _, name := range slices.Sorted(maps.Keys(o.Components.Schemas)) {
		fmt.Fprintf(&page, "| %s | %s |\n", name, o.Components.Schemas[name])
	}

	return page.String()
}

func (r routeOutline) query() string {
	var names []string
	for _, p := range r.Parameters {
		if p.In == "query" {
			names = append(names, "`"+p.Name+"`")
		}
	}

	return strings.Join(names, ", ")
}

// String describes a JSON body without the usual envelope of a response, and names the media type of any other body.
func (b bodyOutline) String() string {
	content, isJSON := b.Content["application/json"]
	if !isJSON {
		return strings.Join(slices.Sorted(maps.Keys(b.Content)), ", ")
	}

	const envelopeFields = 3 // code, data and warnings
	if data, hasData := content.Schema.Properties["data"]; hasData && len(content.Schema.Properties) == envelopeFields {
		return data.String()
	}

	return cmp.Or(content.Schema.String(), "a JSON object")
}

// String names an object or lists its fields. It is empty for a single value.
func (s schemaOutline) String() string {
	switch {
	case s.Ref != "":
		return path.Base(s.Ref)
	case len(s.AllOf) > 0:
		return s.AllOf[0].String()
	case s.Items != nil:
		return strings.TrimSuffix("list of "+s.Items.String(), " of ")
	case s.Values != nil:
		return strings.TrimSuffix("map of "+s.Values.String(), " of ")
	}

	fields := make([]string, 0, len(s.Properties))
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		fields = append(fields, strings.TrimSuffix(fmt.Sprintf("`%s` (%s)", name, s.Properties[name]), " ()"))
	}

	return strings.Join(fields, ", ")
}
