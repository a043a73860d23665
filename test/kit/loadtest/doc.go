// Package loadtest sends media through a relay and measures loss and latency. It acts as both the
// clients and the origin of thousands of RTMP, HTTP-FLV and HLS sessions.
//
// It shares the machine with the relay, so it must use little CPU: one thread sends all paced
// frames, one reads all sockets, and neither allocates. Every frame carries its stream, sequence
// number, send time and checksum, which the receiver checks.
package loadtest
