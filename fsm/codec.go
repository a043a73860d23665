package fsm

import (
	"encoding/binary"
	"fmt"
	"time"
)

// BatchVersion is the format in which batches are written; all older ones are still read. A released format
// never changes. A new command or field needs a new version, which one release learns to read and the next one writes.
const (
	BatchVersion  = tablesVersion
	tablesVersion = 4 // adds WriteItems and MergeItem
	copiesVersion = 3 // adds AddCopy, StartCopy, DropCopy, Evacuate and Adopt
	firstVersion  = 1 // version 2 adds runs of Place commands
)

// AppendBatch appends the commands of one log entry to b:
//
//	version          1 byte
//	at               uvarint, milliseconds since 1970
//	count            uvarint
//	count commands   see AppendCommands
//
// The encoding is deterministic.
func AppendBatch(b []byte, at time.Time, commands []Command) []byte {
	return AppendCommands(AppendBatchHead(b, at, len(commands)), commands)
}

// AppendBatchHead appends the header of a batch of count commands.
func AppendBatchHead(b []byte, at time.Time, count int) []byte {
	b = append(b, BatchVersion)
	b = binary.AppendUvarint(b, uint64(min(max(at.UnixMilli(), 0), maxMillis)))
	return binary.AppendUvarint(b, uint64(count))
}

// DecodeBatch decodes the output of AppendBatch. Errors match ErrVersion or ErrCorrupt. The strings
// in the commands share one copy of b.
func DecodeBatch(b []byte) (at time.Time, commands []Command, err error) {
	r := reader{text: string(b)}
	version := r.octet()
	switch {
	case r.err != nil:
		return time.Time{}, nil, fmt.Errorf("batch: %w", r.err)
	case version > BatchVersion:
		return time.Time{}, nil, fmt.Errorf("batch of version %d: %w", version, ErrVersion)
	case version == 0:
		return time.Time{}, nil, fmt.Errorf("batch: %w: version 0", ErrCorrupt)
	}
	at = time.UnixMilli(int64(r.below(maxMillis+1, "time"))).UTC()
	count := r.count("count of commands")
	commands = make([]Command, 0, count)
	for len(commands) < count {
		at := len(commands)
		kind := kind(r.octet())
		if kind == kindPlaces {
			commands = readPlaces(&r, commands, count-len(commands))
		} else {
			commands = append(commands, readCommand(kind, &r))
		}
		if r.err != nil {
			return time.Time{}, nil, fmt.Errorf("batch, command %d of type %d: %w", at, kind, r.err)
		}
	}
	if err := r.end(); err != nil {
		return time.Time{}, nil, fmt.Errorf("batch: %w", err)
	}
	return at, commands, nil
}

// kind identifies a command on the wire. The values never change.
type kind byte

const (
	kindPlace        kind = 1
	kindUnpublish    kind = 2
	kindRelease      kind = 3
	kindUndo         kind = 4
	kindExpire       kind = 5
	kindPeerGone     kind = 6
	kindMove         kind = 7
	kindForget       kind = 8
	kindPutOrigin    kind = 9
	kindSetUp        kind = 10
	kindDrain        kind = 11
	kindDrainOver    kind = 12
	kindReady        kind = 13
	kindWeigh        kind = 14
	kindRemoveOrigin kind = 15
	kindFound        kind = 16
	kindPlaces       kind = 17 // a run of Place commands, see appendPlaces
	kindAddCopy      kind = 18
	kindStartCopy    kind = 19
	kindDropCopy     kind = 20
	kindEvacuate     kind = 21
	kindAdopt        kind = 22
	kindWriteItems   kind = 23
	kindMergeItem    kind = 24
)

