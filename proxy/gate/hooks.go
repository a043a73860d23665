package gate

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/tracing"
)

// question is one admission by the hooks, which know one stream at a time.
type question struct {
	verdict

	gate    *Gate
	id      uint64
	request proxy.Request
}

// askHooks asks about all that a request may mean.
func (g *Gate) askHooks(ctx context.Context, id uint64, req proxy.Request) (_ verdict, err error) {
	if req.Permit != nil && !continuesViewer(&req) && len(req.Aliases)+len(req.Forms) == 0 && req.Unclear == nil {
		return verdict{}, nil
	}
	done := tracing.Step(ctx, "hooks")
	defer func() { done(err) }()
	q := question{gate: g, id: id, request: req}
	err = q.askAll(ctx)
	if err != nil {
		req.NeverPublished = g.isPublished(req.Stream)
		g.notifyHooks(id, req, q.hooked, proxy.Usage{})
		return verdict{}, err
	}
	return q.verdict, nil
}

// continuesViewer reports whether a viewer with an id goes on in a new session: at another peer, after a
// hot restart or after a pause. The hooks have admitted it already, but must hear what it uses.
func continuesViewer(req *proxy.Request) bool {
	return req.Permit != nil && req.Viewer != "" && !req.Publish
}

func (q *question) askAll(ctx context.Context) error {
	r := q.request
	hooks := q.gate.admission
	decides := hooks.Decides(r.Publish)
	if r.Unclear != nil && decides {
		return fmt.Errorf("%w: %w", proxy.ErrForbidden, r.Unclear) // no hook can be asked about every stream
	}
	if r.Permit == nil {
		err := q.ask(ctx, r.AsWritten())
		if err != nil {
			return err
		}
	}
	if continuesViewer(&r) {
		r.Continues = true
		_, err := hooks.Admit(ctx, q.id, r)
		if err != nil {
			return err
		}
		q.hooked = append(q.hooked, r.Stream)
	}
	if !decides {
		return nil
	}
	aliases := r.Aliases
	if !r.Publish && r.Permit == nil && q.gate.isPublished(r.Stream) {
		aliases = append([]lb.Stream{r.Stream}, aliases...) // the player gets this one
	}
	for _, alias := range aliases {
		err := q.ask(ctx, alias)
		if err != nil {
			return asOtherStream(err)
		}
	}
	return q.askForms(ctx)
}

// askForms asks about the names that some origins derive from the written one. A hook may refuse
// john because it guards that stream, or because it allows only listed names such as john.doe. A
// made-up name tells them apart: if the hook refuses that too, its permission for john.doe is for
// exactly that name, and stands.
func (q *question) askForms(ctx context.Context) error {
	r := q.request
	// A viewer by HTTP does not wait for a later publisher, so only placed streams can reach it.
	onlyPlaced := r.Protocol == lb.HTTP && q.gate.isPublished(r.Stream)
	for _, form := range r.Forms {
		if onlyPlaced && q.gate.isNew(form) {
			continue
		}
		err := q.ask(ctx, form)
		if errors.Is(err, proxy.ErrForbidden) {
			allowsOnlyListed := q.refusesMadeUpName(ctx)
			if allowsOnlyListed {
				return nil
			}
		}
		if err != nil {
			return asOtherStream(err)
		}
	}
	return nil
}

func (q *question) refusesMadeUpName(ctx context.Context) bool {
	probe := q.request
	probe.Continues = false
	probe.Stream = probe.AsWritten()
	probe.Stream.Name = "probe" + strings.ToLower(rand.Text()[:10]) + probe.Stream.Name
	_, err := q.gate.admission.Admit(ctx, q.id, probe)
	if err == nil {
		q.gate.admission.Left(q.id, probe, proxy.Usage{})
	}
	return errors.Is(err, proxy.ErrForbidden)
}

// ask asks about one stream, once.
func (q *question) ask(ctx context.Context, stream lb.Stream) error {
	if slices.Contains(q.hooked, stream) {
		return nil
	}
	r := q.request
	r.Continues = r.Continues && (stream == r.Stream || stream == r.AsWritten())
	r.Stream = stream
	confirmed, err := q.gate.admission.Admit(ctx, q.id, r)
	if err != nil {
		return err
	}
	if len(q.hooked) == 0 && confirmed {
		q.grant.By = proxy.ByHook
	}
	q.hooked = append(q.hooked, stream)
	return nil
}

func asOtherStream(err error) error {
	return fmt.Errorf("an origin may read the request as another stream: %w", err)
}

// notifyHooks tells the hooks that a client has left the streams that they admitted it for. Another
// publisher's stream does not end with it. Only the first stream gets the usage, so that sums are right.
func (g *Gate) notifyHooks(id uint64, req proxy.Request, streams []lb.Stream, used proxy.Usage) {
	for i, stream := range streams {
		left := req
		left.Stream = stream
		if i > 0 && stream != req.Stream && g.isPublished(stream) {
			left.NeverPublished = true
		}
		g.admission.Left(id, left, used)
		used = proxy.Usage{}
	}
}
