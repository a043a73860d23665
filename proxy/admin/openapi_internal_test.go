package admin

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"flag"
	"maps"
	"net/http"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"srsx/lb/local"
	"srsx/proxy/admin/client"
	"srsx/proxy/session/routing"
)

var update = flag.Bool("update", false, "write openapi.json")

// TestOpenAPIFileIsCurrent also requires that docs/reference/api.md has exactly the routes that are served.
func TestOpenAPIFileIsCurrent(t *testing.T) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	err := encoder.Encode(describeAPI(t))
	switch {
	case err != nil:
		t.Fatal(err)
	case *update:
		if err := os.WriteFile("openapi.json", text.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
	case !bytes.Equal(text.Bytes(), openAPI):
		t.Error("openapi.json is out of date: run go test ./proxy/admin -run OpenAPI -update")
	}
}

func TestOpenAPIDescribesEachParameter(t *testing.T) {
	var file struct {
		Paths map[string]map[string]struct {
			Parameters []struct{ Name string }
		}
	}

	err := json.Unmarshal(openAPI, &file)
	if err != nil {
		t.Fatal(err)
	}

	for path, operations := range file.Paths {
		for _, o := range operations {
			for _, parameter := range o.Parameters {
				if parameterTexts[parameter.Name] == "" {
					t.Errorf("%s: add %s to parameterTexts", path, parameter.Name)
				}
			}
		}
	}
}

// requiredFields lists what a request must have, by the name of its schema.
var requiredFields = map[string][]string{
	"KeyRequest": {"stream"}, "OpenRequest": {"stream"}, "PreviewRequest": {"stream"}, "SignRequest": {"stream"}, "MoveRequest": {"origin"},
	"WeightRequest": {"weight"}, "JoinRequest": {"addrs"}, "ClusterKeyRequest": {"key"}, "Callback": {"action"},
	"EndShowRequest": {"stream"}, "EdgeRequest": {"name"}, "SwitchRequest": {"input"}, "ChannelRequest": {"inputs"},
}

// servedOperations returns what a server mounts.
func servedOperations(t *testing.T) []operation {
	t.Helper()
	balancer := local.New(local.Config{Peer: "p"})
	t.Cleanup(func() { _ = balancer.Close() })

	return NewServer(Config{Balancer: balancer, Sessions: routing.New(balancer, routing.Config{})}).operations()
}

// documented is a route's row in docs/reference/api.md.
type documented struct{ section, access, text string }

func readReference(t *testing.T) map[string]documented {
	t.Helper()
	page, err := os.ReadFile("../../docs/reference/api.md")
	if err != nil {
		t.Fatal(err)
	}
	row := regexp.MustCompile("^\\| `([A-Z]+ /[^`]*)`[^|]*\\| (\\w+) \\| (.*) \\|")
	link := regexp.MustCompile(`\[([^\]]+)\]\([^)]*\)`)
	routes := make(map[string]documented)
	section := ""
	for line := range strings.Lines(string(page)) {
		if strings.HasPrefix(line, "##") {
			section = strings.Trim(line, "# \n")
		}
		if found := row.FindStringSubmatch(line); found != nil {
			routes[found[1]] = documented{section, found[2], link.ReplaceAllString(found[3], "$1")}
		}
	}
	return routes
}

// describeAPI returns the document, in OpenAPI 3.0.3, which most generators read.
func describeAPI(t *testing.T) object {
	t.Helper()
	reference := readReference(t)
	undescribed := maps.Clone(reference)
	s := schemas{t: t, byName: object{}, types: map[string]reflect.Type{}}
	s.comments = comments{isRead: map[string]bool{}, byField: map[string]string{}}
	paths := make(map[string]object)
	for _, o := range servedOperations(t) {
		row, known := reference[o.route]
		if !known {
			t.Errorf("%s is not in docs/reference/api.md", o.route)
		}
		delete(undescribed, o.route)
		method, path, _ := strings.Cut(strings.Replace(o.route, "{verb}", o.verb, 1), " ")
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path][strings.ToLower(method)] = s.operation(o, path, row)
	}
	for route := range undescribed {
		t.Errorf("%s is in docs/reference/api.md, but is not served", route)
	}
	s.byName["Error"] = object{"type": "object", "required": []string{"code", "error"}, "properties": object{
		"code":     object{"type": "integer", "description": "the HTTP status"},
		"error":    object{"type": "string", "description": "what went wrong, for people"},
		"warnings": warningsSchema(),
	}}
	return object{
		"openapi": "3.0.3",
		"info": object{
			"title": "srsx system API", "version": "1", "license": object{"name": "MIT", "url": "https://opensource.org/license/mit"},
			"description": "Each peer serves this API at -system-api. Releases add fields, but never rename or remove one. " +
				"A caller on the peer's own host needs no token.",
		},
		"servers":  []object{{"url": "/"}},
		"security": []object{{"token": []string{}}},
		"paths":    paths,
		"components": object{
			"schemas":         s.byName,
			"securitySchemes": object{"token": object{"type": "http", "scheme": "bearer"}},
			"responses": object{"Failure": object{
				"description": "400: invalid; 401, 403: not allowed; 404: unknown; 409: the state forbids it; 429: limit; 503: no majority",
				"content":     jsonContent(schemaRef("Error")),
			}},
		},
	}
}

