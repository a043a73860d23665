package locate

import "time"

const (
	// ReportInterval is the time between two reports of an edge.
	ReportInterval = 500 * time.Millisecond
	// maxSilence is the age at which a report no longer counts. With its way here, that is within 3 s.
	maxSilence = 5 * ReportInterval
	// arrivalTime is what a viewer may take from the answer to its session at the edge.
	arrivalTime = time.Second
	// memory is how long the operator still sees an edge that fell silent.
	memory = 10 * time.Minute

	// missedTime is how long a redirected viewer may take to show in the reports of its edge.
	missedTime = 3 * time.Second
	// trialInterval is the time between two viewers that a peer sends to an unreached edge.
	trialInterval = 10 * time.Second
	// missMemory is how long viewers that did not arrive count against an edge.
	missMemory = 50 * time.Second

	// newsPause lets the reports of many outside edges share one message.
	newsPause = ReportInterval / 10
	// askTimeout bounds a wait for other peers, when a viewer, the operator or a shutdown waits too.
	askTimeout = time.Second
	// choosingTime is how long after its last choice an edge counts among the peers that choose.
	choosingTime = time.Minute
)
