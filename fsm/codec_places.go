package fsm

import (
	"encoding/binary"
)

// Streams that are placed together usually share holder, vhost, app and origin, which
// are five times as long as their names. A batch therefore encodes a run of
// Place commands of one holder with each shared value written once:
//
//	kindPlaces           1 byte
//	count of commands    uvarint
//	holder
//	for each command:
//	  vhost and app      uvarint, numbered in order of first use;
//	                     on first use followed by the values
//	  name
//	  origin             uvarint, twice its number, plus 1 to publish;
//	                     on first use followed by id and incarnation
//
// Runs are accepted in a batch of any version, because stored logs have them under the header of version 1 too.

// target is an origin as Place names it.
type target struct {
	origin      OriginID
	incarnation Incarnation
}

// AppendCommands appends commands to a batch. The encoding does not depend on
// earlier commands of the batch, so a leader can concatenate proposals without decoding them.
func AppendCommands(b []byte, commands []Command) []byte {
	for len(commands) > 0 {
		run := countPlaces(commands)
		if run > 1 {
			b = appendPlaces(b, commands[:run])
		} else {
			b = commands[0].appendTo(append(b, byte(commands[0].kind())))
		}
		commands = commands[run:]
	}
	return b
}

// countPlaces returns the length of the leading run of Place commands with the same holder, or 1.
func countPlaces(commands []Command) int {
	first, ok := commands[0].(Place)
	if !ok {
		return 1
	}
	for i, c := range commands[1:] {
		if place, ok := c.(Place); !ok || place.Holder != first.Holder {
			return i + 1
		}
	}
	return len(commands)
}

func appendPlaces(b []byte, commands []Command) []byte {
	b = binary.AppendUvarint(append(b, byte(kindPlaces)), uint64(len(commands)))
	paths := dictionary[Stream]{}
	targets := dictionary[target]{}
	for i, c := range commands {
		place, _ := c.(Place)
		if i == 0 {
			b = appendHolder(b, place.Holder)
		}
		path := Stream{VHost: place.Stream.VHost, App: place.Stream.App}
		number, added := paths.number(path)
		b = binary.AppendUvarint(b, number)
		if added {
			b = appendText(appendText(b, path.VHost), path.App)
		}
		b = appendText(b, place.Stream.Name)
		to := target{place.Origin, place.Incarnation}
		number, added = targets.number(to)
		b = binary.AppendUvarint(b, number<<1|uint64(boolByte(place.Publish)))
		if added {
			b = appendIncarnation(appendText(b, string(to.origin)), to.incarnation)
		}
	}
	return b
}

// readPlaces decodes a run of at most limit Place commands.
func readPlaces(r *reader, commands []Command, limit int) []Command {
	count := r.below(uint64(limit)+1, "count of places")
	if count < 2 {
		r.fail("a single command as several")
	}
	holder := r.holder()
	var paths []Stream
	var targets []target
	for range count {
		place := Place{Stream: readShared(r, &paths, "number of vhost and app", (*reader).path), Holder: holder}
		place.Stream.Name = r.string()
		numbered := r.below(2*uint64(len(targets))+2, "number of origin")
		if numbered>>1 == uint64(len(targets)) {
			targets = append(targets, target{OriginID(r.string()), r.incarnation()})
		}
		to := targets[numbered>>1]
		place.Origin = to.origin
		place.Incarnation = to.incarnation
		place.Publish = numbered&1 != 0
		if r.err != nil {
			return commands
		}
		commands = append(commands, place)
	}
	return commands
}
