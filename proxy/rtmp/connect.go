package rtmp

import (
	"cmp"
	"fmt"
	"slices"

	"srsx/proxy"
	"srsx/proxy/transport/rtmpwire"
)

// answerConnect accepts the connection. The origin is not known before publish or play
// names the stream, so this peer answers in its place.
func (c *client) answerConnect(command rtmpwire.Command) error {
	c.connect = command
	object := c.connectObject()
	c.app = object.Text("app")
	c.tcURL = cmp.Or(object.Text("tcUrl"), object.Text("tcurl")) // MediaMTX reads both
	if c.app == "" && c.tcURL == "" {
		return fmt.Errorf("%w: connect names no app", proxy.ErrStreamName)
	}
	c.conn.AnnounceServer()
	c.conn.QueueCommand(connectResult(command.Transaction, object))
	return nil
}

func (c *client) connectObject() rtmpwire.Object {
	object, _ := c.connect.Object.(rtmpwire.Object)
	return object
}

// connectResult is SRS's answer to connect, with our name in it. A client of enhanced RTMP
// is also promised every codec, since a peer decodes none. Other clients must not get that
// array: the AMF0 reader of go-oryx-lib fails on it.
func connectResult(transaction float64, offer rtmpwire.Object) rtmpwire.Command {
	const fmsVersion = "3,5,3,888"
	properties := rtmpwire.Object{Props: []rtmpwire.Property{
		{Name: "fmsVer", Value: "FMS/" + fmsVersion},
		{Name: "capabilities", Value: 127.0},
		{Name: "mode", Value: 1.0},
	}}
	if slices.ContainsFunc(offer.Props, isEnhanced) {
		properties.Set("fourCcList", rtmpwire.StrictArray{"*"})
	}
	encoding, _ := offer.Get("objectEncoding").(float64)
	info := rtmpwire.StatusInfo("status", "NetConnection.Connect.Success", "Connection succeeded")
	info.Set("objectEncoding", encoding)
	info.Set("data", rtmpwire.ECMAArray{{Name: "version", Value: fmsVersion}, {Name: "srs_server", Value: "srsx"}})
	return rtmpwire.Command{Name: "_result", Transaction: transaction, Object: properties, Args: []any{info}}
}

// isEnhanced reports whether a property of connect belongs to enhanced RTMP.
func isEnhanced(p rtmpwire.Property) bool {
	return slices.Contains([]string{"fourCcList", "videoFourCcInfoMap", "audioFourCcInfoMap", "capsEx"}, p.Name)
}
