package cloudwatch

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/service/cloudwatch/points"
)

// search is SEARCH('{Namespace,Dimension} terms', 'Statistic'[, period]).
func (p *parser) search() (value, error) {
	text, quoted := p.quoted()
	comma := p.accept(",")
	stat, _ := p.quoted()
	period := cmp.Or(p.period, 300)
	var err error
	if p.accept(",") {
		period, err = strconv.ParseInt(p.take(), 10, 32)
	}
	if err != nil || checkPeriod(int32(period)) != nil {
		return value{}, p.fail("the period of SEARCH is not valid")
	}
	if !p.accept(")") || !quoted || !comma || statisticOf(stat) == nil {
		return value{}, p.fail("SEARCH requires a search expression and a statistic: SEARCH('{AWS/EC2,InstanceId} CPU', 'Average', 300)")
	}
	found, err := p.find(text)
	if err != nil {
		return value{}, err
	}
	out := value{all: true}
	for _, x := range found {
		metric := metricOf(x)
		v, err := p.metric(&types.MetricStat{Metric: &metric, Period: aws.Int32(int32(period)), Stat: &stat})
		if err != nil {
			return value{}, err
		}
		v.series[0].label = strings.Clone(cutLabel(strings.Join(append(valuesOf(x), x.Name), " ")))
		out.series = append(out.series, v.series[0])
	}
	return out, nil
}

func valuesOf(s points.Series) (out []string) {
	for _, d := range s.Dimensions {
		out = append(out, d.Value)
	}
	return out
}

// find returns the first maxSeries metrics that match a search expression.
func (p *parser) find(text string) (out []points.Series, err error) {
	namespace, matches, err := parseSearch(text)
	if err != nil {
		return nil, p.fail("SEARCH %v", err)
	}
	all, cached := p.listings[namespace]
	if !cached {
		if err := p.spendOnSearch(listCost); err != nil {
			return nil, err
		}
		found, err := p.cfg.Points.List(p.ctx, p.account, namespace, "", p.now.Add(-listed))
		if err != nil {
			return nil, err
		}
		all, p.listings[namespace], p.partial = found.Found, found.Found, p.partial || found.Partial
	}
	for _, x := range all {
		c := candidate{Series: x.Series, cost: 1}
		if matches(&c) {
			if len(out) == maxSeries {
				p.truncated = true
				break
			}
			out = append(out, x.Series)
		}
		if err := p.spendOnSearch(c.cost); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func (p *parser) spendOnSearch(cost int) error {
	if p.searchWork += int64(cost); p.searchWork > maxSearchWork {
		return p.fail("the searches are too broad: specify a namespace in braces, or use fewer terms")
	}
	return nil
}
