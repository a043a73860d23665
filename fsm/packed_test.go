package fsm

import (
	"bytes"
	"reflect"
	"testing"
)

func TestFurtherEndpointsAreStoredAsALabel(t *testing.T) {
	rtmp := []string{"h:1935"}
	o := Origin{ID: "a", Endpoints: Endpoints{RTMP: rtmp, RTSP: []string{"h:8554", "[::1]:554"}}, Labels: []string{"eu", "srsx:later=h:1"}}
	atOlderPeer := Origin{ID: "a", Endpoints: Endpoints{RTMP: rtmp}, Labels: []string{"eu", "srsx:later=h:1", "srsx:rtsp=h:8554,[::1]:554"}}

	stored := appendRegistration(nil, o)
	if want := appendRegistration(nil, atOlderPeer); !bytes.Equal(stored, want) {
		t.Errorf("stored %q; want %q, as an older peer writes it again", stored, want)
	}

	if got := readRegistration(&reader{text: string(stored)}); !reflect.DeepEqual(got, o) {
		t.Errorf("read %+v; want %+v", got, o)
	}
}
