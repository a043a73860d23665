package group_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"testing"

	"srsx/lb/group"
)

type rawCall = group.Call[json.RawMessage, map[string]any]

// exchange asks a peer that knows only this call and answers {"n":1}.
func exchange(t *testing.T, name group.Name, question string) (sent, received []byte) {
	t.Helper()

	calls := 0
	g := group.New("", "")
	rawCall(name).Serve(g, func(json.RawMessage) map[string]any {
		calls++
		return map[string]any{"n": 1}
	})

	_, err := rawCall(name).AskVia(t.Context(), func(ctx context.Context, message []byte) (_ []byte, err error) {
		sent = message
		received, err = g.AnswerWithin(ctx, message)
		return received, err
	}, []byte(question))
	if err != nil || calls != 1 {
		t.Errorf("%s: %d calls of the handler, %v", name, calls, err)
	}

	return sent, received
}

func fieldsOf(message []byte) (fields map[string]any) {
	_ = json.Unmarshal(message, &fields)

	return fields
}

func TestKeyedCallsKeepTheirForms(t *testing.T) {
	for name, c := range map[group.Name]struct{ question, sent, received string }{
		group.Publisher:      {`{"stream":"s"}`, `{"topic":"admin","ask":"sessions","stream":"s","only_publisher":true}`, `{"n":1}`},
		group.Sessions:       {`{}`, `{"topic":"admin","ask":"sessions"}`, `{"n":1}`},
		group.Traffic:        {`{}`, `{"topic":"admin","ask":"traffic"}`, `{"n":1}`},
		group.Rates:          {`{}`, `{"topic":"admin","ask":"rates"}`, `{"n":1}`},
		group.Kick:           {`{}`, `{"topic":"admin","ask":"kick"}`, `{"n":1}`},
		group.Usage:          {`{}`, `{"topic":"admin","ask":"count"}`, `{"n":1}`},
		group.Relayed:        {`{}`, `{"topic":"admin","ask":"relayed"}`, `{"n":1}`},
		group.Evict:          {`{}`, `{"topic":"admin","ask":"evict"}`, `{"n":1}`},
		group.HasKey:         {`{}`, `{"topic":"admin","ask":"has-key"}`, `{"n":1}`},
		group.Problems:       {`{}`, `{"topic":"admin","ask":"refused"}`, `{"n":1}`},
		group.FixedClients:   {`{}`, `{"topic":"admin","ask":"fixed"}`, `{"clients":{"n":1}}`},
		group.CutClients:     {`{}`, `{"topic":"admin","ask":"cuts"}`, `{"clients":{"n":1}}`},
		group.Health:         {`{}`, `{"topic":"admin","ask":"health","health":{}}`, `{"health":{"n":1}}`},
		group.Visits:         {`[]`, `{"topic":"access","visits":[]}`, `{"n":1}`},
		group.FindVisit:      {`{}`, `{"topic":"access","find_visit":{}}`, `{"visits":{"n":1}}`},
		group.HasToken:       {`"t"`, `{"topic":"access","has_token":"t"}`, `{"n":1}`},
		group.ConfigStatus:   {`{}`, `{"topic":"config","config":"status"}`, `{"n":1}`},
		group.ConfigCheck:    {`{}`, `{"topic":"config","config":"check"}`, `{"n":1}`},
		group.Claims:         {`{}`, `{"topic":"static","claims":true}`, `{"n":1}`},
		group.Playlist:       {`{"hls_playlist":"p"}`, `{"topic":"hls","hls_playlist":"p"}`, `{"n":1}`},
		group.FindTicket:     {`"u"`, `{"topic":"webrtc","find":"u"}`, `{"n":1}`},
		group.ClientUfrag:    {`"i"`, `{"topic":"webrtc","ice":"i"}`, `{"n":1}`},
		group.EndWebRTC:      {`"i"`, `{"topic":"webrtc","ended":"i"}`, ``},
		group.ChannelStatus:  {`7`, `{"topic":"channel","status":7}`, `{"n":1,"understood":true}`},
		group.ChannelInput:   {`7`, `{"topic":"channel","resolve":7}`, `{"n":1,"understood":true}`},
		group.ChannelWatched: {`7`, `{"topic":"channel","watched":7}`, `{"n":1,"understood":true}`},
		group.ChannelStart:   {`7`, `{"topic":"channel","start":7}`, `{"n":1,"understood":true}`},
		group.ChannelRelease: {`7`, `{"topic":"channel","release":7}`, `{"n":1,"understood":true}`},
		group.ChannelEvents:  {`7`, `{"topic":"channel","events":7}`, `{"n":1,"understood":true}`},
		group.ChannelReport:  {`{}`, `{"channels":{}}`, `{"n":1}`},
	} {
		sent, received := exchange(t, name, c.question)
		if !reflect.DeepEqual(fieldsOf(sent), fieldsOf([]byte(c.sent))) || string(received) != c.received {
			t.Errorf("%s: %s and %s; want %s and %s", name, sent, received, c.sent, c.received)
		}
	}
}

func TestCallsToTheLeaderKeepTheirNumbers(t *testing.T) {
	for name, number := range map[group.Name]byte{
		group.Explain: 2, group.Register: 3, group.SessionReport: 4, group.PlanDrain: 5, group.Endings: 6, group.Moves: 7,
		group.LoadReport: 16, group.FixedStreams: 17, group.Capacity: 18, group.Rebalance: 19, group.Progress: 20,
	} {
		if sent, _ := exchange(t, name, "{}"); !bytes.Equal(sent, []byte{number, '{', '}'}) {
			t.Errorf("%s is sent as %q; want the number %d", name, sent, number)
		}
	}
}

func TestRefusalsOfTheLeaderAreUnderstood(t *testing.T) {
	for text, want := range map[string]error{
		"question between peers is malformed: kind 123": group.ErrNoAnswer,
		"this peer does not lead":                       group.ErrNotMine,
		"no leader":                                     group.ErrNoAnswer,
	} {
		cause := errors.New(text)
		_, err := callDouble.AskVia(t.Context(), func(context.Context, []byte) ([]byte, error) { return nil, cause }, 1)
		if !errors.Is(err, want) || !errors.Is(err, cause) || err.Error() != text {
			t.Errorf("%q gives %v; want %v with that text", text, err, want)
		}
	}
}

func TestAnswerUnderAKeyMayBeNullButNotMissing(t *testing.T) {
	for reply, want := range map[string]error{`{"visits":null}`: nil, `{}`: group.ErrNoAnswer, ``: group.ErrNoAnswer} {
		send := func(context.Context, []byte) ([]byte, error) { return []byte(reply), nil }
		if _, err := rawCall(group.FindVisit).AskVia(t.Context(), send, []byte("{}")); !errors.Is(err, want) {
			t.Errorf("%q gives %v; want %v", reply, err, want)
		}
	}
}

func FuzzAnswer(f *testing.F) {
	for _, seed := range []string{"", "{", "null", "\x02{}", `{"topic":"call","call":"double","question":1}`, `{"topic":7,"find":{}}`} {
		f.Add([]byte(seed))
	}

	peer := doubler(nil)
	f.Fuzz(func(t *testing.T, message []byte) {
		if answer, _ := peer(message); len(answer) > 0 && !json.Valid(answer) {
			t.Errorf("%q is answered with %q", message, answer)
		}
	})
}
