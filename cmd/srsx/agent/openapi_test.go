package agent_test

import (
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// apiCaller calls the operations of the OpenAPI file that a peer serves, and checks both bodies against it.
type apiCaller struct {
	t          *testing.T
	peer       *agenttest.Peer
	operations map[string]route // by operationId
	called     map[string]bool
}

type route struct {
	*openapi3.Operation

	method, path string
}

func newAPICaller(t *testing.T, p *agenttest.Peer) *apiCaller {
	t.Helper()
	_, text := p.From(agenttest.RemoteIP).Call(t, "GET", "/api/v1/openapi.json", "")
	file, err := openapi3.NewLoader().LoadFromData([]byte(text))
	if err == nil {
		err = file.Validate(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	c := &apiCaller{t: t, peer: p, operations: make(map[string]route), called: make(map[string]bool)}
	for path, item := range file.Paths.Map() {
		for method, operation := range item.Operations() {
			c.operations[operation.OperationID] = route{operation, method, path}
			if content := operation.Responses.Status(http.StatusOK).Value.Content.Get("application/json"); content != nil {
				forbidUnknownFields(content.Schema)
			}
		}
	}
	return c
}

// forbidUnknownFields makes a field that the file lacks an error. The file itself allows them, for later releases.
func forbidUnknownFields(ref *openapi3.SchemaRef) {
	if ref == nil {
		return
	}
	schema := ref.Value
	if len(schema.Properties) > 0 {
		schema.AdditionalProperties.Has = new(false)
	}
	for _, property := range schema.Properties {
		forbidUnknownFields(property)
	}
	for _, part := range schema.AllOf {
		forbidUnknownFields(part)
	}
	forbidUnknownFields(schema.Items)
	forbidUnknownFields(schema.AdditionalProperties.Schema)
}

// call requires success. args are the path's parameters, optionally a query that starts with "?", and the body.
func (c *apiCaller) call(id string, args ...string) string {
	c.t.Helper()
	return c.expect(http.StatusOK, id, args...)
}

func (c *apiCaller) expect(status int, id string, args ...string) string {
	c.t.Helper()
	o, known := c.operations[id]
	if !known {
		c.t.Fatalf("the file has no operation %s", id)
	}
	c.called[id] = true

	var got int
	var kind, body string
	waittest.Poll(waittest.Timeout, func() bool {
		got, kind, body = c.send(o, args)
		isLateHeartbeat := got == http.StatusServiceUnavailable && strings.HasPrefix(id, "register") // it gets only a second

		return !isLateHeartbeat
	})

	described := o.Responses.Default()
	if got == http.StatusOK {
		described = o.Responses.Status(http.StatusOK)
	}
	err := matches(described.Value.Content, kind, body)
	if err != nil || got != status {
		c.t.Errorf("%s = %d %s %.300s; want %d and no difference from the file: %.600v", id, got, kind, body, status, err)
	}
	return body
}

func (c *apiCaller) send(o route, args []string) (status int, kind, body string) {
	c.t.Helper()

	client := c.peer.Local().Client
	response, err := client.Do(c.request(o, args))
	if err != nil {
		c.t.Fatalf("%s: %v", o.OperationID, err)
	}
	defer response.Body.Close()

	kind, _, _ = mime.ParseMediaType(response.Header.Get("Content-Type"))
	if kind == "text/event-stream" {
		return response.StatusCode, kind, ""
	}

	content, _ := io.ReadAll(response.Body)

	return response.StatusCode, kind, string(content)
}

func (c *apiCaller) request(o route, args []string) *http.Request {
	c.t.Helper()
	next := func() (arg string) {
		arg, args = args[0], args[1:]
		return arg
	}
	path := regexp.MustCompile(`\{\w+\}`).ReplaceAllStringFunc(o.path, func(string) string { return next() })
	if len(args) > 0 && strings.HasPrefix(args[0], "?") {
		query, _ := url.ParseQuery(args[0][1:])
		for name := range query {
			if o.Parameters.GetByInAndName("query", name) == nil {
				c.t.Errorf("%s lacks the parameter %s", o.OperationID, name)
			}
		}
		path += next()
	}
	body := strings.Join(args, "")
	request, err := http.NewRequestWithContext(c.t.Context(), o.method, "http://"+c.peer.System+path, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	if o.RequestBody != nil {
		for kind := range o.RequestBody.Value.Content {
			request.Header.Set("Content-Type", kind)
			if err := matches(o.RequestBody.Value.Content, kind, body); err != nil {
				c.t.Errorf("the request of %s differs from the file: %v", o.OperationID, err)
			}
		}
	}
	return request
}

func matches(content openapi3.Content, kind, body string) error {
	described := content.Get(kind)
	if described == nil {
		return errors.New("unknown content type")
	}
	if kind != "application/json" {
		return nil
	}
	var value any
	err := json.Unmarshal([]byte(body), &value)
	if err != nil {
		return err
	}
	return described.Schema.Value.VisitJSON(value, openapi3.EnableFormatValidation())
}

// firstValue returns the first string with a name in JSON.
func firstValue(text, name string) string {
	_, rest, _ := strings.Cut(text, `"`+name+`":"`)
	value, _, _ := strings.Cut(rest, `"`)
	return value
}

func TestResponsesMatchTheOpenAPIFile(t *testing.T) {
	t.Parallel()
	const oldKey, newKey = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=", "ZmVkY2JhOTg3NjU0MzIxMGZlZGNiYTk4NzY1NDMyMTA="
	p := agenttest.Start(t, agenttest.Options{
		Flags: []string{"-cluster", "127.0.0.1:0", "-gossip", "127.0.0.1:0", "-bootstrap-expect", "1", "-encrypt", oldKey, "-role", "both"},
		Config: "access: {play: [{match: paid/*, secrets: [0123456789abcdef]}, {allow: all}]}\n" +
			"channels: [{name: live/show, on_demand: true, inputs: [in/main], outputs: ['rtmp://127.0.0.1:9/live/key']}]",
	})
	p.StartOrigin(t, origintest.Config{Server: "o1", ListStreams: true, Summary: origintest.Summaries(0.1)})
	p.Publish(t, "cam")
	agenttest.RequireFrames(t, p.Play(t, "cam"), "cam")
	p.StartOrigin(t, origintest.Config{Server: "o2"})
	c := newAPICaller(t, p)
	const vhost = "__defaultVhost__"

	c.call("registerOrigin", agenttest.Heartbeat("o3", "1", "127.0.0.1", "9"))
	c.call("registerOriginWithToken", "any", agenttest.Heartbeat("o3", "1", "127.0.0.1", "9"))
	c.expect(http.StatusBadRequest, "registerOrigin", `{"device_id": "refused"}`)
	c.call("reportHook", "?origin=o1", `{"action": "on_play"}`)
	c.call("reportHookWithToken", "any", `{"action": "on_play"}`)
	c.call("removeOrigin", "o3")
	c.call("addEdge", `{"name": "paris"}`)
	c.call("drainEdge", "paris", `{"deadline": "10m"}`)
	c.call("readyEdge", "paris")
	c.call("removeEdge", "paris")
	c.call("postVersions")
	key := firstValue(c.call("createKey", `{"stream": "live/studio", "for": "1d", "note": "n"}`), "id")
	c.call("createKey", `{"stream": "live/film", "play": true}`)
	c.call("signStream", `{"stream": "paid/film"}`)
	c.call("explainAccess", `{"url": "live/cam"}`)
	c.call("previewStream", `{"stream": "live/cam"}`)
	c.call("startRebalance", `{"max_moves": 1}`)
	c.call("cancelRebalance")
	c.call("diffConfig", `{"text": "vhosts: [a.example]"}`)
	c.call("applyConfig", `{"base": 0, "text": "vhosts: [a.example]"}`)
	c.call("getConfigVersion", "1")
	c.call("reload", "{}")
	c.call("switchChannel", vhost, "live", "show", `{"input": "in/main"}`)
	c.call("addChannel", vhost, "cams", "door", `{"inputs": ["in/door"], "on_demand": true}`)
	c.call("removeChannel", vhost, "cams", "door")
	c.call("getChannel", vhost, "live", "show")

	c.call("getKey", key)
	c.call("listKeys", "?prefix=live/&start=0&count=5&consistent")
	c.call("getDebugBundle", "?seconds=0")
	for _, id := range []string{"getOrigin", "checkOrigin", "planDrain", "listCuts"} {
		c.call(id, "o1")
	}
	for _, id := range []string{"getPlacement", "explainPlacement", "explainEdges", "getPlacementHistory"} {
		c.call(id, vhost, "live", "cam")
	}
	c.call("inspectStream", vhost, "live", "cam")
	c.call("explainPlacement", vhost, "live", "unplaced", "?protocol=http")
	c.expect(http.StatusNotFound, "getPlacement", vhost, "live", "unplaced")
	for id, o := range c.operations {
		if o.method == http.MethodGet && !strings.Contains(o.path, "{") && !c.called[id] {
			c.call(id)
		}
	}

	c.call("revokeKey", key)
	c.call("openStream", `{"stream": "live/studio"}`)
	p.Publish(t, "ending")
	c.call("endShow", `{"stream": "live/ending"}`)
	c.call("openUnusedLocks", `{"prefix": "live/"}`)
	c.call("setOriginWeight", "o2", `{"weight": 50}`)
	c.call("movePlacement", vhost, "live", "cam", `{"origin": "o2"}`)
	c.call("drainOrigin", "o1", `{"deadline": "1h"}`)
	c.call("listOrigins")
	c.call("listPlacements", "?origin=o2")
	c.call("readyOrigin", "o1", "{}")
	c.call("kickSession", firstValue(c.call("listSessions", "?stream=live/cam"), "id"))
	c.call("forgetPlacement", vhost, "live", "cam")

	snapshot := c.call("saveSnapshot")
	c.call("mergeSnapshot", snapshot)
	c.call("restoreSnapshot", snapshot)
	old := firstValue(c.call("listClusterKeys"), "fingerprint")
	c.call("installClusterKey", `{"key": "`+newKey+`"}`)
	c.call("useClusterKey", firstValue(strings.Replace(c.call("listClusterKeys"), `"fingerprint":"`+old, "", 1), "fingerprint"), "{}")
	c.call("removeClusterKey", old)

	// These would need more peers. Their success has no data.
	c.expect(http.StatusBadRequest, "joinCluster", `{"addrs": []}`)
	c.expect(http.StatusNotFound, "forceLeave", `{"node": "nobody"}`)
	c.expect(http.StatusNotFound, "removeRaftPeer", "nobody")
	c.expect(http.StatusNotFound, "transferLeader", `{"node": "nobody"}`)
	waittest.Eventually(t, "a leader after the restore", func() bool { return firstValue(c.call("getLeader"), "leader") != "" })
	c.call("leaveCluster", "{}")

	for id := range c.operations {
		if !c.called[id] {
			t.Errorf("this test does not call %s", id)
		}
	}
}
