package loadtest

import "testing"

func TestAllFramesArrive(t *testing.T) {
	d := Start(t)
	for name, c := range map[string]Clients{
		"publish": {Kind: Publish, Addr: d.RTMP}, "play": {Kind: Play, Addr: d.RTMP}, "flv": {Kind: FLV, Addr: d.HTTP},
	} {
		for load, l := range map[string]Load{"paced": Stream(2), "unpaced": {Frame: 16384}} {
			t.Run(name+"/"+load, func(t *testing.T) {
				c.Count = 4
				c.AtOnce = 2
				s := d.Open(t, c)
				defer s.Close()
				stop := s.Start(l)
				s.meter.await(t, map[bool]int{true: 20, false: 2000}[l.PerSecond > 0])
				lost := stop()
				got := s.Take()
				if lost+got.Lost+got.Bad > 0 || got.Bytes < got.Frames*1000 {
					t.Errorf("%d frames, %d bytes, %d lost, %d bad; want none lost, none bad", got.Frames, got.Bytes, lost+got.Lost, got.Bad)
				}
				if heard := s.all[0].nextSound > 0; heard != l.Sound {
					t.Errorf("sound has arrived: %t, want %t", heard, l.Sound)
				}
			})
		}
	}
}
