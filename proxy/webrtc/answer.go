package webrtc

import (
	"bytes"
	"context"
	"sync"

	pion "github.com/pion/webrtc/v4"

	"srsx/proxy/webrtc/sdp"
)

// acceptAnswer gives pc the answer of upstream, and pc starts to connect.
//
// An edge cannot ask for simulcast layers, because it does not know their names. So upstream names them
// in its answer. pion refuses that, since only an offer may add layers (RFC 8853 section 5.3.2).
// Such an answer is therefore applied twice: first without its tracks, and then as an offer that adds them.
func acceptAnswer(ctx context.Context, pc *pion.PeerConnection, answer []byte) error {
	if !bytes.Contains(answer, []byte("\na=rid:")) {
		return pc.SetRemoteDescription(pion.SessionDescription{Type: pion.SDPTypeAnswer, SDP: string(answer)})
	}

	// pion ignores a layer for good if its packets come before it knows the name. So the candidates come last.
	description := sdp.WithoutAddresses(answer)
	if err := startICE(ctx, pc, sdp.WithoutSources(description)); err != nil {
		return err
	}

	if err := acceptOffer(pc, description); err != nil {
		return err
	}

	for _, candidate := range sdp.CandidatesOf(answer) {
		_ = pc.AddICECandidate(pion.ICECandidateInit{Candidate: candidate}) // if one is malformed, another may work
	}
	return nil
}

// startICE gives pc an answer, and waits until ICE has its credentials.
// Before that, pion would take the same credentials in an offer for an ICE restart.
func startICE(ctx context.Context, pc *pion.PeerConnection, answer []byte) error {
	started := make(chan struct{})
	var once sync.Once
	pc.OnICEConnectionStateChange(func(pion.ICEConnectionState) { once.Do(func() { close(started) }) })

	if err := pc.SetRemoteDescription(pion.SessionDescription{Type: pion.SDPTypeAnswer, SDP: string(answer)}); err != nil {
		return err
	}

	select {
	case <-started:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// acceptOffer gives pc an offer, and answers it. The answer is not sent.
func acceptOffer(pc *pion.PeerConnection, offer []byte) error {
	if err := pc.SetRemoteDescription(pion.SessionDescription{Type: pion.SDPTypeOffer, SDP: string(offer)}); err != nil {
		return err
	}

	answer, err := pc.CreateAnswer(nil)
	if err != nil {
		return err
	}

	return pc.SetLocalDescription(answer)
}
