package mutation

// privateShows are bugs that give a guest another show, or keep a valid client out.
func privateShows() map[string]mutation {
	routing := func(test string) []string { return []string{"srsx/proxy/session/routing", "-run", "^" + test + "$"} }
	gate := func(test string) []string { return []string{"srsx/proxy/gate", "-run", "^" + test + "$"} }

	return map[string]mutation{
		"a private show ends with its owner": {
			"proxy/gate/takeover.go", "!record.HasOtherEncoder(encoderOf(e))", "true",
			routing("TestGuardedShowHasOneEncoder"), "same show; want",
		},
		"a private show cannot be taken over with a shared key": {
			"proxy/session/routing/evict.go", "returning.rivalSilence > 0", "false",
			routing("TestGuardedShowHasOneEncoder"), "while the first sends: same show",
		},
		"a private show outlasts new ICE credentials": {
			"proxy/gate/credentials.go", `key == "ice-ufrag" || `, "",
			routing("TestGuardedShowHasOneEncoder"), "the same at an edge",
		},
		"a private show is not owned by a wrong password": {
			"proxy/gate/encoder.go", "e.Grant().IsAuthenticated()", "true",
			routing("TestWrongPasswordDoesNotOwnAShow"), "another encoder has this guarded show",
		},
		"a private show has one password": {
			"proxy/gate/encoder.go", "!c.hasBegunShow && ", "false && ",
			routing("TestLatePasswordTellsEncodersApart"), "another password continues",
		},
		"a private show ends the encoder of the last": {
			"proxy/gate/encoder.go", "showIn(e).ID.Start() >= latest.ID.Start()", "true",
			routing("TestConnectedEncoderEndsWithItsShow"), "after its acceptance",
		},
		"a private show tells addresses apart": {
			"proxy/gate/credentials.go", "req.Client.Addr().String()", `""`,
			gate("TestEncodersWithoutCredentialsAreToldApartByTheirAddress"), "the show goes on: true",
		},
		"a private show of an unknown encoder is not continued": {
			"proxy/gate/show/record.go", `return r.ID != ""`, "return false",
			gate("TestNoEncoderContinuesTheShowOfAnUnknownOne"), "may be anyone",
		},
		"a private show that was given up does not go on": {
			"proxy/gate/takeover.go", " && !isGivenUp", " && (isGivenUp || true)",
			gate("TestShowThatThePeersHaveGivenUpDoesNotGoOn"), "the show goes on",
		},
		"a private show does not outlast an outage": {
			"proxy/gate/contact.go", "c.outageAt = now", "_ = now",
			gate("TestNoShowGoesOnAfterALongOutage"), "after 1m0s",
		},
		"a private show does not outlast a long freeze": {
			"proxy/gate/thaw.go", "g.restartShows(ctx, all)", "_ = all",
			gate("TestReviewAfterAFreezeLeavesOnlyGuestsWithAGround"), "a long freeze",
		},
		"a private show is not proved by a frozen encoder": {
			"proxy/gate/encoder.go", "g.isThawing.Load()", "false",
			gate("TestReviewAfterAFreezeLeavesOnlyGuestsWithAGround"), "a member is missing",
		},
		"a private show does not wait in the sockets of a frozen peer": {
			"proxy/gate/thaw.go", "e.Owner.EndCause() != nil", "false",
			gate("TestReviewAfterAFreezeWaitsUntilAGuestIsGone"), "the guest's session is open",
		},
		"a private show loses the guests that expire in doubt": {
			"proxy/gate/doubt.go", " || terms.Grant.HasExpired()", "",
			gate("TestDoubtRemovesOnlyTheSecondGround"), "has run out in doubt",
		},
		"a private show takes no expired guest in doubt": {
			"proxy/gate/doubt.go", "g.watch.DoubtSince(ctx, req.Stream).IsZero()", "true",
			gate("TestDoubtRemovesOnlyTheSecondGround"), "its reconnect",
		},
		"a private show keeps its guests beside a dead peer": {
			"proxy/gate/show/members.go", "delete(open, id.key())", "_ = id",
			gate("TestExpiredGuestStaysWhileItsShowIsKnown"), "not admitted to the next show",
		},
		"a private show is asked about again after a reconnect": {
			"proxy/gate/doubt.go", "g.watch.Ask(shared, stream)", "_ = shared",
			gate("TestGuestThatComesBackToItsOriginNeedsANewAnswer"), "after its show",
		},
		"a private show holds back keys that may be revoked": {
			"proxy/gate/cutoff.go", "g.shows.HasUnloggedEncoder(stream)", "false",
			gate("TestCutOffPeerThatSeesAnotherPublisherHoldsBackStreamKeys"), "another at this peer",
		},
		"a private show outlasts a day": {
			"proxy/gate/show/phases.go", "> memory/2", "> memory*2",
			[]string{"srsx/proxy/gate/show", "-run", "^TestShowOnAirOutlastsThatDay$"},
			"after 26 hours",
		},
		"a private show has its own pull": {
			"proxy/edge/pulls.go", "entry.mayHaveOtherShow(req.show)", "false",
			[]string{"srsx/proxy/edge", "-run", "^TestViewerOfAnotherShowGetsNoLateFrames$"},
			"the new viewer starts with",
		},
	}
}
