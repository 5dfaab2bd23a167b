package metrics

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// Sample is one value of a page.
type Sample struct {
	Name   string            `json:"name"`
	Labels map[string]string `json:"labels,omitempty"`
	Value  float64           `json:"value"`
}

// Parse reads Prometheus' text format, and returns the samples in the order of their metrics' names.
func Parse(r io.Reader) ([]Sample, error) {
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(r)
	if err != nil {
		return nil, fmt.Errorf("parse metrics: %w", err)
	}
	out := []Sample{}
	for _, name := range slices.Sorted(maps.Keys(families)) {
		samples, err := expfmt.ExtractSamples(&expfmt.DecodeOptions{}, families[name])
		if err != nil {
			return nil, fmt.Errorf("parse metric %s: %w", name, err)
		}
		for _, s := range samples {
			labels := map[string]string{}
			for label, value := range s.Metric {
				labels[string(label)] = string(value)
			}
			delete(labels, model.MetricNameLabel)
			out = append(out, Sample{string(s.Metric[model.MetricNameLabel]), labels, float64(s.Value)})
		}
	}
	return out, nil
}

// Text returns metrics in Prometheus' text format. With an error, it returns those that could be gathered.
func Text(from prometheus.Gatherer) ([]byte, error) {
	families, err := from.Gather()
	var out bytes.Buffer
	for _, family := range families {
		_, failed := expfmt.MetricFamilyToText(&out, family)
		err = errors.Join(err, failed)
	}
	return out.Bytes(), err
}
