package mutation

// privateShows are bugs that give a guest another show, or keep the right encoder out.
func privateShows() map[string]mutation {
	takeovers := []string{"srsx/proxy/session/routing", "-run", "^TestGuardedShowHasOneEncoder$"}
	orphans := []string{"srsx/proxy/session/routing", "-run", "ACrashHasInterrupted|FoundJustAfterAShow"}

	return map[string]mutation{
		"a private show ends with its owner": {
			"proxy/session/routing/nextshow.go", "!mayBegin && s.isNewEncoder()", "false",
			takeovers, "same show; want",
		},
		"a private show cannot be taken over with a shared key": {
			"proxy/session/routing/evict.go", "returning.rivalSilence > 0", "false",
			takeovers, "while the first sends: same show",
		},
		"a private show outlasts new ICE credentials": {
			"proxy/session/routing/evict.go", `key == "ice-ufrag" || `, "",
			takeovers, "the same at an edge",
		},
		"a private show is not owned by a wrong password": {
			"proxy/session/routing/nextshow.go", "s.Grant().IsAuthenticated()", "true",
			[]string{"srsx/proxy/session/routing", "-run", "^TestWrongPasswordDoesNotOwnAShow$"},
			"another encoder has this guarded show",
		},
		"a private show stays closed after a crash": {
			"proxy/session/routing/orphans.go", "g.shows.HasOpenFeed(stream)", "false",
			orphans, "a guest after the restart",
		},
		"a private show is not found again at its origin": {
			"proxy/session/routing/orphans.go", "placement.Found()", "false",
			orphans, "a guest of the orphan",
		},
		"a private show has one password": {
			"proxy/session/routing/takeover.go", "!s.hasBegunShow", "false",
			[]string{"srsx/proxy/session/routing", "-run", "^TestLatePasswordTellsEncodersApart$"},
			"another password continues",
		},
		"a private show is not taken over after a freeze": {
			"proxy/session/routing/ownshow.go", "r.config.PublishersAt == nil", "true",
			[]string{"srsx/proxy/session/routing", "-run", "^TestThawedPeerConnectsNoEncoderOfAPastShow$"},
			"a further connection",
		},
		"a private show ends the encoder of the last": {
			"proxy/session/routing/ownshow.go", "own.Start() < latest.Start()", "own+latest == `-`",
			[]string{"srsx/proxy/session/routing", "-run", "^TestConnectedEncoderEndsWithItsShow$"},
			"after its acceptance",
		},
		"a private show does not begin at a peer that works alone": {
			"proxy/session/routing/fence.go", "r.config.ServesAlone && r.config.Shows.IsGuarded(stream)", "false",
			[]string{"srsx/proxy/session/routing", "-run", "^TestPeerThatWorksAloneTakesNoGuardedEncoder$"},
			"the first show",
		},
		"a private show of an unknown encoder is not continued": {
			"proxy/session/routing/takeover.go", "r.config.Shows.HasUnknownEncoder(s.Request.Stream)", "false",
			[]string{"srsx/proxy/session/routing", "-run", "^TestNoEncoderContinuesTheShowOfAnUnknownOne$"},
			"follows",
		},
		"a private show does not outlast a long standstill": {
			"proxy/session/routing/grace.go", " && !s.hasStoodStill()", "",
			[]string{"srsx/proxy/session/routing", "-run", "^TestEncoderHasNoGraceAfterAStandstill$"},
			"the graces are",
		},
		"a private show has no break from a peer's waking": {
			"proxy/session/routing/standstill.go", "isRecent && began.Before(missedAt)", "isRecent && began.IsZero()",
			[]string{"srsx/proxy/session/routing", "-run", "^TestStandstillCountsAsACrash$"},
			"longer than a break",
		},
		"a private show is not continued by an encoder that has waited through a standstill": {
			"proxy/session/routing/nextshow.go", "r.mayHaveSleptThroughEnd(ctx, stream)", "false",
			[]string{"srsx/proxy/session/routing", "-run", "^TestEncoderThatWaitsThroughAStandstillBeginsAShow$"},
			"refused",
		},
		"a private show that was given up does not go on": {
			"proxy/session/routing/nextshow.go", "r.isGivenUp(stream)", "false",
			[]string{"srsx/proxy/session/routing", "-run", "^TestShowThatThePeersHaveGivenUpDoesNotGoOn$"},
			"after 1m30s",
		},
		"a private show outlasts a day": {
			"proxy/gate/show/rows.go", "> memory/2", "> memory*2",
			[]string{"srsx/proxy/gate/show", "-run", "^TestShowOnAirOutlastsThatDay$"},
			"after 26 hours",
		},
		"a private show is checked again after a wait for its origin": {
			"proxy/session/routing/router.go", ", r.checkFence(&s.Entry)", "",
			[]string{"srsx/proxy/session/routing", "-run", "^TestGuestThatHasWaitedMeetsTheFenceAgain$"},
			"the guest: <nil>",
		},
		"a private show does not wait in the sockets of a frozen peer": {
			"proxy/session/routing/thaw.go", "s.ctx.Err() != nil", "s == nil",
			[]string{"srsx/proxy/session/routing", "-run", "^TestReviewAfterAFreezeWaitsForTheGuestsOfAPastShow$"},
			"the guest's session is open",
		},
		"a private show has its own pull": {
			"proxy/edge/pulls.go", "entry.mayHaveOtherShow(req.show)", "false",
			[]string{"srsx/proxy/edge", "-run", "^TestViewerOfAnotherShowGetsNoLateFrames$"},
			"the new viewer starts with",
		},
	}
}
