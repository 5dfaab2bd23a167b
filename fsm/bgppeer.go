package fsm

// BGPPeer is a router to which nodes announce the public addresses of their instances. Its key is the router's address.
type BGPPeer struct {
	Meta
	Address  string `cbor:"1,keyasint"`
	ASN      uint32 `cbor:"2,keyasint"`
	Own      uint32 `cbor:"3,keyasint"`           // the ASN of the nodes
	Zone     string `cbor:"4,keyasint,omitempty"` // whose nodes alone have a session; "": all
	Password []byte `cbor:"5,keyasint,omitempty"` // for TCP MD5, sealed with PasswordContext
}

// BGPPeers has the routers that nodes announce addresses to.
var BGPPeers = NewTable(Schema[string, BGPPeer]{Name: "bgp-peer"})

// PasswordContext binds the sealed password to its peer.
func (x *BGPPeer) PasswordContext() string { return "bgp-peer/" + x.Address }
