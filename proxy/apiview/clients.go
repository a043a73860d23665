package apiview

// Reason says why a client was not served. The codes are stable, and package outcome lists them.
type Reason string

// Clients says how the encoders and viewers of all peers and edges fare.
type Clients struct {
	Served int `json:"served"` // the number of clients that are served now

	Refused int `json:"refused"` // the number refused before any media, in the last minute
	Cut     int `json:"cut"`     // the number cut off in the last minute
	Waiting int `json:"waiting"` // the number that were connected without media, in the last minute

	// Bad means that an encoder was failed, or one client for each 100 that are served. The shipped alert has
	// the same rule.
	Bad bool `json:"bad"`

	// The most frequent reason. These are empty if no client was failed.
	Reason Reason `json:"reason,omitempty"` // the code of the most frequent reason, such as no-origin or no-room
	Text   string `json:"text,omitempty"`   // the most frequent reason for people, with an example
	Do     string `json:"do,omitempty"`     // the next step for the operator
}
