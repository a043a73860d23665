package apiview

// Reason says why a client was not served. The codes are stable, and package outcome lists them.
type Reason string

// Clients says how the encoders and viewers of all peers and edges fare.
type Clients struct {
	Served int `json:"served"` // now

	// In the last [Memory].
	Refused int `json:"refused"`
	Cut     int `json:"cut"`
	Waiting int `json:"waiting"`

	// Bad means that an encoder was failed, or one client for each 100 that are served. The shipped alert has
	// the same rule.
	Bad bool `json:"bad"`

	// The most frequent reason. These are empty if no client was failed.
	Reason Reason `json:"reason,omitempty"`
	Text   string `json:"text,omitempty"` // for people, with an example
	Do     string `json:"do,omitempty"`   // the next step
}
