package admin

import (
	"encoding/csv"
	"fmt"
	"io"
	"regexp"
	"strings"

	"hive/fsm"
)

// Capacity is the space for users' data after erasure coding and reserves, in bytes.
type Capacity struct {
	Day    string `json:"day,omitempty"` // in GET /v1/capacity, which lists the recorded days
	Usable int64  `json:"usable_bytes"`
	Free   int64  `json:"free_bytes"`
}

// DailyUsage is an element of GET /v1/usage?from=DAY&to=DAY&account=ACCOUNT. fsm.UsageDay explains its members.
type DailyUsage struct {
	Day            string        `json:"day"`
	Account        fsm.AccountID `json:"account_id"`
	Name           string        `json:"account_name"`
	VCPUHours      float64       `json:"vcpu_hours"`
	MemoryGiBHours float64       `json:"memory_gib_hours"`
	ObjectBytes    int64         `json:"object_bytes"`
	VolumeBytes    int64         `json:"volume_bytes"`
	SnapshotBytes  int64         `json:"snapshot_bytes"`
	OtherBytes     int64         `json:"other_bytes"`
}

var (
	idGroups = regexp.MustCompile(`^(\d{4})(\d{4})`)
	// interpreted matches what a spreadsheet may take for a formula, a number, a date or a truth value.
	interpreted = regexp.MustCompile(`(?i)^(\PL|(true|false)$|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\pL*\W*\d)`)
)

// WriteUsageCSV writes usage so that IDs and names stay text in a spreadsheet.
func WriteUsageCSV(w io.Writer, all []DailyUsage) error {
	rows := [][]string{strings.Fields(
		"day account_id account_name vcpu_hours memory_gib_hours object_bytes volume_bytes snapshot_bytes other_bytes")}
	for _, u := range all {
		rows = append(rows, []string{
			u.Day, idGroups.ReplaceAllString(string(u.Account), "$1-$2-"), interpreted.ReplaceAllString(u.Name, "'$0"),
			fmt.Sprintf("%.3f", u.VCPUHours), fmt.Sprintf("%.3f", u.MemoryGiBHours),
			fmt.Sprint(u.ObjectBytes), fmt.Sprint(u.VolumeBytes), fmt.Sprint(u.SnapshotBytes), fmt.Sprint(u.OtherBytes),
		})
	}
	return csv.NewWriter(w).WriteAll(rows)
}
