package fsm

// ScrapeToken is the secret with which monitoring reads the metrics of all nodes. The cluster has at most one.
type ScrapeToken struct {
	Meta
	Token   []byte `cbor:"1,keyasint"` // sealed with ScrapeTokenContext
	Created int64  `cbor:"2,keyasint"` // Unix seconds
}

// ScrapeTokenContext binds the sealed token to its record.
const ScrapeTokenContext = "scrape-token"

const scrapeTokenKey = "metrics"

// ScrapeTokens has the token.
var ScrapeTokens = NewTable(Schema[string, ScrapeToken]{Name: "scrape-token"})

// ScrapeTokenOf returns the token, and whether there is one.
func ScrapeTokenOf(v *View) (ScrapeToken, bool) { return ScrapeTokens.Get(v, scrapeTokenKey) }

// SaveScrapeToken has a decision replace the token.
func SaveScrapeToken(d *Draft, t ScrapeToken) {
	ScrapeTokens.Read(d, scrapeTokenKey)
	ScrapeTokens.Save(d, scrapeTokenKey, t)
}
