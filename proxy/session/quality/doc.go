// Package quality answers why a stream stutters. It reads the meters of a peer's sessions, keeps five
// minutes of history, and names the part of the route that is at fault. See docs/health.md.
package quality
