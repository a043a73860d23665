package proxy

// Audience says which viewers may play a stream, as far as a shared cache must know.
type Audience int

// The audiences, from the widest to the narrowest.
const (
	Everyone     Audience = iota
	Admitted              // clients with a key, a signature or a hook's consent, from any network
	SomeNetworks          // some networks are refused whatever they show
)
