package node

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/fsm/wire"
)

// encodeProposals builds a kindPropose request:
//
//	count of proposals; for each: count of commands, length, commands
//
// The reply has, for each proposal, an error or 0, index, term and offset.

func encodeProposals(batch []*proposal) []byte {
	size := 0
	for _, p := range batch {
		size += len(p.encoded) + 2*binary.MaxVarintLen32
	}
	b := binary.AppendUvarint(make([]byte, 0, size), uint64(len(batch)))
	for _, p := range batch {
		b = binary.AppendUvarint(b, uint64(p.count))
		b = wire.AppendBytes(b, p.encoded)
	}
	return b
}

// decodeProposals also validates the commands. An unreadable entry would halt every peer.
func decodeProposals(request []byte) ([]*proposal, error) {
	d := &wire.Reader{Rest: request}
	proposals := make([]*proposal, 0, d.Count())
	var batch []byte
	for range cap(proposals) {
		count := int(d.Uint())
		p := newProposal(d.Bytes(), count)
		p.forwarded = true
		proposals = append(proposals, p)
	}
	if err := d.End(); err != nil {
		return nil, err
	}
	for _, p := range proposals {
		batch = fsm.AppendBatchHead(batch[:0], time.Time{}, p.count)
		batch = append(batch, p.encoded...)
		if _, _, err := fsm.DecodeBatch(batch); err != nil {
			return nil, err
		}
	}
	return proposals, nil
}

// handlePropose queues a follower's proposals and replies with their locations in the log.
func (pr *proposer) handlePropose(ctx context.Context, from string, request []byte) ([]byte, error) {
	proposals, err := decodeProposals(request)
	if err != nil {
		return nil, fmt.Errorf("proposals from %s: %w", from, err)
	}
	err = pr.unavailable()
	if err == nil && !pr.leaders.isLeader() {
		err = ErrNotLeader
	}
	if err != nil {
		failAll(proposals, err)
	} else {
		pr.queue.put(proposals...)
	}
	var reply []byte
	for _, p := range proposals {
		o := p.await(ctx)
		reply = appendError(reply, o.err)
		if o.err == nil {
			reply = wire.AppendUints(reply, o.at.index, o.at.term, uint64(o.at.offset))
		}
	}
	return reply, nil
}

// forward sends a batch to the leader and completes its proposals. It gives up when the leader
// changes, because the old one may never reply. It calls release when the next batch may go.
func (pr *proposer) forward(ctx context.Context, batch []*proposal, leader string, changed <-chan struct{}, release func()) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var recorded recorder
	stopRecording := pr.machine.record(&recorded)
	sending, done := cancelOn(ctx, changed, errLeaderChanged)
	outcomes, last, err := pr.sendProposals(sending, leader, batch)
	done()
	release()
	if err != nil {
		outcomes = slices.Repeat([]outcome{{err: err}}, len(batch))
	}
	notApplied := pr.machine.await(ctx, last)
	stopRecording()
	var refused []*proposal
	for i, p := range batch {
		o := outcomes[i]
		switch {
		case safeToRetry(o.err):
			refused = append(refused, p)
			continue
		case o.err != nil:
		case notApplied != nil:
			o.err = fmt.Errorf("%w: applied by the leader, not here: %w", ErrUnknownOutcome, notApplied)
		default:
			o.results, o.err = recorded.resultsAt(o.at, p.count)
		}
		p.done <- o
	}
	pr.retry(refused)
}

// sendProposals returns the location or error of each proposal, and the highest index among them.
func (pr *proposer) sendProposals(ctx context.Context, leader string, batch []*proposal) (outcomes []outcome, last uint64, err error) {
	d, err := call(ctx, pr.rpc, leader, kindPropose, encodeProposals(batch))
	if err != nil {
		return nil, 0, err
	}
	for range batch {
		o := outcome{err: remoteErr(d)}
		if o.err == nil {
			o.at = location{index: d.Uint(), term: d.Uint(), offset: int(d.Uint())}
			last = max(last, o.at.index)
		}
		outcomes = append(outcomes, o)
	}
	if d.End() != nil {
		return nil, 0, fmt.Errorf("%w: %w", ErrUnknownOutcome, malformed("reply", leader))
	}
	return outcomes, last, nil
}

// maxRecorded bounds the results that a recorder holds, to about 50 MB.
const maxRecorded = 1 << 18

// recorder collects results while a forwarded batch is in flight. The leader's reply only names an
// entry, and this peer may apply that entry before the reply arrives.
type recorder struct {
	entries []recordedEntry // oldest first
	count   int             // results in all entries
}

type recordedEntry struct {
	index   uint64
	results []fsm.Result
}

func (r *recorder) add(index uint64, results []fsm.Result) {
	r.entries = append(r.entries, recordedEntry{index, results})
	r.count += len(results)
	for r.count > maxRecorded {
		r.count -= len(r.entries[0].results)
		r.entries[0].results = nil
		r.entries = r.entries[1:]
	}
}

// resultsAt fails if the entry arrived in a snapshot or was evicted.
func (r *recorder) resultsAt(at location, count int) ([]fsm.Result, error) {
	for _, e := range slices.Backward(r.entries) {
		if e.index == at.index && at.offset >= 0 && at.offset <= len(e.results)-count {
			return e.results[at.offset:][:count:count], nil
		}
	}
	return nil, fmt.Errorf("%w: applied, but the results are no longer available", ErrUnknownOutcome)
}
