package access

import (
	"strings"

	"srsx/proxy/gate/identify"
)

// PullMark ends the proof of a pull by an edge outside the cluster. By it, upstream keeps the next show from the pull
// while a viewer behind it has no permit. It is not as long as a MAC, so parseProof skips it.
type PullMark struct {
	Edge  string // see [EdgeMark]
	Start string // of the latest show that all its viewers may get; empty: any
}

const (
	markPrefix   = "-m"
	edgeMarkSize = 8 // hexadecimal digits
)

// EdgeMark returns the name that an edge has in a [PullMark].
func EdgeMark(nodeID string) string { return digest(nodeID)[:edgeMarkSize] }

// AddTo appends the mark to a result of [Guard.SignPull], if that ends with a proof.
func (m PullMark) AddTo(signed string) string {
	last := signed[strings.LastIndexByte(signed, '&')+1:]
	if !strings.HasPrefix(last, PullParameter+"=") {
		return signed
	}

	return signed + markPrefix + m.Edge + m.Start
}

// PullMarkOf returns the mark in a query, or zero.
func PullMarkOf(query string) PullMark {
	_, mark, _ := strings.Cut(identify.Parameter(query, PullParameter), markPrefix)
	if len(mark) < edgeMarkSize {
		return PullMark{}
	}

	return PullMark{Edge: mark[:edgeMarkSize], Start: mark[edgeMarkSize:]}
}
