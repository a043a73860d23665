package detect

import (
	"context"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/kind"
)

func (d *Detector) newWorkarounds() map[kind.Kind]kind.Workarounds {
	all := make(map[kind.Kind]kind.Workarounds)
	for _, k := range products() {
		if faulty, ok := k.(kind.WithWorkarounds); ok {
			all[k] = faulty.NewWorkarounds(d, d.config.Uplink)
		}
	}

	return all
}

// Workarounds returns those of an origin's kind. It is never nil.
func (d *Detector) Workarounds(o lb.Origin) kind.Workarounds {
	if found, ok := d.workarounds[d.Of(o).Kind]; ok {
		return found
	}

	return kind.NoWorkarounds{}
}

// BeforeDial calls [kind.Workarounds.BeforeDial] of each product, and returns the first error.
func (d *Detector) BeforeDial(ctx context.Context, o lb.Origin, r proxy.Request) error {
	for _, w := range d.workarounds {
		if err := w.BeforeDial(ctx, o, r); err != nil {
			return err
		}
	}

	return nil
}
