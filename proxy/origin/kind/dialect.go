package kind

// Dialect says how streams are addressed at an origin. The zero value is that of SRS 6.
type Dialect struct {
	// OnePartPaths means that "cam" is a path of its own. Otherwise it is live/cam, or no stream.
	OnePartPaths bool
	// DottedNames means that cam.1 and cam.2 are two streams.
	DottedNames bool
	// IsFolderFile is set if each stream has a folder with its path, and all files in it are the stream's.
	// It reports whether the origin gives a file this name.
	IsFolderFile func(name string) bool

	// WHIP and WHEP are path templates with {vhost}, {app} and {stream}. Empty means SRS's paths.
	WHIP, WHEP string
	// JSONOnly means that WebRTC needs SRS's JSON API, so the peer translates WHIP and WHEP.
	JSONOnly bool
	// OwnICE means that the origin chooses its ICE credentials, whatever the query says.
	OwnICE bool

	// MisnamesFiles means that a stream's files get the name of its first request, such as cam.flv.
	MisnamesFiles bool
}

// The features that a peer reports about its origins, so that an edge names streams as the peer does.
const (
	FeatureOnePartPaths = "one-part-paths"
	FeatureFolders      = "folders"
)

// Features returns the parts of a dialect that decide which stream an address names.
func (d Dialect) Features() []string {
	features := []string{}
	if d.OnePartPaths {
		features = append(features, FeatureOnePartPaths)
	}
	if d.IsFolderFile != nil {
		features = append(features, FeatureFolders)
	}
	return features
}
