package edge

import "srsx/proxy/gate/show"

// Nothing in the media says which show it is of. A pull has the last group of pictures, and SRS holds the last frames of
// a show back until the next one begins. So the viewers of another show get a new pull.

// mayHaveOtherShow reports whether a new viewer could get media of another show than its own. The caller holds pulls.mu.
func (p *pull[S]) mayHaveOtherShow(admittedTo string) bool {
	if admittedTo == p.admittedTo || !p.hasMedia.Load() {
		return false
	}

	own := show.Parse(admittedTo)
	isOnAir := own.ID != "" && !own.IsOver
	hasWaitedForIt := isOnAir && show.Parse(p.admittedTo).IsOver && !p.firstMediaAt.Before(own.ID.Began())

	return !hasWaitedForIt
}

// retire leaves a pull to the viewers that it has. The caller holds pulls.mu.
func (p *pull[S]) retire() {
	delete(p.pulls.open, p.key)
	p.key.retired = p.req.serial
	p.pulls.open[p.key] = p

	if p.viewers == 0 {
		p.abandon()
	}
}
