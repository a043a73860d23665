package hls

import (
	"context"
	"net/http"
	"path"
	"time"

	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/store"
)

// A login is the Authorization header of a viewer. An edge sends none upstream until upstream answers
// 401. It then keeps what it fetches with a login apart from what is public (RFC 9111 section 3.5),
// and gives it to each viewer whose own login upstream accepts. To find that out, it requests the playlist
// that was refused with that login.
const maxLocked = 1 << 14 // playlists

// lookUpByHeader is lookUp with the viewer's login, if it has one.
func (r *request) lookUpByHeader() lookup {
	if login := r.Header["Authorization"]; len(login) > 0 {
		return r.lookUpWithLogin(login[0])
	}

	return r.lookUpVariant()
}

// lookUpWithLogin is lookUp for a viewer that has a login.
func (r *request) lookUpWithLogin(login string) lookup {
	locks := r.server.locks
	folder := fetch.Digest(r.Stream.String(), r.resource.vhost, path.Dir(r.URL.Path), string(r.resource.viewer[:]))
	locked, known := locks.Get(folder)
	if !known {
		found := r.lookUpVariant()
		if found.err != nil || found.status != http.StatusUnauthorized || found.otherForm != "" {
			return found
		}

		if !r.IsPlaylist { // no playlist shows which other viewers may have it
			r.resource = r.resource.withLogin(login)
			return lookup{item: found.item, err: errUncacheable}
		}

		found.item.Release()
		locked = r.resource
	}

	verdict := r.checkLogin(locked.withLogin(login))
	if verdict.err != nil {
		return verdict
	}
	if verdict.status != http.StatusOK {
		if !fetch.IsDenial(verdict.status) {
			locks.Remove(folder) // that playlist is gone, and the others need not be
		}
		return verdict
	}

	verdict.item.Release()
	if !known {
		locks.Add(folder, locked)
	}

	r.resource = r.resource.withLogin(login)
	return r.lookUpVariant()
}

// withLogin returns the file as the viewers with a login share it. A key may be for one user only.
func (r *resource) withLogin(login string) *resource {
	variant := "login " + r.stream.String()
	if r.mayChange() {
		variant += link.Separator + string(new(fetch.Digest(login))[:])
	}
	return r.withHeader(http.Header{"Authorization": {login}}, variant)
}

// checkLogin returns an entry whose status is 200 if upstream accepts the login of a playlist.
func (r *request) checkLogin(locked *resource) lookup {
	user := fetch.Digest(locked.login)
	return r.get(locked.key+link.Separator+"user "+string(user[:]), func(ctx context.Context, item *store.Item, last any) error {
		previous := entryOf(last)
		verdict, err := locked.askUpstream(ctx)
		isAnswered := err == nil && (verdict.status == http.StatusOK || fetch.IsDenial(verdict.status))
		wasValid := previous != nil && previous.status == http.StatusOK && time.Since(previous.created) < loginGrace
		ttl := recheckTTL
		switch {
		case !isAnswered && wasValid:
			verdict = previous
			ttl = briefTTL
		case err != nil:
			return err
		case verdict.status != http.StatusOK:
			return item.Begin(verdict, 0, briefTTL)
		}

		return item.Keep(verdict, ttl)
	})
}

// askUpstream requests a playlist only for its status. A redirect counts as 200.
func (r *resource) askUpstream(ctx context.Context) (*entry, error) {
	pull, err := r.server.gate.EnterPull(ctx, r.source, r.client)
	if err != nil {
		return nil, err
	}
	defer r.server.gate.Leave(pull)

	poll := r.newPoll(nil)
	defer poll.Close()

	poll.Via = pull
	err = poll.Run(ctx)
	if err != nil {
		return nil, err
	}

	verdict := reply{status: poll.Response.Status}
	if verdict.status < http.StatusBadRequest {
		verdict.status = http.StatusOK
	}

	return r.newEntry(&verdict, poll.Response), nil
}
