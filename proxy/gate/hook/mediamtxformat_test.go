package hook_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/hook"
)

const annasLogin = "Basic YW5uYTphOmI=" // anna and a:b

func openMediaMTX(t *testing.T, url string) *hook.Hooks {
	t.Helper()

	return open(t, hook.Config{OnPlay: []string{url}, OnPublish: []string{url}, Format: hook.MediaMTX, Cache: time.Hour})
}

func TestFormatOfMediaMTXFindsEachLogin(t *testing.T) {
	for _, c := range []struct {
		protocol             lb.Protocol
		query, authorization string
		want                 string // protocol, user, password, token and query
	}{
		{lb.RTMP, "user=anna&pass=a%20b", "", "rtmp|anna|a b|a b|user=anna&pass=a%20b"},
		{lb.RTMP, "jwt=t", "", "rtmp|||t|jwt=t"},
		{lb.RTMP, "token=t&token=u", "", "rtmp||||token=t&token=u"},
		{lb.RTSP, "token=t", "", "rtsp|||t|token=t"},
		{lb.RTSP, "token=t", annasLogin, "rtsp|anna|a:b|a:b|token=t"},
		{lb.SRT, "a=1&u=anna&s=a%20b", "", "srt|anna|a%20b|a%20b|a=1"},
		{lb.HTTP, "token=t&user=anna", "", "hls||||token=t&user=anna"},
		{lb.HTTP, "", annasLogin, "hls|anna|a:b|a:b|"},
		{lb.RTC, "", "Bearer t", "webrtc|||t|"},
		{lb.RTC, "", "Bearer anna:a", "webrtc|anna|a|a|"},
	} {
		s := newServer(t, respond(http.StatusNoContent, ""))
		r := request(nil)
		r.Protocol = c.protocol
		r.Query = c.query
		r.Authorization = c.authorization

		if _, err := openMediaMTX(t, s.URL).Admit(t.Context(), 1, r); err != nil {
			t.Fatal(err)
		}

		call := s.calls("read")[0]
		if got := strings.Join([]string{call["protocol"], call["user"], call["password"], call["token"], call["query"]}, "|"); got != c.want {
			t.Errorf("%+v: the hook gets %s", c, got)
		}
	}
}

func TestFormatOfMediaMTXNamesTheClientAndItsPath(t *testing.T) {
	s := newServer(t, respond(http.StatusOK, "welcome"))
	h := openMediaMTX(t, s.URL)

	_, _ = h.Admit(t.Context(), 1, request(func(r *proxy.Request) { r.Publish = true }))
	_, _ = h.Admit(t.Context(), 2, request(func(r *proxy.Request) { r.LacksApp = true }))

	publish, read := s.calls("publish")[0], s.calls("read")[0]
	if publish["path"] != "live/cam" || read["path"] != "cam" || read["ip"] != "192.0.2.7" {
		t.Errorf("the hook gets %v and %v", publish, read)
	}

	version4 := regexp.MustCompile(`^\w{8}-\w{4}-4\w{3}-[89ab]\w{3}-\w{12}$`)
	if !version4.MatchString(read["id"]) || read["id"] == publish["id"] {
		t.Errorf("the ids are %s and %s", publish["id"], read["id"])
	}
}

func TestFormatOfMediaMTXReadsTheStatus(t *testing.T) {
	agrees := newServer(t, respond(http.StatusOK, ""))

	for name, c := range map[string]struct {
		answer http.Handler
		want   error
	}{
		"a code of SRS": {respond(http.StatusOK, `{"code": 1}`), nil},
		"a later end":   {respond(http.StatusOK, `{"expireAt": "2999-01-01T00:00:00Z"}`), nil},
		"a past end":    {respond(http.StatusOK, `{"expireAt": "2001-01-01T00:00:00Z"}`), proxy.ErrForbidden},
		"a redirect":    {http.RedirectHandler(agrees.URL, http.StatusTemporaryRedirect), nil},
		"401":           {respond(http.StatusUnauthorized, ""), proxy.ErrForbidden},
		"403":           {respond(http.StatusForbidden, "0"), proxy.ErrForbidden},
		"500":           {respond(http.StatusInternalServerError, "0"), proxy.ErrNoDecision},
	} {
		s := httptest.NewServer(c.answer)
		h := openMediaMTX(t, s.URL)

		_, err := h.Admit(t.Context(), 1, request(nil))
		if hasFailed := len(h.Failures()) > 0; !errors.Is(err, c.want) || hasFailed != errors.Is(err, proxy.ErrNoDecision) {
			t.Errorf("%s: %v, with the failures %v; want %v", name, err, h.Failures(), c.want)
		}

		s.Close()
	}
}

func TestFormatOfMediaMTXAsksForAMissingPassword(t *testing.T) {
	h := openMediaMTX(t, newServer(t, respond(http.StatusUnauthorized, "")).URL)

	// They share an address, and must not share a cached answer.
	for login, want := range map[string]int{"": http.StatusUnauthorized, annasLogin: http.StatusForbidden} {
		r := request(nil)
		r.Protocol = lb.HTTP
		r.Authorization = login

		_, err := h.Admit(t.Context(), 1, r)

		w := httptest.NewRecorder()
		proxy.RefusalOf(err).Write(w)
		if isAsked := w.Header().Get("WWW-Authenticate") != ""; w.Code != want || isAsked != (login == "") {
			t.Errorf("the login %q gets %d %v", login, w.Code, w.Header())
		}
	}
}
