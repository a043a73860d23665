package identify_test

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/gate/identify"
)

func rtmp(tcURL, app, name string) identify.Address {
	return identify.RTMP{TcURL: tcURL, App: app, Name: name}
}

func whip(query string) identify.Address       { return identify.WHIP{Host: "h:1985", Query: query} }
func srt(host, path string) identify.Address   { return identify.Parts{Host: host, Path: path} }
func get(host, target string) identify.Address { return identify.HTTP{Host: host, URL: rawURL(target)} }

func rawURL(target string) *url.URL {
	path, query, _ := strings.Cut(target, "?")
	return &url.URL{Path: identify.Unescape(path), RawPath: path, RawQuery: query}
}

// show writes streams as vhost|app|name, without the default vhost.
func show(streams ...lb.Stream) string {
	var all []string
	for _, s := range streams {
		all = append(all, strings.TrimPrefix(s.VHost, lb.DefaultVHost)+"|"+s.App+"|"+s.Name)
	}
	return strings.Join(all, " ")
}

// published lists streams as show writes them. One with a final ? awaits its publisher.
type published string

func (p published) Lookup(s lb.Stream) (lb.Placement, lb.Origin, bool) {
	all := strings.Fields(string(p))
	live := slices.Contains(all, show(s))
	return lb.Placement{Publishing: live}, lb.Origin{}, live || slices.Contains(all, show(s)+"?")
}

