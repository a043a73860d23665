package config

import (
	"fmt"

	"srsx/proxy/channel/mediafile"
)

// ExamineChannelFiles opens each file of the channels once. It returns an error for each that cannot be
// played, and the warnings about the others.
func (c *Config) ExamineChannelFiles() (warnings []string, errs []error) {
	seen := make(map[string]bool)
	for i, d := range c.definitions {
		for n, input := range d.Inputs {
			if input.File == "" || seen[input.File] {
				continue
			}
			seen[input.File] = true
			path := fmt.Sprintf("channels[%d]: inputs[%d]", i, n)
			remarks, err := c.examineFile(input.File)
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", path, err))
			}
			for _, remark := range remarks {
				warnings = append(warnings, path+": "+remark)
			}
		}
	}
	return warnings, errs
}

func (c *Config) examineFile(path string) (warnings []string, err error) {
	file, err := c.OpenChannelFile(path)
	if err != nil {
		return nil, err
	}
	media, err := mediafile.New(file)
	if err != nil {
		return nil, err
	}
	return media.Warnings(), media.Close()
}
