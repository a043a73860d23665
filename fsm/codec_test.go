package fsm

import (
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// update rewrites the golden files. Use it only for an unreleased version.
var update = flag.Bool("update", false, "write the golden files")

var epoch = time.UnixMilli(1_700_000_000_000).UTC()

func incarnation(pid string) Incarnation {
	return Incarnation{Server: "vid-1", Service: "svc-1", PID: pid}
}

func named(name string) Stream { return Stream{VHost: DefaultVHost, App: "live", Name: name} }

func origin(id string) Origin {
	return Origin{
		ID: OriginID(id), Incarnation: incarnation("1"), IP: "10.0.0.1", Weight: DefaultWeight,
		Endpoints: Endpoints{RTMP: []string{"10.0.0.1:1935"}},
	}
}

// fullOrigin sets every field of a registration.
func fullOrigin(id string) Origin {
	return Origin{
		ID: OriginID(id), Incarnation: incarnation("2"), DeviceID: "rack-3", IP: "2001:db8::1",
		Endpoints: Endpoints{
			RTMP: []string{"[2001:db8::1]:1935", "10.0.0.2:1935"},
			HTTP: []string{"10.0.0.2:8080"},
			API:  []string{"10.0.0.2:1985"},
			SRT:  []string{"udp://10.0.0.2:10080"},
			RTC:  []string{"udp://10.0.0.2:8000", "tcp://10.0.0.2:8000"},
		},
		Labels: []string{"big", "eu"}, Weight: 300, MaxStreams: 5000, Static: true,
	}
}

var (
	peerA = Holder{Peer: "6fa3c9a2-5a1c-4a4e-9d0a-0b1f9f6f8a01", Epoch: 7}
	peerB = Holder{Peer: "b", Epoch: 1 << 60}
)

// everyLog is a log that has every command, refused ones too, as batches.
func everyLog() [][]Command {
	return [][]Command{
		{Found{ID: "0b9b3a0e-0000-4000-8000-000000000001", Secret: Secret{1, 2, 3, 31: 0xff}}},
		{PutOrigin{Origin: origin("o1")}, PutOrigin{Origin: fullOrigin("o2")}, PutOrigin{Origin: origin("o3")}},
		{
			Place{Stream: named("cam"), Origin: "o1", Incarnation: incarnation("1"), Holder: peerA, Publish: true},
			Place{Stream: named("cam"), Origin: "o2", Incarnation: incarnation("2"), Holder: peerB},
			Place{Stream: Stream{VHost: "tv.example.com", App: "live/hd", Name: "ü"}, Origin: "o2", Incarnation: incarnation("2"), Holder: peerB},
			Place{Stream: named("undone"), Origin: "o1", Incarnation: incarnation("1"), Holder: peerA},
			Place{Stream: named("moved"), Origin: "o1", Incarnation: incarnation("1"), Holder: peerA},
			Place{Stream: named("lost"), Origin: "o1", Incarnation: incarnation("1"), Holder: peerB},
			Place{Stream: named("nowhere"), Origin: "unknown", Incarnation: incarnation("1"), Holder: peerB},
			Place{Stream: named("drained"), Origin: "o3", Incarnation: incarnation("1"), Holder: peerA},
		},
		{
			Unpublish{Stream: named("cam"), Generation: 5},
			Release{Stream: named("cam"), Generation: 5, Holder: peerA},
			Undo{Stream: named("undone"), Generation: 8, Holder: peerA},
			Move{Stream: named("moved"), To: "o2", Incarnation: incarnation("2")},
			PeerGone{Holder: peerB},
			Expire{Stream: named("moved"), Generation: 16},
			Drain{ID: "o3", Until: epoch.Add(time.Second)},
			Drain{ID: "o2"},
			Ready{ID: "o2"},
			Weigh{ID: "o1", Weight: 50},
			SetUp{ID: "o1", Incarnation: incarnation("1"), Up: false, Reason: "silent for 30s"},
		},
		{
			DrainOver{ID: "o3"},
			RemoveOrigin{ID: "o3"},
			Forget{Stream: named("lost")},
			SetUp{ID: "o1", Incarnation: incarnation("1"), Up: true, Reason: "probe answered"},
			Place{Stream: named("late"), Origin: "o1", Incarnation: incarnation("1"), Holder: Holder{Peer: "a", Epoch: 8}, Publish: true},
		},
	}
}

// logOf returns everyLog, and after it the commands that a version has added.
func logOf(version uint8) [][]Command {
	if version < copiesVersion {
		return everyLog()
	}
	const generation = 28
	late := named("late")
	log := append(everyLog(), []Command{
		PutOrigin{Origin: origin("o4")},
		AddCopy{Stream: late, Generation: generation, To: "o2", Incarnation: incarnation("2"), Replaces: "o1"},
		StartCopy{Stream: late, Generation: generation, Origin: "o2"},
		AddCopy{Stream: late, Generation: generation, To: "o4", Incarnation: incarnation("1")},
		DropCopy{Stream: late, Generation: generation, Origin: "o4", Failure: "refused"},
		AddCopy{Stream: late, Generation: generation, To: "o4", Incarnation: incarnation("1"), Replaces: "o2"},
		Unpublish{Stream: late, Generation: generation},
		Evacuate{ID: "o2", Until: epoch.Add(time.Hour)},
		Adopt{Stream: named("found"), Origin: "o2", Incarnation: incarnation("2")},
	})
	if version < tablesVersion {
		return log
	}
	return append(log, []Command{
		&WriteItems{[]ItemWrite{{Item: Item{"keys", "a", "first", 5}}, {Item: Item{"keys", "b", "\x00\xff", 5}}}},
		&WriteItems{[]ItemWrite{{Item: Item{"keys", "a", "", 6}, Expect: 5}}},
		&WriteItems{[]ItemWrite{{Item: Item{"keys", "b", "stale", 7}, Expect: 4}}},
		MergeItem{"config", "current", "hooks: {}", 1 << 41},
	})
}

// stamp is the time at which a log's batch i is applied.
func stamp(i int) time.Time { return epoch.Add(time.Duration(i) * time.Second) }

func TestEveryCommandRoundTrips(t *testing.T) {
	seen := make(map[kind]bool)
	for i, batch := range logOf(BatchVersion) {
		at, commands, err := DecodeBatch(AppendBatch(nil, stamp(i), batch))
		if err != nil {
			t.Fatal(err)
		}
		if !at.Equal(stamp(i)) || !reflect.DeepEqual(commands, batch) {
			t.Errorf("DecodeBatch = %s, %+v; want %s, %+v", at, commands, stamp(i), batch)
		}
		for _, c := range batch {
			seen[c.kind()] = true
		}
	}
	for k := kindPlace; k <= kindMergeItem; k++ {
		if !seen[k] && k != kindPlaces {
			t.Errorf("no command of type %d was tried", k)
		}
	}
}

func TestPutOriginEncodesOnlyRegistration(t *testing.T) {
	o := fullOrigin("o")
	o.State = Draining
	o.WeightPinned = true
	o.UpSince = epoch
	o.DrainUntil = epoch
	_, commands, err := DecodeBatch(AppendBatch(nil, epoch, []Command{PutOrigin{Origin: o}}))
	if err != nil {
		t.Fatal(err)
	}
	if want := []Command{PutOrigin{Origin: fullOrigin("o")}}; !reflect.DeepEqual(commands, want) {
		t.Errorf("decoded %+v; want %+v", commands, want)
	}
}

func TestDecodeBatchRefuses(t *testing.T) {
	good := AppendBatch(nil, epoch, []Command{Place{Stream: named("s"), Origin: "o", Holder: peerA, Publish: true}})
	for name, c := range map[string]struct {
		bytes []byte
		want  error
		says  string
	}{
		"nothing":             {nil, ErrCorrupt, "cut off"},
		"version 0":           {append([]byte{0}, good[1:]...), ErrCorrupt, "version 0"},
		"newer version":       {append([]byte{BatchVersion + 1}, good[1:]...), ErrVersion, "version 5"},
		"no time":             {[]byte{1}, ErrCorrupt, "not a number"},
		"time beyond bounds":  {[]byte{1, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x20, 0}, ErrCorrupt, "time is"},
		"count without items": {[]byte{1, 0, 3}, ErrCorrupt, "count of commands is 3"},
		"huge count":          {[]byte{1, 0, 0xff, 0xff, 0xff, 0xff, 0x7f}, ErrCorrupt, "count of commands"},
		"unknown type":        {[]byte{1, 0, 1, 99}, ErrCorrupt, "type 99"},
		"number too long":     {[]byte{1, 0, 1, 8, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1}, ErrCorrupt, "not a number"},
		"number padded":       {[]byte{1, 0x80, 0, 0}, ErrCorrupt, "not a number"},
		"text of 2^63 bytes":  {[]byte{1, 0, 1, 8, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f}, ErrCorrupt, "cut off"},
		"list of 2^32 texts":  {append([]byte{1, 0, 1, 9, 0, 0, 0, 0, 0, 0}, 0xff, 0xff, 0xff, 0xff, 0x0f), ErrCorrupt, "list is"},
		"flag unknown":        {append(good[:len(good)-1:len(good)-1], 2), ErrCorrupt, "unknown flag"},
		"one byte more":       {append(slices.Clip(good), 0), ErrCorrupt, "trailing bytes"},
	} {
		_, commands, err := DecodeBatch(c.bytes)
		if !errors.Is(err, c.want) || commands != nil {
			t.Errorf("%s: DecodeBatch = %v, %v; want %v", name, commands, err, c.want)
		} else if !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: error = %q; want it to say %q", name, err, c.says)
		}
	}
	for n := range good {
		if _, _, err := DecodeBatch(good[:n]); !errors.Is(err, ErrCorrupt) {
			t.Errorf("DecodeBatch of the first %d of %d bytes = %v; want ErrCorrupt", n, len(good), err)
		}
	}
}

