package cloudwatch

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/fsm"
	"hive/service/cloudwatch/alarmfsm"
)

// verdict is a state with its reason.
type verdict struct{ state, reason, data string }

const (
	stateOK      = string(types.StateValueOk)
	stateAlarm   = string(types.StateValueAlarm)
	stateUnknown = string(types.StateValueInsufficientData)
)

// operators tell whether a value breaches a threshold.
var operators = map[types.ComparisonOperator]func(value, threshold float64) bool{
	types.ComparisonOperatorGreaterThanThreshold:          func(v, t float64) bool { return v > t },
	types.ComparisonOperatorGreaterThanOrEqualToThreshold: func(v, t float64) bool { return v >= t },
	types.ComparisonOperatorLessThanThreshold:             func(v, t float64) bool { return v < t },
	types.ComparisonOperatorLessThanOrEqualToThreshold:    func(v, t float64) bool { return v <= t },
}

// more is how many periods are looked at besides those that count, because points can come late or not at all.
const more = 2

// judge decides about an alarm. samples are those of the last EvaluationPeriods+more whole periods, of which the last ends at end. An empty
// state means that the alarm keeps its own. Source: "Configuring how CloudWatch alarms treat missing data", CloudWatch User Guide.
func judge(d *definition, samples []sample, end, period int64) verdict {
	n, m := int(*d.EvaluationPeriods), int(cmp.Or(aws.ToInt32(d.DatapointsToAlarm), *d.EvaluationPeriods))
	breaches := func(x sample) bool { return operators[d.ComparisonOperator](x.value, *d.Threshold) }
	recent := samples[max(0, len(samples)-n):]
	bad := 0
	for _, x := range recent {
		if breaches(x) {
			bad++
		}
	}
	absent, treat := n-len(recent), aws.ToString(d.TreatMissingData)
	switch {
	case absent == 0:
	case treat == "breaching":
		bad += absent
	case treat == "notBreaching":
	case len(recent) == 0 && treat == "ignore":
		return verdict{}
	case len(recent) == 0:
		return verdict{state: stateUnknown, reason: fmt.Sprintf("Insufficient Data: %s unknown.", counted(n, "datapoint was", "datapoints were")), data: reasonData(d, recent, end, period)}
	case bad < m && bad == len(recent): // those that are there all breach: the oldest decides whether that has lasted long enough
		if treat == "ignore" || (end-recent[0].time)/period < int64(m) {
			return verdict{}
		}
		bad = m
	}
	state, change := stateOK, "ALARM -> OK"
	if bad >= m {
		state, change = stateAlarm, "OK -> ALARM"
	}
	return verdict{state: state, reason: reason(d, recent, state, change, m), data: reasonData(d, recent, end, period)}
}

func counted(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return strconv.Itoa(n) + " " + many
}

// comparisons word the operators, for breaches and for their opposite.
var comparisons = map[types.ComparisonOperator]string{
	types.ComparisonOperatorGreaterThanThreshold:          "greater than",
	types.ComparisonOperatorGreaterThanOrEqualToThreshold: "greater than or equal to",
	types.ComparisonOperatorLessThanThreshold:             "less than",
	types.ComparisonOperatorLessThanOrEqualToThreshold:    "less than or equal to",
}

// reason tells of the newest points first, as CloudWatch does.
func reason(d *definition, recent []sample, state, change string, m int) string {
	var values []string
	matching := 0
	for _, x := range slices.Backward(recent) {
		if operators[d.ComparisonOperator](x.value, *d.Threshold) == (state == stateAlarm) {
			matching++
			if len(values) < 5 {
				values = append(values, number(x.value)+" ("+time.Unix(x.time, 0).UTC().Format("02/01/06 15:04:05")+")")
			}
		}
	}
	if matching == 0 {
		return "Threshold Crossed: no datapoints were received for " + counted(int(*d.EvaluationPeriods), "period", "periods") + " and missing datapoints were treated as [" + treatment(d, state) + "]."
	}
	not, was, which := "", "were", "datapoints"
	if state != stateAlarm {
		not = "not "
	}
	if matching == 1 {
		was = "was"
	}
	if len(recent) == 1 {
		which = "datapoint"
	}
	return fmt.Sprintf("Threshold Crossed: %d out of the last %d %s [%s] %s %s%s the threshold (%s) (minimum %s for %s transition).",
		matching, len(recent), which, strings.Join(values, ", "), was, not, comparisons[d.ComparisonOperator], number(*d.Threshold), counted(m, "datapoint", "datapoints"), change)
}

func treatment(_ *definition, state string) string {
	if state == stateAlarm {
		return "Breaching"
	}
	return "NonBreaching"
}

// number writes a whole number with a fraction, as CloudWatch does: 3.0.
func number(f float64) string {
	text := strconv.FormatFloat(f, 'f', -1, 64)
	if !strings.Contains(text, ".") {
		text += ".0"
	}
	return text
}

// reasonData is the reason for programs.
func reasonData(d *definition, recent []sample, end, period int64) string {
	const form = "2006-01-02T15:04:05.000-0700"
	at := func(t int64) string { return time.Unix(t, 0).UTC().Format(form) }
	data := struct {
		Version   string    `json:"version"`
		Query     string    `json:"queryDate"`
		Start     string    `json:"startDate,omitempty"`
		Unit      string    `json:"unit,omitempty"`
		Statistic string    `json:"statistic,omitempty"`
		Period    int64     `json:"period"`
		Points    []float64 `json:"recentDatapoints"`
		Threshold float64   `json:"threshold"`
	}{"1.0", at(end), "", string(d.Unit), cmp.Or(string(d.Statistic), aws.ToString(d.ExtendedStatistic)), period, []float64{}, *d.Threshold}
	for i, x := range recent {
		if i == 0 {
			data.Start = at(x.time)
		}
		if i >= len(recent)-20 {
			data.Points = append(data.Points, x.value)
		}
	}
	text, err := json.Marshal(data)
	if err != nil {
		return "" // a value that is no number
	}
	return string(text)
}

// turn gives an alarm a state in a decision. The actions of a new state are owed from then on.
func (s *Service) turn(d *fsm.Draft, x alarmfsm.Alarm, v verdict) error {
	now := s.cfg.Clock().UnixMilli()
	if v.state == x.State {
		if x.Reason == v.reason {
			return nil
		}
		x.Reason, x.ReasonData, x.Judged = v.reason, v.data, now
		alarmfsm.Alarms.Save(d, alarmfsm.AlarmKey(x.Account, x.Name), x)
		return nil
	}
	def, err := definitionOf(x)
	if err != nil {
		return err
	}
	summary := fmt.Sprintf("Alarm updated from %s to %s", x.State, v.state)
	data, err := json.Marshal(map[string]any{
		"version": "1.0", "oldState": map[string]string{"stateValue": x.State, "stateReason": x.Reason}, "newState": map[string]string{"stateValue": v.state, "stateReason": v.reason},
	})
	if err != nil {
		return err
	}
	x.Before, x.State, x.Reason, x.ReasonData, x.Judged, x.Turned, x.Owed = x.State, v.state, v.reason, v.data, now, now, nil
	if !x.Quiet {
		x.Owed = slices.Clone(map[string][]string{stateOK: def.OKActions, stateAlarm: def.AlarmActions, stateUnknown: def.InsufficientDataActions}[v.state])
	}
	x.Log(d, alarmfsm.AlarmEvent{Time: now, Kind: string(types.HistoryItemTypeStateUpdate), Summary: summary, Data: string(data)})
	alarmfsm.Alarms.Save(d, alarmfsm.AlarmKey(x.Account, x.Name), x)
	return nil
}
