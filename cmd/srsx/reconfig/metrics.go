package reconfig

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/proxy/admin/client"
)

const (
	// maxAskers is the largest group in which every peer compares all peers for its metrics. In a larger
	// one only the leader does, so that the calls do not grow with the square of the peers.
	maxAskers = 16
	// scrapeTTL bounds the calls that requests for /metrics cause; they need no token.
	scrapeTTL = time.Second
)

// scrapeCache is the last comparison for the metrics.
type scrapeCache struct {
	mu    sync.Mutex
	at    time.Time
	peers []client.PeerConfig
}

// Collect implements [prometheus.Collector].
func (m *Manager) Collect(metrics chan<- prometheus.Metric) {
	s := m.state.Load()
	gauge := func(name, help string, value int, labels prometheus.Labels) {
		metrics <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), prometheus.GaugeValue, float64(value))
	}
	gauge("srsx_config_version", "Version of the shared configuration in force; 0: none.", s.version.Number, nil)
	gauge("srsx_config_reload_failed", "1 from a failed reload until one succeeds.", oneIfFailed(s.reloadError), nil)
	gauge("srsx_config_missing", "1 while the peer refuses clients, because it lacks the shared configuration.", oneIfFailed(s.held()), nil)
	for _, p := range m.comparedPeers() {
		if !p.Silent {
			gauge("srsx_config_drift", "Sections and settings in which a member differs from most peers.", len(p.Differs), prometheus.Labels{"member": p.Name})
		}
	}
}

// Describe implements [prometheus.Collector]. It describes nothing, because the members change.
func (*Manager) Describe(chan<- *prometheus.Desc) {}

func (m *Manager) comparedPeers() []client.PeerConfig {
	if g := m.config.Group; len(g.Names()) > maxAskers && !g.Leads() {
		return nil
	}
	c := &m.scraped
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.at) >= scrapeTTL {
		ctx, cancel := context.WithTimeout(context.Background(), statusTimeout/2) // a frozen peer delays the scrape
		defer cancel()
		c.peers = m.Peers(ctx)
		c.at = time.Now()
	}
	return c.peers
}

func oneIfFailed(err error) int {
	if err != nil {
		return 1
	}
	return 0
}