// Every released version must stay readable, and the newest must be written byte for byte as before.
func TestGoldenLogs(t *testing.T) {
	for version := uint8(firstVersion); version <= BatchVersion; version++ {
		file := fmt.Sprintf("testdata/log-v%d.hex", version)
		var lines []string
		for i, batch := range logOf(version) {
			lines = append(lines, hex.EncodeToString(AppendBatch(nil, stamp(i), batch)))
		}
		if *update && version == BatchVersion {
			if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		golden, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for i, line := range strings.Fields(string(golden)) {
			b, err := hex.DecodeString(line)
			if err != nil {
				t.Fatal(err)
			}
			at, commands, err := DecodeBatch(b)
			if err != nil || !at.Equal(stamp(i)) || !reflect.DeepEqual(commands, logOf(version)[i]) {
				t.Errorf("batch %d of version %d = %s, %+v, %v; want %s, %+v", i, version, at, commands, err, stamp(i), logOf(version)[i])
			}
			if version == BatchVersion && line != lines[i] {
				t.Errorf("batch %d of version %d is written\n%s; want\n%s", i, version, lines[i], line)
			}
		}
		if n := len(strings.Fields(string(golden))); n != len(lines) {
			t.Errorf("golden log of version %d has %d batches; want %d", version, n, len(lines))
		}
	}
}

func FuzzDecodeBatch(f *testing.F) {
	for i, batch := range logOf(BatchVersion) {
		f.Add(AppendBatch(nil, stamp(i), batch))
	}
	f.Add([]byte{BatchVersion + 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		at, commands, err := DecodeBatch(b)
		if err != nil {
			if !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrVersion) {
				t.Errorf("error %q is neither ErrCorrupt nor ErrVersion", err)
			}
			return
		}
		again := AppendBatch(nil, at, commands)
		if then, same, err := DecodeBatch(again); err != nil || !then.Equal(at) || !reflect.DeepEqual(same, commands) {
			t.Errorf("decoded %x\nencoded %x\nwhich is %s, %+v, %v; want %s, %+v", b, again, then, same, err, at, commands)
		}
		NewState().Apply(1, at, commands...)
	})
}

func TestSecretsDoNotPrint(t *testing.T) {
	s := Secret{0xaa, 0xbb}
	c := Found{ID: "id", Secret: s}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s"} {
		for _, text := range []string{fmt.Sprintf(verb, s), fmt.Sprintf(verb, c), fmt.Sprintf(verb, Cluster(c))} {
			if strings.Contains(text, "170") || strings.Contains(text, "aa") {
				t.Errorf("%s prints the secret: %s", verb, text)
			}
		}
	}
}
