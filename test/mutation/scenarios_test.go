package mutation

// scenario runs one written test of a package.
func scenario(folder, name string) []string {
	return []string{"srsx/" + folder, "-run", "^Test" + name + "$"}
}

func scene(name string) []string { return scenario("test/simulation", name) }

// overloads are bugs that took an origin beyond its limit. A seed has found each, and a written scenario now guards its fix.
func overloads() map[string]mutation {
	oldID := scene("ClientsUnderAnOldIDCount")
	restarted := scenario("lb/replicated", "RestartedOriginKeepsRoomUntilTheStreamIsPlaced")

	return map[string]mutation{
		"a stalled connection keeps its seat": {
			"proxy/session/follow/follower.go", "holder.SetFallback(f.machine.Fallback())", "_ = holder",
			scene("StalledConnectionsKeepTheirSeats"), "a crowd gets",
		},
		"streams of an old id come first": {
			"lb/replicated/seatgrants.go", "s.StreamsOn(old) > 0", "false",
			oldID, "overtakes",
		},
		"clients of an old id count": {
			"lb/replicated/seatgrants.go", "s.StreamsOn(old) + book.byOrigin[old] + claim.Origins[old].Taken", "0 * len(old)",
			oldID, "a crowd gets",
		},
		"an old id counts during a slow verdict": {
			"lb/replicated/seatgrants.go", "2*liveness.ProbeTimeout", "liveness.ProbeTimeout",
			oldID, "overtakes",
		},
		"a restarted origin keeps room for its streams": {
			"lb/replicated/decider.go", "len(d.dropped.at(id))", "0",
			restarted, "counts 0 times",
		},
		"a failed choice leaves that room": {
			"lb/replicated/decider.go", "known.Seats--", "known.Seats--; d.dropped.remove(w.Stream, id)",
			restarted, "counts 0 times",
		},
		"checks under two ids have room": {
			"fsm/room.go", "2 + perPeer*min(max(peers, 1), maxVoters)", "1 + 3*min(max(peers, 1), maxVoters)",
			scene("FullOriginHasRoomForChecksUnderTwoIDs"), "a crowd gets",
		},
		"the checks of a silent peer have room": {
			"lb/replicated/capacity.go", "len(l.group.Names())", "0",
			scene("RoomIsKeptForTheChecksOfAPeerThatSendsNoReports"), "a crowd gets",
		},
		"an unheard peer keeps its seats": {
			"lb/replicated/seatgrants.go", "len(b.unheard)*b.shares[id]", "0",
			scene("ViewersOfAnUnheardPeerKeepTheirSeats"), "a crowd gets",
		},
		"a peer opens one check at a time": {
			"proxy/origin/health/ping.go", "m.Timeout/32", "0",
			scene("PeerOpensOneCheckAtATimeAtAHungOrigin"), "two checks at once",
		},
		"a move keeps room for its viewers": {
			"lb/replicated/rebalancer.go", "r.mustWaitLocked(t.stream, &to)", "false",
			scene("RebalanceKeepsRoomForViewersOnTheirWay"), "have moved",
		},
		"a displaced stream counts at once": {
			"lb/replicated/decider.go", "c.Chosen && r.Reserve", "false",
			scene("DisplacedStreamsCountBeforeTheyHaveMoved"), "have moved",
		},
		"verdicts wait for a probe and its poll": {
			"lb/liveness/together.go", "2*ProbeTimeout+tick", "ProbeTimeout+tick",
			scenario("lb/liveness", "VerdictsWaitForAProbeAndItsPoll"), "transitions",
		},
	}
}

// outages are the other bugs with a written scenario. They kept streams off the air, or at the wrong origin.
func outages() map[string]mutation {
	return map[string]mutation{
		"the last origin needs a probe too": {
			"lb/replicated/probe.go", "len(o.Endpoints.RTMP) > 0", "len(p.substitutes(o)) > 0",
			scene("HeartbeatsDoNotBringUpTheLastOriginWhileItHangs"), "has brought it up",
		},
		"an origin that failed with others needs a probe": {
			"lb/liveness/together.go", "lb.ErrFailsWithOthers", "lb.ErrNotFound",
			scene("OriginThatFailedWithOthersNeedsAProbe"), "has brought it up",
		},
		"a move ends while its encoder keeps reconnecting": {
			"proxy/session/routing/follow.go", "!hasLeft", "hasLeft",
			scene("DrainEndsWhileTheEncoderKeepsReconnecting"), "the drain ends",
		},
		"peers hear of a refusal": {
			"proxy/origin/health/news.go", "m.told.Add(1) <= maxNews", "false",
			scene("PeersTellEachOtherOfRefusals"), "at the next peer too",
		},
		"suspects leave a full origin": {
			"lb/suspect/suspect.go", "probation/2", "s.pause+probation",
			scene("FullOriginIsRelievedOfSuspects"), "moves to the empty origin",
		},
		"a crash counts only against the streams of its process": {
			"lb/suspect/observe.go", "defer r.forgetLostLocked(change.Origin)", "",
			scenario("lb/suspect", "CrashCountsOnlyAgainstStreamsOfThatProcess"), "2 failures have counted",
		},
		"a crash counts once": {
			"lb/suspect/observe.go", "!r.hasFailedLocked(&was)", "true",
			scenario("lb/suspect", "OneCrashCountsOnce"), "1 failures have counted",
		},
		"a claim without a publisher is taken back": {
			"lb/replicated/reconcile.go", "result.Holder == r.self", "false",
			scenario("lb/replicated", "ClaimWithoutAPublisher"), "published: true",
		},
		"a claim from the old origin is taken back": {
			"lb/replicated/reconcile.go", "publishing && local.generation >= p.Generation", "publishing",
			scene("LateClaimOfAPublisherAtTheOldOriginIsTakenBack"), "seems fed",
		},
	}
}
