package admin

import (
	"context"

	"srsx/proxy/admin/client"
	"srsx/proxy/admin/doctor"
)

// channelFindings names what will go wrong at a channel's next switch, and what is wrong already.
func channelFindings(ctx context.Context, all Channels) (findings []doctor.Finding) {
	channels, err := all.Describe(ctx, all.Names()...)
	if err != nil { // a channel has just been removed
		return []doctor.Finding{{Check: "channels", Level: doctor.Unknown, What: err.Error(), Do: "run srsx doctor again"}}
	}

	for _, c := range channels {
		warn := func(what, do string) {
			findings = append(findings, doctor.Finding{Check: "channel " + c.Display, Level: doctor.Warn, What: what, Do: do})
		}
		inspect := "srsx channel inspect " + c.Display + " shows each input and output"

		if c.State == client.ChannelOffAir || c.State == client.ChannelUnassigned || c.State == client.ChannelUnknown {
			warn("is "+c.State+": "+c.Reason, inspect)
		}
		for _, in := range c.Inputs {
			if in.Warning != "" {
				warn("input "+in.Name+": "+in.Warning, in.Advice)
			}
		}
		for _, out := range c.Outputs {
			if out.State == "down" {
				warn("output "+out.Name+" is down: "+out.Reason, "check its address and its key; the channel keeps trying")
			}
		}
	}
	return findings
}
