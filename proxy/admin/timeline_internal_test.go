package admin

import "testing"

func TestSlowSubscriberIsDroppedAndRecentEventsAreBounded(t *testing.T) {
	var events timeline
	events.add(eventView{Kind: "leader"})
	_, slow := events.subscribe()
	_, fast := events.subscribe()
	for range maxBacklog + 1 {
		events.add(eventView{Stream: "s"})
		<-fast
	}
	for range slow { // ends because the channel is closed
	}
	if len(events.subscribers) != 1 || events.subscribers[0] != fast {
		t.Errorf("%d subscribers; want only the fast one", len(events.subscribers))
	}
	if recent, _ := events.subscribe(); len(recent) != maxRecent+1 {
		t.Errorf("%d recent events; want %d of streams and the election", len(recent), maxRecent)
	}
}