func warningsSchema() object {
	return object{"type": "array", "items": object{"type": "string"}, "description": "what the caller should know, such as keys that were ignored"}
}

func jsonContent(schema object) object { return object{"application/json": object{"schema": schema}} }

func schemaRef(name string) object { return object{"$ref": "#/components/schemas/" + name} }

// schemas derives JSON schemas from Go types, by the rules of encoding/json.
type schemas struct {
	t         *testing.T
	byName    object
	types     map[string]reflect.Type
	comments  comments
	at        string // the type or field that is being described, as comments names it
	inRequest bool   // a caller may omit fields that a peer always sends
}

func (s schemas) operation(o operation, path string, row documented) object {
	if details := routeDetails[o.id]; details != "" {
		row.text += " " + details
	}

	described := object{"operationId": o.id, "summary": summaryOf(o.id), "tags": []string{row.section}, "description": row.text}
	switch row.access {
	case "public":
		described["security"] = []object{}
	case "write":
		described["description"] = row.text + "\n\nNeeds the role write."
	}
	if isKeyRoute(&http.Request{Pattern: o.route}) {
		described["description"] = row.text + "\n\nNeeds the role keys or " + row.access + "."
	}

	var parameters []object
	for _, found := range regexp.MustCompile(`\{(\w+)\}`).FindAllStringSubmatch(path, -1) {
		name := found[1]
		parameters = append(parameters, object{"name": name, "in": "path", "required": true, "description": parameterTexts[name], "schema": object{"type": "string"}})
	}
	for declared := range strings.FieldsSeq(o.query) {
		name, kind, _ := strings.Cut(declared, ":")
		parameter := object{"name": name, "in": "query", "description": parameterTexts[name], "schema": object{"type": cmp.Or(kind, "string")}}
		if kind == "boolean" && name != "foreign" {
			parameter["description"] = parameterTexts[name] + " Send true, or omit it for false."
		}
		parameters = append(parameters, parameter)
	}
	if parameters != nil {
		described["parameters"] = parameters
	}
	if o.body != nil {
		described["requestBody"] = object{"required": true, "content": s.request(o.body)}
	}
	described["responses"] = object{
		"200":     object{"description": "success", "content": s.response(o)},
		"4XX":     object{"$ref": "#/components/responses/Failure"},
		"default": object{"$ref": "#/components/responses/Failure"},
	}
	return described
}

// summaryOf spells an operation's id out: listKeys becomes "List keys".
func summaryOf(id string) string {
	words := regexp.MustCompile(`[A-Z][a-z]+`).ReplaceAllStringFunc(id, func(word string) string { return " " + strings.ToLower(word) })
	words = regexp.MustCompile(`[A-Z]+`).ReplaceAllString(words, " $0")
	words = strings.Replace(words, "open API", "OpenAPI", 1)

	return strings.ToUpper(words[:1]) + words[1:]
}

func (m media) content() object {
	schema := object{"type": "string", "format": "binary"}
	switch {
	case m == "application/json":
		schema = object{"type": "object"}
	case strings.HasPrefix(string(m), "text/"):
		schema = object{"type": "string"}
	}
	return object{string(m): object{"schema": schema}}
}

func (s schemas) request(body any) object {
	if m, isMedia := body.(media); isMedia {
		return m.content()
	}
	forRequest := s
	forRequest.inRequest = true
	return jsonContent(forRequest.of(reflect.TypeOf(body)))
}

