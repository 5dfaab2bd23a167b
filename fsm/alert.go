package fsm

// Contexts of the sealed URLs of AlertSettings, whose paths are often credentials.
const (
	SealedAlertWebhook   = "alerts/webhook"
	SealedAlertHeartbeat = "alerts/heartbeat"
)

// AlertSettings says where the cluster's problems are reported.
type AlertSettings struct {
	Meta
	Emails      []string `cbor:"1,keyasint,omitempty"`
	Webhook     []byte   `cbor:"2,keyasint,omitempty"` // a sealed URL
	Heartbeat   []byte   `cbor:"3,keyasint,omitempty"` // a sealed URL
	SilentUntil int64    `cbor:"4,keyasint,omitempty"` // Unix seconds
}

// OpenProblem is a problem whose start has been published as an event. Its removal publishes the end.
type OpenProblem struct {
	Meta
	Summary string `cbor:"1,keyasint"`
	Remedy  string `cbor:"2,keyasint"`
}

var (
	// Alerting has the settings under the key Singleton.
	Alerting = NewTable(Schema[string, AlertSettings]{Name: "alert-settings"})
	// OpenProblems has the problems by their IDs.
	OpenProblems = NewTable(Schema[string, OpenProblem]{Name: "open-problem", Watch: watchProblem})
)

func watchProblem(w *Writer, id string, old, now *OpenProblem) {
	state, p := "firing", Either(old, now)
	if now == nil {
		state = "resolved"
	}
	w.Publish(Notice{
		Source: "hive.cluster", DetailType: "Hive Problem State Change",
		Detail: map[string]string{"id": id, "state": state, "summary": p.Summary, "remedy": p.Remedy},
	})
}