func readCommand(k kind, r *reader) Command {
	switch k {
	case kindPlace:
		return readPlace(r)
	case kindUnpublish:
		return Unpublish{Stream: r.stream(), Generation: r.uvarint()}
	case kindRelease:
		return Release{Stream: r.stream(), Generation: r.uvarint(), Holder: r.holder()}
	case kindUndo:
		return Undo{Stream: r.stream(), Generation: r.uvarint(), Holder: r.holder()}
	case kindExpire:
		return Expire{Stream: r.stream(), Generation: r.uvarint()}
	case kindPeerGone:
		return PeerGone{Holder: r.holder()}
	case kindMove:
		return Move{Stream: r.stream(), To: OriginID(r.string()), Incarnation: r.incarnation()}
	case kindForget:
		return Forget{Stream: r.stream()}
	case kindPutOrigin:
		return PutOrigin{Origin: readRegistration(r)}
	case kindSetUp:
		return SetUp{ID: OriginID(r.string()), Incarnation: r.incarnation(), Up: r.bool(), Reason: r.string()}
	case kindDrain:
		return Drain{ID: OriginID(r.string()), Until: r.time()}
	case kindDrainOver:
		return DrainOver{ID: OriginID(r.string())}
	case kindReady:
		return Ready{ID: OriginID(r.string())}
	case kindWeigh:
		return Weigh{ID: OriginID(r.string()), Weight: r.uint32()}
	case kindRemoveOrigin:
		return RemoveOrigin{ID: OriginID(r.string())}
	case kindFound:
		return readFound(r)
	case kindAddCopy:
		return AddCopy{Stream: r.stream(), Generation: r.uvarint(), To: OriginID(r.string()), Incarnation: r.incarnation(), Replaces: OriginID(r.string())}
	case kindStartCopy:
		return StartCopy{Stream: r.stream(), Generation: r.uvarint(), Origin: OriginID(r.string())}
	case kindDropCopy:
		return DropCopy{Stream: r.stream(), Generation: r.uvarint(), Origin: OriginID(r.string()), Failure: r.stringCopy()}
	case kindEvacuate:
		return Evacuate{ID: OriginID(r.string()), Until: r.time()}
	case kindAdopt:
		return Adopt{Stream: r.stream(), Origin: OriginID(r.string()), Incarnation: r.incarnation()}
	case kindWriteItems:
		return readWriteItems(r)
	case kindMergeItem:
		return MergeItem(r.item())
	default:
		r.fail("unknown type")
		return nil
	}
}

func (Place) kind() kind        { return kindPlace }
func (Unpublish) kind() kind    { return kindUnpublish }
func (Release) kind() kind      { return kindRelease }
func (Undo) kind() kind         { return kindUndo }
func (Expire) kind() kind       { return kindExpire }
func (PeerGone) kind() kind     { return kindPeerGone }
func (Move) kind() kind         { return kindMove }
func (Forget) kind() kind       { return kindForget }
func (PutOrigin) kind() kind    { return kindPutOrigin }
func (SetUp) kind() kind        { return kindSetUp }
func (Drain) kind() kind        { return kindDrain }
func (DrainOver) kind() kind    { return kindDrainOver }
func (Ready) kind() kind        { return kindReady }
func (Weigh) kind() kind        { return kindWeigh }
func (RemoveOrigin) kind() kind { return kindRemoveOrigin }
func (Found) kind() kind        { return kindFound }
func (AddCopy) kind() kind      { return kindAddCopy }
func (StartCopy) kind() kind    { return kindStartCopy }
func (DropCopy) kind() kind     { return kindDropCopy }
func (Evacuate) kind() kind     { return kindEvacuate }
func (Adopt) kind() kind        { return kindAdopt }

func (c Place) appendTo(b []byte) []byte {
	b = appendText(appendStream(b, c.Stream), string(c.Origin))
	b = appendHolder(appendIncarnation(b, c.Incarnation), c.Holder)
	return append(b, boolByte(c.Publish))
}

func readPlace(r *reader) Command {
	return Place{
		Stream: r.stream(), Origin: OriginID(r.string()), Incarnation: r.incarnation(),
		Holder: r.holder(), Publish: r.bool(),
	}
}

func appendFenced(b []byte, s Stream, generation uint64) []byte {
	return binary.AppendUvarint(appendStream(b, s), generation)
}

func (c Unpublish) appendTo(b []byte) []byte { return appendFenced(b, c.Stream, c.Generation) }

