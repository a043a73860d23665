package srt

import (
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy/session/streamkey"
	"srsx/proxy/srt/wire"
)

// takeStreamKey returns a stream ID without its stream key, and that key's ID. The key may be the
// parameter "key", or stand for the stream's name. A secret that this peer does not know stays where
// it is: the next hop may be a peer that knows it.
func takeStreamKey(keys streamkey.Keys, text string) (public, keyID string) {
	secret := streamkey.Find(text)
	key, err := keys.Verify(secret)
	if err != nil {
		return text, ""
	}
	text, _ = streamkey.Cut(text)
	id, err := wire.ParseStreamID(text)
	if err != nil || path.Base(strings.TrimSpace(id.Path)) != secret {
		return text, key.ID
	}
	namesDirection := wire.HasAction(text) || strings.Contains(text, "m=")
	if namesDirection && id.Publish != key.Publish {
		return text, key.ID // the access check refuses it
	}
	return streamIDOfKey(key, id.Query), key.ID
}

// streamIDOfKey names the stream and the direction of a key, and keeps the caller's parameters.
func streamIDOfKey(key streamkey.Key, query string) string {
	fields := []string{"r=" + key.Stream.App + "/" + key.Stream.Name, "m=request"}
	if key.Publish {
		fields[1] = "m=publish"
	}
	if key.Stream.VHost != lb.DefaultVHost {
		fields = append(fields, "h="+key.Stream.VHost)
	}
	if query != "" {
		fields = append(fields, strings.Split(query, "&")...)
	}
	return wire.KeysMark + strings.Join(fields, ",")
}
