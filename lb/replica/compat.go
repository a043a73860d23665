// Package replica is now part of lb/replicated.
package replica

import "context"

// TuneCollector does nothing.
func TuneCollector(context.Context) {}