func (c Release) appendTo(b []byte) []byte {
	return appendHolder(appendFenced(b, c.Stream, c.Generation), c.Holder)
}

func (c Undo) appendTo(b []byte) []byte { return Release(c).appendTo(b) }

func (c Expire) appendTo(b []byte) []byte   { return appendFenced(b, c.Stream, c.Generation) }
func (c PeerGone) appendTo(b []byte) []byte { return appendHolder(b, c.Holder) }

func (c Move) appendTo(b []byte) []byte {
	return appendIncarnation(appendText(appendStream(b, c.Stream), string(c.To)), c.Incarnation)
}

func (c Forget) appendTo(b []byte) []byte { return appendStream(b, c.Stream) }

func (c PutOrigin) appendTo(b []byte) []byte { return appendRegistration(b, c.Origin) }

// appendRegistration appends the fields that an origin reports. The state machine manages the
// others.
func appendRegistration(b []byte, o Origin) []byte {
	o = o.Packed()
	b = appendIncarnation(appendText(b, string(o.ID)), o.Incarnation)
	b = appendText(appendText(b, o.DeviceID), o.IP)
	for _, list := range o.Endpoints.Lists()[:fixedProtocols] {
		b = appendTexts(b, list)
	}
	b = appendTexts(b, o.Labels)
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(o.Weight)), uint64(o.MaxStreams))
	return append(b, boolByte(o.Static))
}

func readRegistration(r *reader) Origin {
	return Origin{
		ID:          OriginID(r.stringCopy()),
		Incarnation: Incarnation{Server: r.stringCopy(), Service: r.stringCopy(), PID: r.stringCopy()},
		DeviceID:    r.stringCopy(),
		IP:          r.stringCopy(),
		Endpoints:   Endpoints{RTMP: r.stringCopies(), HTTP: r.stringCopies(), API: r.stringCopies(), SRT: r.stringCopies(), RTC: r.stringCopies()},
		Labels:      r.stringCopies(),
		Weight:      r.uint32(),
		MaxStreams:  r.uint32(),
		Static:      r.bool(),
	}.Unpacked()
}

func (c SetUp) appendTo(b []byte) []byte {
	b = appendIncarnation(appendText(b, string(c.ID)), c.Incarnation)
	return appendText(append(b, boolByte(c.Up)), c.Reason)
}

func (c Drain) appendTo(b []byte) []byte     { return appendTime(appendText(b, string(c.ID)), c.Until) }
func (c DrainOver) appendTo(b []byte) []byte { return appendText(b, string(c.ID)) }
func (c Ready) appendTo(b []byte) []byte     { return appendText(b, string(c.ID)) }

func (c Weigh) appendTo(b []byte) []byte {
	return binary.AppendUvarint(appendText(b, string(c.ID)), uint64(c.Weight))
}

func (c RemoveOrigin) appendTo(b []byte) []byte { return appendText(b, string(c.ID)) }

func (c Found) appendTo(b []byte) []byte { return append(appendText(b, c.ID), c.Secret[:]...) }

func readFound(r *reader) Found {
	c := Found{ID: r.stringCopy()}
	copy(c.Secret[:], r.take(uint64(len(c.Secret))))
	return c
}

func (c AddCopy) appendTo(b []byte) []byte {
	b = appendText(appendFenced(b, c.Stream, c.Generation), string(c.To))
	return appendText(appendIncarnation(b, c.Incarnation), string(c.Replaces))
}

func (c StartCopy) appendTo(b []byte) []byte {
	return appendText(appendFenced(b, c.Stream, c.Generation), string(c.Origin))
}

func (c DropCopy) appendTo(b []byte) []byte {
	return appendText(appendText(appendFenced(b, c.Stream, c.Generation), string(c.Origin)), c.Failure)
}

func (c Evacuate) appendTo(b []byte) []byte { return Drain(c).appendTo(b) }

func (c Adopt) appendTo(b []byte) []byte {
	return appendIncarnation(appendText(appendStream(b, c.Stream), string(c.Origin)), c.Incarnation)
}
