package gossip

import (
	"encoding/binary"
	"errors"
	"time"

	"srsx/fsm/wire"
)

// departure is a tombstone: the peer left or was removed at this epoch. It overrides stale gossip
// about that run and earlier ones. Only a later epoch clears it.
type departure struct {
	epoch uint64
	at    time.Time // local time of receipt
}

const (
	departuresLayout = 1
	departureSize    = 16 + 8 // id, epoch
	// maxDepartures bounds one message. Departures are rare and expire after three days.
	maxDepartures = 1024
)

var errDepartures = errors.New("list of departed peers is malformed")

// encodeDepartures writes the layout byte, then each id and epoch.
func encodeDepartures(departed map[string]departure) []byte {
	b := []byte{departuresLayout}
	for id, d := range departed {
		if len(b) > maxDepartures*departureSize {
			break
		}
		b = appendUUID(b, id)
		b = binary.BigEndian.AppendUint64(b, d.epoch)
	}
	return b
}

// decodeDepartures returns the departed epochs by peer id.
func decodeDepartures(b []byte) (map[string]uint64, error) {
	if len(b) == 0 || b[0] != departuresLayout || (len(b)-1)%departureSize != 0 || len(b) > 1+maxDepartures*departureSize {
		return nil, errDepartures
	}
	r := &wire.Reader{Rest: b[1:]}
	epochs := make(map[string]uint64)
	for len(r.Rest) > 0 {
		id := readUUID(r)
		epochs[id] = binary.BigEndian.Uint64(r.Take(8))
	}
	return epochs, nil
}
