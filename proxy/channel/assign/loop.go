package assign

import "slices"

// FindLoop returns a path of channels that leads from start back to it, with start at both ends, or nil.
// reads returns the streams that a channel has as inputs, and nothing for any other stream.
func FindLoop(start string, reads func(stream string) []string) []string {
	readBy := make(map[string]string) // the channel through which the search has reached a stream
	for queue := []string{start}; len(queue) > 0; queue = queue[1:] {
		for _, input := range reads(queue[0]) {
			_, seen := readBy[input]
			if seen {
				continue
			}
			readBy[input] = queue[0]
			if input == start {
				return pathTo(start, readBy)
			}
			queue = append(queue, input)
		}
	}
	return nil
}

func pathTo(start string, readBy map[string]string) []string {
	path := []string{start}
	for at := readBy[start]; at != start; at = readBy[at] {
		path = append(path, at)
	}
	path = append(path, start)
	slices.Reverse(path)
	return path
}
