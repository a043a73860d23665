// Package spelling checks that a key guards its stream, however a client spells the stream's address.
//
// Each test starts a real origin and the srsx binary in front of it. Clients without the key then
// send seeded spellings of guarded addresses. The test does not predict how an origin reads them.
// The origin is the judge, in two ways:
//
//   - Players ask for live streams, whose frames carry a marker. The marker must not arrive.
//   - Each publisher, and each WebRTC player, asks for an idle stream with a number of its own, such
//     as live/cam700123. The origin reports the stream of each client to the test. It must not report
//     that stream, and must not write that stream's playlist.
//
// Controls show that the judge can see: clients with the key, and clients of open streams, must
// succeed through the peer if they succeed at the origin alone.
//
// A failure prints a command that sends its spelling alone. If the spelling needs state that other
// spellings have left in the peer, run that command without -only.
//
// Package realorigin says how to name the binaries of SRS and MediaMTX.
package spelling
