package srt

import (
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/srt/wire"
)

// parseWithoutKey returns a stream ID without its stream key, and that key's ID. The key may be the
// parameter "key", or stand for the stream's name.
func parseWithoutKey(keys streamkey.Keys, text string) (id wire.StreamID, keyID string, err error) {
	sent, err := wire.ParseStreamID(text)
	if err != nil {
		return id, "", err
	}

	key := keys.Show(text)
	if key.ID == "" {
		key = keys.ShowName(sent.Path)
	}

	id, err = wire.ParseStreamID(keys.Remove(text))

	mode := wire.Request
	if key.Publish {
		mode = wire.Publish
	}

	isForDirection := sent.Mode == wire.NoMode || sent.Mode == mode // else the access check refuses it
	if key.IsName(sent.Path) && isForDirection {
		id.Mode = mode
		id.Host = hostKey(key.Stream.VHost)
		id.Path = key.Stream.App + "/" + key.Stream.Name
		id.Query = key.KeepIn(id.Query)
	}

	return id, key.ID, err
}

// waitsForKey reports whether parseWithoutKey asks upstream about the stream ID of a conclusion.
func waitsForKey(keys streamkey.Keys, conclusion []byte) bool {
	text, _ := wire.StreamIDOf(conclusion) // newFlow reports these errors
	id, _ := wire.ParseStreamID(text)

	return keys.AsksUpstream(id.Path)
}
