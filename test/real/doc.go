// Package real runs whole shows on real origins: an encoder, viewers of every protocol, and events
// such as a drain or a crash. A decoder then holds each viewer to the table in docs/reference/promises.md.
//
// Each show also runs against one origin without srsx. What goes wrong there too is the origin's fault.
//
// A channel show has two encoders, a slate and outputs. It is held to the table in
// docs/reference/channels.md.
//
// test/tools/suites.sh says which tests belong to make test-all, make gate and make explore.
package real
