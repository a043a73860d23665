// Package show gives each publication of a guarded stream an identity, which all peers share. See ADR 0062.
//
// A show begins when an encoder connects to a stream that is not published. So it lasts through moves, failovers
// and an encoder's return within its grace, or within a break. Origins use the same file names for the
// next show, so whatever HLS stores or signs under such a name also names the show.
package show

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"srsx/proxy"
)

// ID names a show: a digest of its stream, a dot, and the time of its start. It needs no escaping in a URL.
// The empty ID means that the show is not known, and nothing is checked against it.
type ID string

// width is added to the time in an ID, and keeps the number of its digits the same.
const width = 1 << 48

// idOf takes the start in Unix milliseconds.
func idOf(key string, began int64) ID { return ID(key + "." + strconv.FormatInt(width+began, 16)) }

// Unheard stands for a show that may have begun just now. It is of no stream.
func Unheard() ID { return idOf("", time.Now().UnixMilli()) }

// IsUnheard reports whether the ID is from [Unheard].
func (id ID) IsUnheard() bool { return id != "" && id.key() == "" }

// Precedes reports whether other is a later show of the same stream.
func (id ID) Precedes(other ID) bool {
	return id.key() == other.key() && id < other // times have a fixed width
}

// Start returns a text for the time at which the show began. That of a later show is greater, and that of no show is "0".
func (id ID) Start() string {
	_, start, _ := strings.Cut(string(id), ".")

	return cmp.Or(start, "0")
}

// Began returns that time, or zero.
func (id ID) Began() time.Time {
	start, err := strconv.ParseInt(id.Start(), 16, 64)
	if err != nil || start <= width {
		return time.Time{}
	}

	return time.UnixMilli(start - width)
}

var errExpired = fmt.Errorf("%w: the key or address has expired, and this may be a later show", proxy.ErrForbidden)

// CheckExpiry refuses a viewer that the rules may have admitted only as a reconnect. The error wraps [proxy.ErrForbidden].
func (id ID) CheckExpiry(grant proxy.Grant) error {
	if !grant.Until.IsZero() && grant.Until.Before(id.Began()) {
		return errExpired
	}

	return nil
}

func (id ID) key() string {
	key, _, _ := strings.Cut(string(id), ".")

	return key
}

// Show is the latest show of a stream. The zero value means that none is known. One without an ID can be over too.
type Show struct {
	ID     ID   `json:"id,omitempty"`
	IsOver bool `json:"over,omitempty"` // the stream has no publisher, or the operator has ended the show

	Began time.Time `json:"-"` // by the clock of the encoder's peer; zero if upstream has named the show
}

const overSuffix = ".over"

// String returns the text that a peer sends to an edge.
func (s Show) String() string {
	if s.IsOver {
		return string(s.ID) + overSuffix
	}

	return string(s.ID)
}

// Parse reads the result of [Show.String]. It returns the zero value for any other text.
func Parse(text string) Show {
	const maxID = 64 // bytes

	id, isOver := strings.CutSuffix(text, overSuffix)
	if len(id) > maxID || strings.Trim(id, "0123456789abcdef.") != "" {
		return Show{}
	}

	return Show{ID: ID(strings.Clone(id)), IsOver: isOver}
}
