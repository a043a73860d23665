package srsapi

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/srs"
	"srsx/proxy/session/sessions"
)

// This file describes this peer's sessions in SRS's format, because origins do not see the viewers
// of an edge. Numbers are float64, as in the origins' decoded lists. Rates are averages since a session
// started.

func isPull(e *sessions.Entry) bool { return e.Request.Kind == proxy.KindPull }

// localSessions returns some of this peer's sessions, the oldest first.
func (a *API) localSessions(keep func(*sessions.Entry) bool) []*sessions.Entry {
	list := slices.DeleteFunc(a.config.Sessions.All(), func(e *sessions.Entry) bool { return !keep(e) })
	slices.SortFunc(list, func(a, b *sessions.Entry) int { return cmp.Or(a.Started.Compare(b.Started), cmp.Compare(a.ID, b.ID)) })
	return list
}

func (a *API) localClients(keep func(*sessions.Entry) bool) []object {
	list := []object{}
	for _, e := range a.localSessions(keep) {
		r := e.Request
		client := trafficOf(e)
		maps.Copy(client, object{
			"id": strconv.FormatUint(e.ID, 10), "vhost": srs.ID(r.Stream.VHost), "stream": srs.ID(r.Stream.String()),
			"ip": r.Client.Addr().String(), "pageUrl": r.Page, "swfUrl": "", "tcUrl": srs.TcURL(r),
			"url": srs.StreamURL(r.Stream), "name": r.Stream.Name, "type": clientType(r), "publish": r.Publish,
			"alive": float64(time.Since(e.Started).Milliseconds()) / 1000,
		})
		a.config.redact(client)
		list = append(list, client)
	}
	return list
}

func clientType(r proxy.Request) string {
	switch {
	case r.Kind.IsNegotiated():
		return "rtc-" + r.Direction()
	case r.Kind.Listener() == lb.HTTP && !r.Kind.IsPolled():
		return "flv-play"
	case r.Kind == proxy.KindRTMP && r.Publish:
		return "fmle-publish"
	default:
		return string(r.Kind) + "-" + r.Direction()
	}
}

func trafficOf(e *sessions.Entry) object {
	info := e.Info()
	kbps := func(n int64) float64 { return float64(8 * n / max(time.Since(e.Started), time.Second).Milliseconds()) }
	return object{
		"recv_bytes": float64(info.BytesIn), "send_bytes": float64(info.BytesOut),
		"kbps": object{"recv_30s": kbps(info.BytesIn), "send_30s": kbps(info.BytesOut)},
	}
}

// localStreams sums up this peer's sessions.
func (a *API) localStreams() (vhosts, streams []object) {
	vhosts = []object{}
	streams = []object{}
	byName := make(map[string]object)
	byStream := make(map[lb.Stream]object)
	for _, e := range a.localSessions(func(*sessions.Entry) bool { return true }) {
		key := e.Request.Stream
		if byName[key.VHost] == nil {
			byName[key.VHost] = object{"id": srs.ID(key.VHost), "name": key.VHost, "enabled": true, "clients": 0.0, "hls": object{"enabled": false}}
			vhosts = append(vhosts, byName[key.VHost])
		}
		if byStream[key] == nil {
			byStream[key] = a.newStreamEntry(e.Request)
			streams = append(streams, byStream[key])
			addUp(byName[key.VHost], object{"streams": 1.0}, 1)
		}
		for _, sum := range []object{byName[key.VHost], byStream[key]} {
			addUp(sum, trafficOf(e), 1)
			if !isPull(e) {
				addUp(sum, object{"clients": 1.0}, 1)
			}
		}
		publish, _ := byStream[key]["publish"].(object)
		isFirstPull := isPull(e) && publish["cid"] == nil
		if e.Request.Publish || isFirstPull {
			byStream[key]["publish"] = object{"active": true, "cid": strconv.FormatUint(e.ID, 10)}
		}
	}
	return vhosts, streams
}

func (a *API) newStreamEntry(r proxy.Request) object {
	entry := object{
		"id": srs.ID(r.Stream.String()), "name": r.Stream.Name, "vhost": srs.ID(r.Stream.VHost), "app": r.Stream.App,
		"tcUrl": srs.TcURL(r), "url": srs.StreamURL(r.Stream), "live_ms": time.Now().UnixMilli(),
		"clients": 0.0, "frames": 0.0, "publish": object{"active": false}, "video": nil, "audio": nil,
	}
	a.config.redact(entry)
	return entry
}
