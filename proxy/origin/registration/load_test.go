package registration

import (
	"encoding/json"
	"testing"
	"time"

	"srsx/lb"
)

func TestLoadIsThatOfTheProcess(t *testing.T) {
	for summaries, want := range map[string]lb.Load{
		`{"data":{"self":{"cpu_percent":1.02},"system":{"cpu_percent":0.0625,"conn_srs":7}}}`: {
			CPUPercent: 100, HostCPUPercent: 6.25, Connections: 7, DefaultMaxConnections: 1000,
		},
		`{"data":{"self":{"cpu_percent":-1},"system":{"cpu_percent":1e308,"conn_srs":-7}}}`: {HostCPUPercent: 100, DefaultMaxConnections: 1000},
		`{"cpu_percent":0.5,"conn_srs":7}`:                                                  {CPUPercent: 50, Connections: 7},
		`{"cpu_percent":-1,"conn_srs":-7}`:                                                  {},
	} {
		var report loadReport
		if err := json.Unmarshal([]byte(summaries), &report); err != nil || report.load == nil {
			t.Fatalf("%s: %v, %v", summaries, report.load, err)
		}
		report.load.At = time.Time{}
		if *report.load != want {
			t.Errorf("%s: %+v; want %+v", summaries, *report.load, want)
		}
	}
}