func TestTableOfNames(t *testing.T) {
	const own = "own.example.com"
	for name, tc := range map[string]struct {
		at              identify.Address
		live            published
		publish         bool
		want            string
		query, upstream string // checked if set
	}{
		"RTMP plain":                   {at: rtmp("rtmp://h/live", "live", "s"), want: "|live|s"},
		"RTMP port":                    {at: rtmp("rtmp://own.example.com:11935/live", "live", "s"), want: "own.example.com|live|s"},
		"RTMP unlisted vhost":          {at: rtmp("rtmp://own.example.com/live?vhost=x", "live", "s"), want: "|live|s", query: "vhost=x"},
		"RTMP vhost in tcUrl":          {at: rtmp("rtmp://1.2.3.4/live?vhost=own.example.com", "", "s"), want: "own.example.com|live|s", query: "vhost=own.example.com"},
		"RTMP vhost in name":           {at: rtmp("rtmp://1.2.3.4/live", "", "s?vhost=own.example.com"), want: "own.example.com|live|s", query: "vhost=own.example.com"},
		"RTMP domain in name":          {at: rtmp("rtmp://1.2.3.4/live", "", "s?k=v&domain=own.example.com"), want: "own.example.com|live|s", query: "k=v&domain=own.example.com"},
		"RTMP dotted vhost in app":     {at: rtmp("rtmp://h/live...vhost...own.example.com", "", "s"), want: "own.example.com|live|s", query: "vhost=own.example.com"},
		"RTMP parameters in both":      {at: rtmp("rtmp://h/live?a=1", "live?a=1", "s?b=2"), want: "|live|s", query: "b=2&a=1"},
		"RTMP name behind parameters":  {at: rtmp("rtmp://h/live?k=v/s", "", ""), want: "|live|s", query: "k=v"},
		"RTMP slash after app":         {at: rtmp("rtmp://h/live/?k=v", "", "/s"), want: "|live|s", query: "k=v"},
		"RTMP definst":                 {at: rtmp("rtmp://h/live/_definst_", "", "s"), want: "|live|s"},
		"RTMP deep app":                {at: rtmp("rtmp://h/a/b/c", "", "s"), want: "|a/b/c|s"},
		"RTMP deep name":               {at: rtmp("rtmp://h/a/b", "", "c/s"), want: "|a/b/c|s"},
		"RTMP slash in a value":        {at: rtmp("rtmp://h/live", "", "s?cb=http://x/y"), want: "|live|s", query: "cb=http://x/y"},
		"RTMP IPv6":                    {at: rtmp("rtmp://[::1]:1935/live", "", "s"), want: "|live|s"},
		"RTMP IPv6 without port":       {at: rtmp("rtmp://[::1]/live", "", "s"), want: "|live|s"},
		"RTMP user":                    {at: rtmp("rtmp://u:p@own.example.com/live", "", "s"), want: "own.example.com|live|s"},
		"RTMP no app":                  {at: rtmp("rtmp://h", "", "s"), want: "|live|s"},
		"RTMP percent sign":            {at: rtmp("rtmp://h/live", "", "100%"), want: "|live|100%"},
		"RTMP flash prefix stays":      {at: rtmp("rtmp://h/live", "", "mp4:s"), want: "|live|mp4:s"},
		"RTMP spaces go as in SRS":     {at: rtmp("rtmp://h/live", "", " my stream"), want: "|live|mystream"},
		"RTMP fragment is a parameter": {at: rtmp("rtmp://h/live", "", "s#k=v"), want: "|live|s", query: "k=v"},
		"RTMP case and dot of host":    {at: rtmp("rtmp://OWN.example.com./live", "live", "s"), want: own + "|live|s"},
		"RTMP configured spelling":     {at: rtmp("rtmp://other.example.com/live", "live", "s"), want: "Other.Example.com|live|s"},
		"RTMP vhost before domain":     {at: rtmp("rtmp://h/live?vhost="+own, "", "s?domain=x"), want: own + "|live|s"},
		"RTMP dotted vhost and query":  {at: rtmp("rtmp://h/live...vhost..."+own+"?k=v", "", "s"), want: own + "|live|s"},
		"RTMP app only from property":  {at: rtmp("rtmp://h:1935", "shop?k=v", "s"), want: "|shop|s", query: "k=v"},
		"RTMP no tcUrl":                {at: rtmp("", "shop", "s"), want: "|shop|s"},
		"RTMP empty key":               {at: rtmp("rtmp://h/live/s", "live/s", ""), want: "|live|s"},
		"RTMP empty key, slash":        {at: rtmp("rtmp://h/live/s/", "live/s/", ""), want: "|live|s"},
		"RTMP empty key, query":        {at: rtmp("rtmp://h/live/s?k=v", "live/s?k=v", ""), want: "|live|s", query: "k=v"},
		"RTMP empty key, both":         {at: rtmp("rtmp://h/live/s?k=v/", "", ""), want: "|live|s", query: "k=v"},
		"RTMP key is a query":          {at: rtmp("rtmp://h/live/s", "", "?k=v"), want: "|live|s", query: "k=v"},
		"RTMP escapes":                 {at: rtmp("rtmp://h/live", "live", "caf%C3%A9"), want: "|live|caf%C3%A9"},
		"RTMP placed decoded":          {at: rtmp("rtmp://h/live", "", "caf%C3%A9"), live: "|live|café", want: "|live|café"},
		"RTMP escaped letter":          {at: rtmp("rtmp://h/live", "", "%63am"), want: "|live|%63am"},
		"RTMP extension":               {at: rtmp("rtmp://h/live", "", "s.flv"), want: "|live|s", upstream: "h|live|s.flv"},
		"RTMP placed with extension":   {at: rtmp("rtmp://h/live", "", "s.flv"), live: "|live|s.flv", want: "|live|s.flv"},
		"RTMP awaited with extension":  {at: rtmp("rtmp://h/live", "", "s.flv"), live: "|live|s.flv?", publish: true, want: "|live|s.flv"},
		"RTMP dot, stem is awaited":    {at: rtmp("rtmp://h/live", "", "s.x"), live: "|live|s?", want: "|live|s.x"},
		"RTMP dot":                     {at: rtmp("rtmp://h/live", "", "s.x"), want: "|live|s.x"},
		"RTMP dot, stem is live":       {at: rtmp("rtmp://h/live", "", "s.x"), live: "|live|s", want: "|live|s"},
		"RTMP dot, both are live":      {at: rtmp("rtmp://h/live", "", "s.x"), live: "|live|s |live|s.x", want: "|live|s.x"},
		"RTMP dot, publisher":          {at: rtmp("rtmp://h/live", "", "s.x"), live: "|live|s", publish: true, want: "|live|s.x"},
		"RTMP name in a value":         {at: rtmp("rtmp://h/live", "", "room?x=/s"), live: "|live/room|s", want: "|live/room|s"},
		"RTMP name in tcUrl wins":      {at: rtmp("rtmp://h/live?x=/other", "", "s"), want: "|live|s"},
		"RTMP vhost of the origin":     {at: rtmp("rtmp://192.0.2.1/live?vhost=x", "", "s"), want: "|live|s", upstream: "x|live|s"},
		"RTMP address is no vhost":     {at: rtmp("rtmp://192.0.2.1/live", "", "s"), want: "|live|s", upstream: "|live|s"},

		"WHIP defaults":                   {at: whip(""), want: "|live|livestream"},
		"WHIP extension":                  {at: whip("app=live&stream=dam.flv"), want: "|live|dam"},
		"WHIP marks":                      {at: whip("app=live/room&stream=a+b:c@d'%C3%A9"), want: "|live/room|a+b:c@d'%C3%A9"},
		"WHIP last counts":                {at: whip("stream=a&stream=b&vhost=" + own), want: own + "|live|b"},
		"JSON API":                        {at: identify.StreamURL("webrtc://h:1985/live/100%?k=v"), want: "|live|100%", query: "k=v"},
		"JSON API extension":              {at: identify.StreamURL("webrtc://" + own + "/a/s.flv"), want: own + "|a|s"},
		"JSON API name behind parameters": {at: identify.StreamURL("webrtc://h/a?k=v/s"), want: "|a|s", query: "k=v"},

		"SRT name alone":    {at: srt("", "s"), want: "|live|s", upstream: "|live|s"},
		"SRT leading slash": {at: srt(own, "/a/s"), want: own + "|a|s"},
		"SRT escapes":       {at: srt("x", "a/caf%C3%A9"), want: "|a|caf%C3%A9", upstream: "x|a|caf%C3%A9"},

		"HTTP":                      {at: get("localhost:18080", "/live/s.flv?k=v"), want: "|live|s", query: "k=v", upstream: "|live|s"},
		"HTTP listed host":          {at: get(own+":18080", "/live/s.m3u8"), want: own + "|live|s"},
		"HTTP vhost":                {at: get("[::1]:80", "/live/s.ts?vhost="+own), want: own + "|live|s"},
		"HTTP vhost of the origin":  {at: get("x.example:80", "/live/s.ts"), want: "|live|s", upstream: "x.example|live|s"},
		"HTTP dots":                 {at: get("h", "/live/cam.1.FLV"), want: "|live|cam.1"},
		"HTTP other extension":      {at: get("h", "/live/cam.1"), want: "|live|cam.1"},
		"HTTP deep":                 {at: get("h", "/a/b/c/s.aac"), want: "|a/b/c|s"},
		"HTTP escaped slash":        {at: get("h", "/a%2Fb/s.flv"), want: "|a%2Fb|s"},
		"HTTP escapes":              {at: get("h", "/live/caf%C3%A9.flv"), want: "|live|caf%C3%A9"},
		"HTTP literal is live":      {at: get("h", "/live/caf%C3%A9.flv"), live: "|live|caf%C3%A9", want: "|live|caf%C3%A9"},
		"HTTP decoded is live":      {at: get("h", "/live/caf%C3%A9.flv"), live: "|live|café", want: "|live|café", upstream: "h|live|café"},
		"HTTP GBK":                  {at: get("h", "/live/%D6%D0.flv"), live: "|live|\xd6\xd0", want: "|live|\xd6\xd0"},
		"HTTP percent sign":         {at: get("h", "/live/100%.flv"), want: "|live|100%"},
		"HTTP vhost folder":         {at: get("h", "/"+own+"/live/s.m3u8"), want: own + "|live|s"},
		"HTTP vhost folder, FLV":    {at: get("h", "/"+own+"/live/s.flv"), want: own + "|live|s", upstream: own + "|live|s"},
		"HTTP default vhost folder": {at: get("h", "/__defaultVhost__/live/s.m3u8"), want: "|live|s"},
		"HTTP other folder":         {at: get("h", "/x/live/s.ts"), live: "|live|s", want: "|live|s", upstream: "h|x/live|s"},
		"HTTP nested app is live":   {at: get("h", "/x/live/s.ts"), live: "|live|s |x/live|s", want: "|x/live|s"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := vhosts(t, own, "Other.Example.com").With(tc.live).Identify(tc.at)
			if err != nil {
				t.Fatal(err)
			}
			r := got.Request()
			r.Publish = tc.publish
			r = identify.Resolve(r, tc.live)
			if show(r.Stream) != tc.want {
				t.Errorf("stream %q; want %q", show(r.Stream), tc.want)
			}
			if (tc.query != "" && got.Query != tc.query) || (tc.upstream != "" && show(got.Upstream) != tc.upstream) {
				t.Errorf("query %q, upstream %q; want %q, %q", got.Query, show(got.Upstream), tc.query, tc.upstream)
			}
		})
	}
}

func TestCompleteListOfVHostsSharesPulls(t *testing.T) {
	got, err := vhosts(t, lb.DefaultVHost).Identify(get("cdn.example.com", "/live/s.flv"))
	if err != nil || got.Upstream != got.Stream {
		t.Errorf("upstream %v, %v; want %v", got.Upstream, err, got.Stream)
	}
}
