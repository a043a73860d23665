package splice

// PresentationTime returns when a frame is shown, in ms. With B-frames that is after its timestamp.
func PresentationTime(m Message) uint32 { return m.Timestamp + compositionTime(m) }
