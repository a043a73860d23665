package wire

// Inducing is [Handshake.InductionRequest].
func (h Handshake) Inducing() Handshake { return h.InductionRequest() }

// Induced is [Handshake.InductionResponse].
func (h Handshake) Induced(cookie uint32) Handshake { return h.InductionResponse(cookie) }

// Induces is [Handshake.IsInductionResponse].
func (h Handshake) Induces() bool { return h.IsInductionResponse() }
