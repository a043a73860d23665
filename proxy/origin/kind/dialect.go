package kind

import "slices"

// Dialect says how streams are addressed at an origin, and what habits it has. The zero value has the addresses of SRS 6.
type Dialect struct {
	// OnePartPaths means that "cam" is a path of its own. Otherwise it is live/cam, or no stream.
	OnePartPaths bool
	// EmptyNames means that an RTMP app without a name is a stream.
	EmptyNames bool
	// PlaysEmptyID means that an SRT caller without a stream ID is a player. Otherwise it is an encoder.
	PlaysEmptyID bool
	// LooseQueries means that parameters may also start at one of , & = or ... in an app or a name, and
	// that any of them which ends in vhost or domain chooses the vhost.
	LooseQueries bool
	// DottedNames means that cam.1 and cam.2 are two streams.
	DottedNames bool
	// FolderFiles is not nil if each stream has a folder with its path, and all files in it are the stream's.
	// It has the names that the origin gives to those files.
	FolderFiles FileNames
	// Sessions says how the origin may tie the files of such a folder to one viewer.
	Sessions Sessions
	// Playlists says where the origin has a stream's playlist.
	Playlists Layout
	// FragmentedHLS means that HLS has fMP4 segments and a playlist for each track, or may have.
	FragmentedHLS bool
	// MayRename means that a hook of the origin can give an encoder's stream another name, and no API tells of it.
	MayRename bool
	// NoFLV means that the product has no HTTP-FLV.
	NoFLV bool

	// LoginParameters are the names that carry a login in a player's address or SRT stream id.
	LoginParameters []string
	// TokenParameters may carry a login too, but operators also use these names for their own purposes.
	TokenParameters []string
	// ChecksTokens means that the origin is known to read its TokenParameters.
	ChecksTokens bool
	// NoLogins means that the product has no passwords for viewers, and hides no playlist from a peer.
	NoLogins bool
	// ReportsPublishers means that the peers learn of each publisher that comes to the origin directly.
	ReportsPublishers bool

	// HTTPPages and WebRTCPages mean that the port of HLS, or that of WHIP and WHEP, also has web pages.
	HTTPPages, WebRTCPages bool
	// PageQueries means that those pages may get a query, because it cannot select a stream.
	PageQueries bool

	// WHIP and WHEP are path templates with {vhost}, {app} and {stream}. Empty means SRS's paths.
	WHIP, WHEP string
	// JSONOnly means that WebRTC needs SRS's JSON API, so the peer translates WHIP and WHEP.
	JSONOnly bool

	// RTMP is also known without a profile, from the answer to connect.
	RTMP RTMPHabits
	// Multitrack means that an RTMP publisher may send several tracks of one type.
	Multitrack bool
	// NoG711 means that the origin drops G.711 from an RTMP publisher, or cuts that publisher.
	NoG711 bool
	// NoH265 means that the origin cannot serve H.265 from an RTMP publisher.
	NoH265 bool
	// NeedsCleanStart means that a recording is out of sync unless picture and sound begin together.
	NeedsCleanStart bool
	// DropsPlaylists means that a stream's HLS playlist goes with its publisher.
	DropsPlaylists bool

	// MisnamesFiles means that a stream's files get the name of its first request, such as cam.flv.
	MisnamesFiles bool
	// LocksStreams means that a publisher which comes just after the one before it has left makes the
	// stream busy for good.
	LocksStreams bool
	// KeepsOrphans means that a publisher whose host has died keeps the next one out.
	KeepsOrphans bool
	// AnswersEarly means that an RTMP publisher gets NetStream.Publish.Start before its password is checked.
	AnswersEarly bool
	// FLVOrTS means that the origin serves either HTTP-FLV or HTTP-TS, so a peer makes the second from the first.
	FLVOrTS bool
	// SettingFor names the setting that the origin needs for a format, or returns "". It may be nil.
	SettingFor func(Format) string
}

// RTMPHabits says how an origin treats an RTMP connection. The zero value is safe with every origin.
type RTMPHabits struct {
	// StartsAtOnce means that publish or play must not wait for the answer to createStream, which is always 1.
	StartsAtOnce bool
	// HoldsPlayers means that a player may come before the publisher, and is served from the first frame on.
	HoldsPlayers bool
	// Redirects means that a redirect may follow after the origin has accepted a player.
	Redirects bool
	// GuessesH264 means that the first picture decides whether the origin expects lengths or start codes.
	GuessesH264 bool
}

// FileNames is a set of names. Each element must be comparable, as a *regexp.Regexp is.
type FileNames []interface{ MatchString(name string) bool }

// Has reports whether the set has a name, which is without its folder.
func (f FileNames) Has(name string) bool {
	for _, pattern := range f {
		if pattern.MatchString(name) {
			return true
		}
	}

	return false
}

// EntryPlaylist is the playlist in a stream's folder at which a viewer starts.
const EntryPlaylist = "index.m3u8"

// Layout is the place of a stream's HLS playlist.
type Layout int

// The layouts.
const (
	ByName   Layout = iota // /live/cam.m3u8, unless the origin's settings choose the folder
	InFolder               // only /live/cam/index.m3u8
	Either                 // the origin itself redirects from one to the other
)

// Format is a way to play a stream that an origin can turn off.
type Format string

// The formats, as messages name them.
const (
	FLV    Format = "HTTP-FLV"
	HLS    Format = "HLS"
	TS     Format = "HTTP-TS"
	WebRTC Format = "WebRTC"
)

// Fleet says which addresses the origins take together. Its dialects are a [Union].
type Fleet struct {
	// Known has the addresses of the origins that have answered. It decides what a request is called.
	Known Dialect
	// Possible has every address while the fleet is unsettled. The access rules apply to all of them.
	Possible Dialect
	// Unsettled means that there is no origin, or that the kind of one is not known yet.
	Unsettled bool
}

// The features that a peer reports about its origins, so that an edge names streams as the peer does.
const (
	FeatureOnePartPaths = "one-part-paths"
	FeatureEmptyNames   = "empty-names"
	FeaturePlaysEmptyID = "plays-empty-id"
	FeatureFolders      = "folders"
	FeatureURLLogins    = "url-logins"
	FeatureURLTokens    = "url-tokens"
	FeatureLooseQueries = "loose-queries"
	FeatureUnsettled    = "unsettled"
)

// Features describes the fleet to an edge. It names no product.
func (f Fleet) Features() []string {
	features := []string{}
	for feature, has := range map[string]bool{
		FeatureOnePartPaths: f.Known.OnePartPaths,
		FeatureEmptyNames:   f.Known.EmptyNames,
		FeaturePlaysEmptyID: f.Known.PlaysEmptyID,
		FeatureFolders:      f.Known.FolderFiles != nil,
		FeatureURLLogins:    f.Known.LoginParameters != nil || f.Known.TokenParameters != nil,
		FeatureURLTokens:    f.Known.ChecksTokens,
		FeatureLooseQueries: f.Known.LooseQueries,
		FeatureUnsettled:    f.Unsettled,
	} {
		if has {
			features = append(features, feature)
		}
	}
	slices.Sort(features)
	return features
}

// SRSHostForTS is a vhost in the srs.conf that srsx shipped up to 0.7.0. No client may reach it, because it keeps
// the end of an earlier show.
const SRSHostForTS = "ts.srsx"
