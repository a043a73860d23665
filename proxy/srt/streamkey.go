package srt

import (
	"strings"

	"srsx/lb"
	"srsx/proxy/session/streamkey"
	"srsx/proxy/srt/wire"
)

// takeStreamKey returns a stream ID without its stream key, and that key's ID. The key may be the
// parameter "key", or stand for the stream's name.
func takeStreamKey(keys streamkey.Keys, text string) (public, keyID string) {
	key := keys.Show(text)
	id, err := wire.ParseStreamID(text)
	if key.ID == "" {
		key = keys.ShowName(id.Path)
	}

	namesDirection := wire.HasAction(text) || strings.Contains(text, "m=")
	isForDirection := !namesDirection || id.Publish == key.Publish // else the access check refuses it
	if err == nil && key.IsName(id.Path) && isForDirection {
		text = streamIDOfKey(key.Key, key.KeepIn(id.Query))
	}
	return keys.Remove(text), key.ID
}

// waitsForKey reports whether takeStreamKey asks upstream about the stream ID of a conclusion.
func waitsForKey(keys streamkey.Keys, conclusion []byte) bool {
	text, _ := wire.StreamIDOf(conclusion) // newFlow reports these errors
	id, _ := wire.ParseStreamID(wire.UnescapeMark(text))

	return keys.AsksUpstream(id.Path)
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
