package fsm

// Of returns the endpoints that serve p, none when the origin does not.
func (e Endpoints) Of(p Protocol) []string {
	if p >= ProtocolCount {
		return nil
	}

	return *e.fields()[p]
}

// EndpointsFrom returns the endpoints that a function gives for each protocol.
func EndpointsFrom(of func(Protocol) []string) (e Endpoints) {
	for p, field := range e.fields() {
		*field = of(Protocol(p))
	}

	return e
}

// With returns a copy that has other endpoints for one protocol, which must be known.
func (e Endpoints) With(p Protocol, list []string) Endpoints {
	*e.fields()[p] = list

	return e
}

// Lists returns the endpoints of all protocols, in the order of [Protocol].
func (e Endpoints) Lists() [][]string {
	lists := make([][]string, ProtocolCount)
	for p, field := range e.fields() {
		lists[p] = *field
	}

	return lists
}

// First returns the first protocol that is served.
func (e Endpoints) First() (p Protocol) {
	for p < ProtocolCount-1 && len(e.Of(p)) == 0 {
		p++
	}

	return p
}

// Protocols returns those that are served.
func (e Endpoints) Protocols() (served Protocols) {
	for p, field := range e.fields() {
		if len(*field) > 0 {
			served = served.With(Protocol(p))
		}
	}

	return served
}

// Serves reports whether all of some protocols are served.
func (e Endpoints) Serves(wanted Protocols) bool { return wanted&^e.Protocols() == 0 }
