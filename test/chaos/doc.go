// Package chaos checks the guarantees of docs/internals/consistency.md while peers, disks, networks and
// clocks fail. [Run] starts the real binary on several virtual hosts, runs placement operations and
// media through all peers, injects a [Nemesis] and returns the violations. Each violation is a bug
// in the product or in this package.
package chaos
