package admin_test

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"srsx/proxy/admin/client"
)

// releasedNames has the names by which programs use the client.
var releasedNames = []any{
	client.New, client.OriginPath, client.PlacementPath, client.StreamHealthPath, client.ErrNoPeer, client.ErrNoteIgnored,
	client.AutoInput, client.HealthPath, client.MaxMoves, client.ChannelAssigned, client.ChannelSwitched,
	client.ChannelIdle, client.ChannelOffAir, client.ChannelOnAir, client.ChannelStarting, client.ChannelUnassigned, client.ChannelUnknown,
	func(client.AccessDecision, client.AccessQuestion) {},
	func(client.AddedChannel, client.Channel, client.ChannelEvent, client.ChannelInput) {},
	func(client.ChannelOutput, client.ChannelRequest, client.SwitchRequest) {},
	func(client.Address, client.CreatedKey, client.KeyQuery, client.KeyRequest, client.StreamKey) {},
	func(client.CallError, *client.Client, client.Freshness, client.KeyStatus, client.Learnt) {},
	func(client.Member, client.Pull, client.RaftServer, client.RefusedRegistration) {},
	func(client.Capacity, client.OriginLoad, client.Pool) {},
	func(client.PlannedLoad, client.PlannedMove, client.Rebalance, client.RebalancePlan) {},
	func(client.ConfigChange, client.ConfigRequest, client.ConfigSection, client.ConfigSetting) {},
	func(client.ConfigVersion, client.EffectiveConfig, client.PeerConfig, client.Reloaded) {},
	func(client.HealthFilter, client.HealthList, client.HealthReport, client.HealthSummary, client.Verdict) {
	},
}

// Each line of the file is a field or a method of a released client. Lines may be added, but never changed.
func TestClientKeepsItsReleasedFieldsAndMethods(t *testing.T) {
	released, err := os.ReadFile("testdata/released-client.txt")
	if len(released) == 0 {
		t.Fatalf("read the released names: %v", err)
	}

	now := surface{lines: map[string]bool{}, seen: map[reflect.Type]bool{}}
	for _, value := range releasedNames {
		now.visit(reflect.TypeOf(value))
	}

	for line := range strings.Lines(string(released)) {
		line = strings.TrimSpace(line)
		if !now.lines[line] {
			t.Errorf("the client has lost %s", line)
		}
	}
}

// surface collects the exported fields and methods that a program can reach.
type surface struct {
	lines map[string]bool
	seen  map[reflect.Type]bool
}

// qualifier matches the package before a type, which may change behind an alias.
var qualifier = regexp.MustCompile(`\b[a-z]+\.`)

func (s surface) add(owner reflect.Type, name string, t reflect.Type) {
	s.lines[fmt.Sprintf("%s.%s %s", owner.Name(), name, qualifier.ReplaceAllString(t.String(), ""))] = true
	s.visit(t)
}

func (s surface) visit(t reflect.Type) {
	isForeign := t.Name() != "" && !strings.HasPrefix(t.PkgPath(), "srsx/")
	if isForeign || s.seen[t] {
		return
	}
	s.seen[t] = true

	for method := range reflect.PointerTo(t).Methods() {
		s.add(t, method.Name, method.Type)
	}

	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		s.visit(t.Elem())
	case reflect.Func:
		for in := range t.Ins() {
			s.visit(in)
		}
	case reflect.Struct:
		for field := range t.Fields() {
			if field.IsExported() {
				s.add(t, field.Name, field.Type)
			}
		}
	default:
	}
}