func (s schemas) response(o operation) object {
	if o.data == media("text/event-stream") { // OpenAPI 3.0 has no field for the items of a stream
		events := object{"schema": object{"type": "string"}, "x-itemSchema": s.of(reflect.TypeFor[eventView]())}
		return object{"text/event-stream": events}
	}

	if m, isMedia := o.data.(media); isMedia {
		return m.content()
	}
	properties := object{"code": object{"type": "integer", "description": "always 0"}, "warnings": warningsSchema()}
	required := []string{"code"}
	if o.top != nil {
		required = append(required, s.addFields(properties, reflect.TypeOf(o.top))...)
	}
	if o.data != nil {
		properties["data"] = withDescription(s.of(reflect.TypeOf(o.data)), "the result")
		required = append(required, "data")
	}
	schema := object{"type": "object", "properties": properties, "required": required}
	if o.top == nil && o.data == nil {
		s.byName["Done"] = schema
		schema = schemaRef("Done")
	}
	return jsonContent(schema)
}

func (s schemas) of(t reflect.Type) object {
	switch {
	case t == reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case t == reflect.TypeFor[json.RawMessage](), t.Kind() == reflect.Interface:
		return object{}
	case t.Kind() == reflect.Pointer:
		return s.of(t.Elem())
	case t.Kind() == reflect.String, t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return object{"type": "string"}
	case t.Kind() == reflect.Bool:
		return object{"type": "boolean"}
	case t.Kind() == reflect.Float64:
		return object{"type": "number", "format": "double"}
	case t.Kind() == reflect.Slice:
		return object{"type": "array", "items": s.of(t.Elem())}
	case t.Kind() == reflect.Map:
		return object{"type": "object", "additionalProperties": s.of(t.Elem())}
	case t.Kind() == reflect.Struct:
		return s.ofStruct(t)
	case t.ConvertibleTo(reflect.TypeFor[int64]()):
		return object{"type": "integer", "format": "int64"}
	default:
		s.t.Errorf("no schema for %s", t)
		return nil
	}
}

// ofStruct names the schema after the type: originView becomes Origin. These names are types in generated clients.
func (s schemas) ofStruct(t reflect.Type) object {
	properties := object{}
	required := s.addFields(properties, t)
	if len(properties) == 0 {
		return object{"type": "object"}
	}
	name := strings.TrimSuffix(t.Name(), "View")
	if t.PkgPath() == reflect.TypeFor[client.HealthList]().PkgPath() { // its names are plain only within their package
		name = "Health" + name
	}
	if name != "" {
		name = strings.ToUpper(name[:1]) + name[1:]
	}
	if name == "Client" { // generators need that name for their own type
		name = "AffectedClient"
	}
	if s.inRequest {
		required = requiredFields[name]
	}
	schema := object{"type": "object", "properties": properties}
	if len(required) > 0 {
		schema["required"] = required
	}
	if name == "" {
		return schema
	}
	if other, taken := s.types[name]; taken && other != t {
		s.t.Errorf("%s and %s would share the name of a schema", other, t)
	}
	s.types[name] = t
	s.byName[name] = schema
	return schemaRef(name)
}

// addFields adds the properties of a struct, and returns the names of those that are never omitted.
func (s schemas) addFields(properties object, t reflect.Type) (required []string) {
	owner := s.at // of a struct without a name
	if t.Name() != "" {
		s.comments.read(s.t, t.PkgPath())
		owner = t.PkgPath() + "." + t.Name()
	}

	for field := range t.Fields() {
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		if field.Anonymous && name == "" {
			required = append(required, s.addFields(properties, field.Type)...)
			continue
		}
		if !field.IsExported() || name == "-" {
			continue
		}
		if name == "" {
			name = field.Name
		}

		ofField := s
		ofField.at = owner + "." + field.Name
		schema := withDescription(ofField.of(field.Type), ofField.description(t))
		properties[name] = schema
		if strings.Contains(options, "omit") || s.inRequest {
			continue
		}
		required = append(required, name)
		switch field.Type.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Map:
			properties[name] = nullable(schema)
		default:
		}
	}
	return required
}

func withDescription(schema object, text string) object {
	if schema["$ref"] != nil { // a reference can have no other keys
		schema = object{"allOf": []object{schema}}
	}
	schema["description"] = text

	return schema
}

func nullable(schema object) object {
	if schema["allOf"] != nil {
		schema["type"] = "object"
	}
	schema["nullable"] = true

	return schema
}
