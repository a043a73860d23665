package outcome_test

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/outcome"
	"srsx/proxy/transport/http1"
)

// attempt describes a client in words. The first is its kind.
func attempt(words string, err error) outcome.Attempt {
	has := func(word string) bool { return strings.Contains(words, word) }
	request := proxy.Request{
		Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"},
		Kind:   proxy.Kind(strings.Fields(words)[0]), Publish: has("encoder"), Shared: has("edge"),
	}

	return outcome.Attempt{Request: &request, Err: err, IsPublished: !has("unpublished"), HadMedia: has("playing"), Lasted: time.Minute}
}

func TestOnlyFaultsOfTheServiceCount(t *testing.T) {
	for _, c := range []struct {
		client string
		err    error
		want   outcome.Reason
	}{
		{"rtmp new encoder", lb.ErrNoRoom, outcome.NoRoom},
		{"rtmp new encoder", &proxy.LimitError{}, outcome.Limit},
		{"rtmp new encoder", errors.New("not foreseen"), outcome.Other},
		{"rtmp new encoder", &proxy.LimitError{PerClient: true}, ""},
		{"rtmp new encoder", proxy.ErrForbidden, ""},
		{"rtmp new encoder", errors.Join(lb.ErrUndecided, context.Canceled), ""},
		{"rtmp new encoder", proxy.ErrUnknownShow, outcome.UnknownShow},
		{"flv new", proxy.ErrNoDecision, outcome.NoDecision},
		{"flv new unpublished", lb.ErrNoOrigin, ""},
		{"flv new unpublished", lb.ErrUndecided, outcome.Undecided},
		{"flv edge unpublished", lb.ErrNoOrigin, outcome.NoOrigin},
		{"rtmp", os.ErrDeadlineExceeded, outcome.OriginFailed},
		{"rtmp", proxy.ErrOriginClosed, ""},
		{"hls", http1.StatusError(404), ""},
		{"hls", errors.Join(http1.ErrBadResponse, io.ErrUnexpectedEOF), ""},
		{"hls playing", http1.StatusError(500), outcome.OriginFailed},
		{"hls playing", proxy.ErrMoved, ""},
		{"whep playing", proxy.ErrMoved, outcome.Moved},
		{"pull playing", proxy.ErrUnreachable, ""},
		{"pull", proxy.ErrClosedUpstream, ""},
		{"flv playing", errors.Join(io.EOF, proxy.ErrOriginLost), outcome.OriginFailed},
		{"flv playing", http1.ErrBadResponse, ""},
		{"flv playing", proxy.ErrRevoked, ""},
		{"flv playing unpublished", proxy.ErrOriginLost, ""},
		{"flv playing unpublished", lb.ErrNoOrigin, outcome.NoOrigin},
		{"rtmp playing encoder", errors.Join(proxy.ErrOriginEnded, proxy.ErrOriginLost), outcome.OriginFailed},
		{"rtmp playing encoder", proxy.ErrReplaced, ""},
	} {
		l := outcome.NewLedger()
		if strings.Contains(c.client, "new") {
			l.NoteRefusal(attempt(c.client, c.err))
		} else {
			l.NoteEnd(attempt(c.client, c.err))
		}

		if got := outcome.Sum(0, l.Failures()); got.Reason != c.want {
			t.Errorf("%s, %v: %+v; want the reason %q", c.client, c.err, got, c.want)
		}
	}
}

func TestFigureCountsEachClientOnceForAMinute(t *testing.T) {
	l := outcome.NewLedger()
	for _, addr := range []string{"192.0.2.1", "192.0.2.2", "192.0.2.2"} {
		l.NoteRejection("http", netip.MustParseAddr(addr), &proxy.LimitError{Limit: "total"})
	}

	if !outcome.Sum(200, l.Failures()).Bad || outcome.Sum(201, l.Failures()).Bad {
		t.Error("want two viewers to be bad beside up to 200 served clients")
	}

	l.NoteEnd(attempt("rtmp playing encoder", proxy.ErrOriginLost))
	got := outcome.Sum(5000, l.Failures())
	if !got.Bad || got.Refused != 2 || got.Cut != 1 || !strings.HasPrefix(got.Text, "1 encoder and 2 viewers not served, 2 of them because a limit") {
		t.Errorf("%+v; want bad, and the most frequent reason", got)
	}

	l.Expire(time.Now().Add(outcome.Memory + time.Second))
	if left := l.Failures(); len(left) > 0 {
		t.Errorf("after a minute: %+v; want nothing", left)
	}
}

func TestEncoderThatItsOriginEndsCountsFromTheSecondTime(t *testing.T) {
	for lasted, want := range map[time.Duration][]int{time.Minute: {0, 1, 1}, time.Second / 10: {0, 0, 0}} {
		l := outcome.NewLedger()
		ended := attempt("rtmp playing encoder", proxy.ErrOriginEnded)
		ended.Lasted = lasted

		for i, cut := range want {
			l.NoteEnd(ended)

			if got := outcome.Sum(0, l.Failures()); got.Cut != cut {
				t.Errorf("end %d after %v: %+v; want %d cut", i+1, lasted, got, cut)
			}
		}
	}
}

func TestCutClientStaysCutWhileItIsRefused(t *testing.T) {
	l := outcome.NewLedger()
	l.NoteEnd(attempt("rtmp playing encoder", proxy.ErrOriginLost))
	l.NoteRefusal(attempt("rtmp new encoder", lb.ErrNoOrigin))

	if got := outcome.Sum(0, l.Failures()); got.Cut != 1 || got.Refused != 0 || got.Reason != outcome.NoOrigin {
		t.Errorf("%+v; want one cut, with the reason that keeps it out", got)
	}
}

func TestRefusalsByOriginsCountUntilAnEncoderIsOnAir(t *testing.T) {
	for words, err := range map[string]error{"rtmp encoder": proxy.ErrRefused, "rtmp playing encoder": proxy.ErrOriginEnded} {
		l := outcome.NewLedger()
		refused := attempt(words, err)
		refused.Lasted = 6100 * time.Millisecond // the slowest refusal of MediaMTX

		for i, step := range []struct {
			onAir time.Duration
			want  int
		}{{0, 0}, {time.Second, 1}, {time.Minute, 0}, {0, 0}} {
			l.NoteEnd(refused)
			l.NoteEncoder(step.onAir)

			got := outcome.Sum(0, l.Failures())
			if got.Refused != step.want || strings.Contains(got.Do, "peer's address") != (step.want > 0) {
				t.Errorf("%s, step %d: %+v", words, i, got)
			}
		}
	}
}
