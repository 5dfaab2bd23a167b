package fsm

// EC2Settings are an account's settings for instances, images and VPCs.
type EC2Settings struct {
	Meta
	SerialConsole bool `cbor:"1,keyasint,omitempty"` // its users may open the serial consoles of instances
	BlockImages   bool `cbor:"2,keyasint,omitempty"` // images that are not public yet cannot become public

	// Metadata options of new instances that ask for nothing else, in the words of the API; "" and 0 for none.
	MetadataTokens   string `cbor:"3,keyasint,omitempty"`
	MetadataEndpoint string `cbor:"4,keyasint,omitempty"`
	MetadataTags     string `cbor:"5,keyasint,omitempty"`
	MetadataHops     int32  `cbor:"6,keyasint,omitempty"`
	TokensEnforced   bool   `cbor:"7,keyasint,omitempty"` // there are no instances without IMDSv2

	// CPU credits of new instances that ask for nothing else, by burstable family, in the words of the API; "" for EC2's default.
	CreditsT2  string `cbor:"8,keyasint,omitempty"`
	CreditsT3  string `cbor:"9,keyasint,omitempty"`
	CreditsT3a string `cbor:"10,keyasint,omitempty"`
	CreditsT4g string `cbor:"11,keyasint,omitempty"`

	PublicAccess        PublicAccess `cbor:"12,keyasint,omitempty"` // the VPC Block Public Access mode
	PublicAccessUpdated int64        `cbor:"13,keyasint,omitempty"` // Unix ms
}

// EC2SettingsOf has the settings of each account that has changed them.
var EC2SettingsOf = NewTable(Schema[AccountID, EC2Settings]{Name: "ec2-settings"})
