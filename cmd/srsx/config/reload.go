package config

import "slices"

// NeedsRestart returns the names of the settings that differ in next and that a reload cannot apply.
// A reload applies all sections.
func (c *Config) NeedsRestart(next *Config) (names []string) {
	for _, s := range Settings[Config]() {
		if !s.Reloads && c.values[s.name()].text != next.values[s.name()].text {
			names = append(names, s.name())
		}
	}
	slices.Sort(names)
	return names
}
