package fsm

// DNSHealthCheck is a health check of Route 53.
type DNSHealthCheck struct {
	Meta
	ID        string    `cbor:"1,keyasint"` // a UUID
	Account   AccountID `cbor:"2,keyasint"`
	Reference string    `cbor:"3,keyasint"` // of the request that created it
	Version   int64     `cbor:"4,keyasint"` // of Config
	Config    []byte    `cbor:"5,keyasint"` // HealthCheckConfig of the API in JSON, with its defaults
	Tags      []Tag     `cbor:"6,keyasint,omitempty"`

	// Unhealthy is the status that steers answers, after inversion.
	Unhealthy bool `cbor:"7,keyasint,omitempty"`
	// Observed is the last change of the endpoint or alarm that the check follows.
	Observed    HealthObservation `cbor:"8,keyasint"`
	LastFailure HealthObservation `cbor:"9,keyasint"`
}

// HealthObservation is a result of a DNSHealthCheck. The zero value stands for none, and counts as a success.
type HealthObservation struct {
	Failed bool   `cbor:"1,keyasint,omitempty"`
	Report string `cbor:"2,keyasint,omitempty"`
	Time   int64  `cbor:"3,keyasint,omitempty"` // Unix ms
}

// Key returns the health check's key in DNSHealthChecks.
func (x *DNSHealthCheck) Key() string { return Key(string(x.Account), x.ID) }

// DNSHealthChecks has the health checks of all accounts, by account and id.
var DNSHealthChecks = NewTable(Schema[string, DNSHealthCheck]{
	Name:    "dns-health-check",
	Indexes: []TableIndex[DNSHealthCheck]{{ByAccount, func(x *DNSHealthCheck) []string { return Under(x.Account) }}},
})
