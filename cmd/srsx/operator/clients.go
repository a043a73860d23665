package operator

// clientList is the API's list of the clients that a drain would cut, or has cut.
type clientList struct {
	Total   int      `json:"total"`
	Clients []row    `json:"clients"`
	Pending int      `json:"pending"`
	Silent  []string `json:"silent"`
}

// noteClients prints one line for each of the first clients, after a label.
func (c call) noteClients(label string, list clientList) {
	const maxLines = 20
	shown := list.Clients[:min(len(list.Clients), maxLines)]
	for _, client := range shown {
		c.note("%s: %s: %s", label, describeClient(client), client.text("reason"))
	}
	if more := list.Total - len(shown); more > 0 {
		c.note("%s: %d more; see -format json", label, more)
	}
	for _, peer := range list.Silent {
		c.note("the clients of %s are not known: it did not answer, or runs an older release", peer)
	}
}

func describeClient(client row) string {
	who := client.text("kind") + " player " + client.text("client")
	switch {
	case client["publish"] == true:
		who = client.text("kind") + " publisher " + client.text("client")
	case client.text("kind") == "pull":
		who = "the pull for all viewers"
	}
	return who + " of " + client.text("display") + " at " + client.text("peer")
}
