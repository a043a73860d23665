package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"uuid"

	"github.com/hashicorp/raft"

	"srsx/cluster/textfile"
)

const peersForm = `[{"id": "NODE-ID", "address": "HOST:PORT", "non_voter": false}]`

// readPeers reads the membership in a peers.json, which must include the peer with the id self.
func readPeers(path, self string) (members raft.Configuration, err error) {
	text, err := textfile.Read(path)
	if err != nil {
		return members, err
	}
	var entries []json.RawMessage
	err = json.Unmarshal(text, &entries)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return members, fmt.Errorf("%s:%d: %w; want %s", path, textfile.LineAt(text, int(syntax.Offset)-1), err, peersForm)
	}
	if err != nil { // a single entry without a list, as PowerShell writes it
		entries = []json.RawMessage{bytes.TrimSpace(text)}
	}
	offset := 0
	for _, entry := range entries {
		offset += bytes.Index(text[offset:], entry)
		server, err := parsePeer(entry)
		if err == nil {
			err = checkPeer(server, members.Servers, self)
		}
		if err != nil {
			return members, fmt.Errorf("%s:%d: %w", path, textfile.LineAt(text, offset), err)
		}
		members.Servers = append(members.Servers, server)
		offset += len(entry)
	}
	switch {
	case !slices.ContainsFunc(members.Servers, func(s raft.Server) bool { return string(s.ID) == self }):
		return members, fmt.Errorf("%s does not name this peer: no entry has the id %s from its file %s", path, self, nodeIDFile)
	case !slices.ContainsFunc(members.Servers, func(s raft.Server) bool { return s.Suffrage == raft.Voter }):
		return members, fmt.Errorf("%s has no voter: set non_voter to false for at least one peer", path)
	}
	return members, nil
}

// parsePeer reads one entry. It ignores other keys, such as a name, but not "non-voter".
func parsePeer(entry []byte) (server raft.Server, err error) {
	var fields map[string]any
	if json.Unmarshal(entry, &fields) != nil {
		return server, errors.New("want " + peersForm)
	}
	for key, value := range fields {
		text, _ := value.(string)
		text = strings.TrimSpace(text)
		switch strings.NewReplacer("_", "", "-", "").Replace(strings.ToLower(key)) {
		case "id":
			if id, err := uuid.Parse(text); err == nil {
				text = id.String()
			}
			server.ID = raft.ServerID(text)
		case "address":
			server.Address = raft.ServerAddress(text)
		case "nonvoter":
			nonVoter, ok := value.(bool)
			if !ok && value != nil {
				return server, fmt.Errorf("%s: want true or false, without quotes", key)
			}
			if nonVoter {
				server.Suffrage = raft.Nonvoter
			}
		}
	}
	return server, nil
}

// checkPeer validates an entry against those before it.
func checkPeer(s raft.Server, before []raft.Server, self string) error {
	_, port, _ := net.SplitHostPort(string(s.Address))
	_, portErr := strconv.ParseUint(port, 10, 16)
	switch {
	case s.ID == "" || s.Address == "":
		return errors.New("id or address is missing; want " + peersForm)
	case slices.ContainsFunc(before, func(b raft.Server) bool { return b.ID == s.ID || b.Address == s.Address }):
		return fmt.Errorf("id %q or address %q is used twice", s.ID, s.Address)
	case !isUUID(self):
		return nil // a node without a data directory has its own kind of ids and addresses
	case !isUUID(string(s.ID)):
		return fmt.Errorf("id %q is not the content of a file %s; this peer has %s", s.ID, nodeIDFile, self)
	case portErr != nil:
		return fmt.Errorf("address %q is not the host:port of a peer's -cluster", s.Address)
	}
	return nil
}

func isUUID(text string) bool {
	_, err := uuid.Parse(text)
	return err == nil
}
