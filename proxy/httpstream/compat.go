package httpstream

import (
	"github.com/prometheus/client_golang/prometheus"

	"srsx/proxy/edge"
	"srsx/proxy/hls"
	"srsx/proxy/hls/continuity"
)

// HintKey has moved to package hls.
type HintKey = hls.HintKey

// LoadHintKey has moved to package hls.
func LoadHintKey(file string) (HintKey, error) { return hls.LoadHintKey(file) }

// NewMetrics has moved to package hls.
func NewMetrics(registerer prometheus.Registerer) *hls.Metrics { return hls.NewMetrics(registerer) }

// Playlists has moved to s.HLS.
func (s *Server) Playlists() *continuity.Tracker { return s.HLS.Playlists() }

// Pulls has moved to s.HLS.
func (s *Server) Pulls() []edge.PullInfo { return s.HLS.Pulls() }

// HasViewers has moved to s.HLS.
func (s *Server) HasViewers() bool { return s.HLS.HasViewers() }
