package fsm

// GiveBack does nothing.
func (*State) GiveBack([]Result) {}
