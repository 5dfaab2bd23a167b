package fsm

import (
	"regexp"
	"strconv"
	"strings"
)

// zoneMark begins the values of the index ByZone, because an index leaves out empty ones.
const zoneMark = ":"

// Zones returns the availability zones that have members, in order.
func Zones(v *View) []string {
	var out []string
	for value := range Members.Values(v, ByZone) {
		out = append(out, strings.TrimPrefix(value, zoneMark))
	}
	return out
}

// ZoneID returns the id that AWS gives an availability zone beside its name: "use1-az2" for "us-east-1b".
func ZoneID(region, zone string) string {
	letter := strings.TrimPrefix(zone, region)
	if len(letter) != 1 || letter[0] < 'a' || letter[0] > 'z' {
		return zone
	}
	return shortRegion(region) + "-az" + strconv.Itoa(int(letter[0]-'a')+1)
}

// regionName matches AWS's names of regions: area, optionally "gov" or "iso", direction, number.
var regionName = regexp.MustCompile(`^([a-z]{2,4})-(?:([gi])(?:ov|so[a-z]?)-)?(north|south|east|west|central)(east|west)?-([0-9]+)$`)

// shortRegion returns "apse2" for "ap-southeast-2". A region of another form is returned as it is.
func shortRegion(region string) string {
	m := regionName.FindStringSubmatch(region)
	if m == nil {
		return region
	}
	short := m[1] + m[2] + m[3][:1]
	if m[4] != "" {
		short += m[4][:1]
	}
	return short + m[5]
}
