package channel

import (
	"slices"

	"srsx/proxy/media/splice"
)

// resume starts each connection of an output with the headers and a key frame that the connection
// before it has not sent. The hub offers the last key frame, which a recording would get twice.
type resume struct {
	hasSent bool
	latest  uint32 // highest timestamp sent

	seeking       bool
	needsKeyFrame bool             // a picture was skipped
	headers       []splice.Message // held until the first frame
}

func (r *resume) restart() { *r = resume{hasSent: r.hasSent, latest: r.latest, seeking: true} }

// filter returns the part of a batch that is to be sent.
func (r *resume) filter(batch []splice.Message) []splice.Message {
	if r.seeking {
		batch = r.seek(batch)
	}
	for _, m := range batch {
		if m.Type != splice.Data && (!r.hasSent || int32(m.Timestamp-r.latest) > 0) {
			r.hasSent = true
			r.latest = m.Timestamp
		}
	}
	return batch
}

func (r *resume) seek(batch []splice.Message) []splice.Message {
	for i, m := range batch {
		role, _ := splice.Classify(m)
		ahead := millis(m.Timestamp - r.latest)
		isNew := !r.hasSent || ahead > 0
		canStart := role == splice.KeyFrame || !r.needsKeyFrame || ahead > longestRest
		switch {
		case role == splice.Header:
			r.headers = append(r.headers, m)
		case m.Type == splice.Data:
		case isNew && canStart:
			r.seeking = false
			return slices.Concat(r.headersAt(m.Timestamp), batch[i:])
		case m.Type == splice.Video:
			r.needsKeyFrame = true
		}
	}
	return nil
}

func (r *resume) headersAt(timestamp uint32) []splice.Message {
	headers := r.headers
	r.headers = nil
	for i := range headers {
		if headers[i].Type != splice.Data {
			headers[i].Timestamp = timestamp
		}
	}
	return headers
}
