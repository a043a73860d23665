package admin_test

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"srsx/proxy/admin"
)

// releasedNames has the names by which a program for 0.6.0 uses the client.
var releasedNames = []any{
	admin.NewClient, admin.OriginPath, admin.PlacementPath, admin.StreamHealthPath, admin.ErrNoPeer, admin.ErrNoteIgnored,
	admin.AutoInput, admin.HealthPath, admin.MaxMoves, admin.ChannelAssigned, admin.ChannelSwitched,
	admin.ChannelIdle, admin.ChannelOffAir, admin.ChannelOnAir, admin.ChannelStarting, admin.ChannelUnassigned, admin.ChannelUnknown,
	func(admin.AccessDecision, admin.AccessQuestion) {},
	func(admin.AddedChannel, admin.Channel, admin.ChannelEvent, admin.ChannelInput) {},
	func(admin.ChannelOutput, admin.ChannelRequest, admin.SwitchRequest) {},
	func(admin.Address, admin.CreatedKey, admin.KeyQuery, admin.KeyRequest, admin.StreamKey) {},
	func(admin.CallError, *admin.Client, admin.Freshness, admin.KeyStatus, admin.Learnt) {},
	func(admin.Member, admin.Pull, admin.RaftServer, admin.RefusedRegistration) {},
	func(admin.Capacity, admin.OriginLoad, admin.Pool) {},
	func(admin.PlannedLoad, admin.PlannedMove, admin.Rebalance, admin.RebalancePlan) {},
	func(admin.ConfigChange, admin.ConfigRequest, admin.ConfigSection, admin.ConfigSetting) {},
	func(admin.ConfigVersion, admin.EffectiveConfig, admin.PeerConfig, admin.Reloaded) {},
	func(admin.HealthFilter, admin.HealthList, admin.HealthReport, admin.HealthSummary, admin.Verdict) {},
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
