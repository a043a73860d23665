package operator

import "fmt"

// clientList is the API's list of the clients that a drain would cut, or has cut.
type clientList struct {
	Total   int      `json:"total"`
	Clients []row    `json:"clients"`
	Pending int      `json:"pending"`
	Silent  []string `json:"silent"`
}

// lines describes the first clients, each after a label, and what the list lacks.
func (l *clientList) lines(label string) (lines []string) {
	const maxLines = 20
	shown := l.Clients[:min(len(l.Clients), maxLines)]
	for _, client := range shown {
		lines = append(lines, label+": "+describeClient(client)+": "+client.text("reason"))
	}
	if more := l.Total - len(shown); more > 0 {
		lines = append(lines, fmt.Sprintf("%s: %d more; see -format json", label, more))
	}
	for _, peer := range l.Silent {
		lines = append(lines, "the clients of "+peer+" are not known: it did not answer")
	}
	return lines
}

func describeClient(client row) string {
	who := client.text("kind") + " player " + client.text("client")
	switch {
	case client["publish"] == true:
		who = client.text("kind") + " publisher " + client.text("client")
	case client.text("kind") == "pull":
		who = "the pull for all viewers"
	case client["from_peer"] == true:
		who += " (an edge or a channel)"
	}
	return who + " of " + client.text("display") + " at " + client.text("peer")
}
