package network

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// insightsAnalysisRow is an analysis with its tags.
type insightsAnalysisRow struct {
	fsm.InsightsAnalysis
	components []pathComponent
	tags       []fsm.Tag
}

func (r insightsAnalysisRow) status() types.AnalysisStatus {
	if r.Failure != "" {
		return types.AnalysisStatusFailed
	}
	return types.AnalysisStatusSucceeded
}

// begunOut returns the analysis as the answer to its start has it: what was found out is in descriptions alone.
func (s *Service) begunOut(r insightsAnalysisRow) types.NetworkInsightsAnalysis {
	return types.NetworkInsightsAnalysis{
		NetworkInsightsAnalysisArn: aws.String(s.ARNOf(r.Account, "network-insights-analysis/"+string(r.ID))), NetworkInsightsAnalysisId: aws.String(string(r.ID)),
		NetworkInsightsPathId: aws.String(string(r.Path)), StartDate: base.Time(r.Started), Status: types.AnalysisStatusRunning, Tags: base.TagsOut(r.tags),
		FilterInArns: r.Through,
	}
}

func (s *Service) insightsAnalysisOut(r insightsAnalysisRow) types.NetworkInsightsAnalysis {
	out := s.begunOut(r)
	out.Status = r.status()
	if r.Failure != "" {
		out.StatusMessage = aws.String(r.Failure)
		return out
	}
	out.NetworkPathFound = aws.Bool(r.Trace.Passes)
	for _, x := range r.components {
		if x.step.Stops != "" {
			out.Explanations = append(out.Explanations, s.explanation(x))
		}
		list := &out.ForwardPathComponents
		if x.step.Back {
			list = &out.ReturnPathComponents
		}
		*list = append(*list, s.componentOut(x, len(*list)+1))
	}
	return out
}

var insightsAnalysisFilters = operation.Filters[insightsAnalysisRow]{
	Names: map[string]func(insightsAnalysisRow) []string{
		"path-found": func(r insightsAnalysisRow) []string { return base.One(strconv.FormatBool(r.Trace.Passes)) },
		"status":     func(r insightsAnalysisRow) []string { return base.One(r.status()) },
	},
	Tags: func(r insightsAnalysisRow) []fsm.Tag { return r.tags },
}

// DescribeNetworkInsightsAnalyses lists analyses with what they have found out.
func (s *Service) DescribeNetworkInsightsAnalyses(ctx context.Context, c *principal.Caller, in *sdk.DescribeNetworkInsightsAnalysesInput) (*sdk.DescribeNetworkInsightsAnalysesOutput, error) {
	path := aws.ToString(in.NetworkInsightsPathId)
	if path != "" {
		if err := base.CheckID("nip", path); err != nil {
			return nil, err
		}
	}
	within := func(ms int64) bool { // the analysis ends as soon as it starts
		at := time.UnixMilli(ms)
		return (in.AnalysisStartTime == nil || !at.Before(*in.AnalysisStartTime)) && (in.AnalysisEndTime == nil || !at.After(*in.AnalysisEndTime))
	}
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[insightsAnalysisRow]{
		Filters: insightsAnalysisFilters, Limits: operation.Limits{Least: 1, Most: 100}, Kind: "nia", IDs: in.NetworkInsightsAnalysisIds,
		Key: func(r insightsAnalysisRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) (out []insightsAnalysisRow, err error) {
			if path != "" {
				if x, ok := fsm.InsightsPaths.Get(v, fsm.InsightsPathID(path)); !ok || x.Account != base.Account(c) {
					return nil, base.NotFound(path)
				}
			}
			for _, x := range fsm.InsightsAnalyses.By(v, fsm.ByAccount, c.Account) {
				if (path == "" || string(x.Path) == path) && within(x.Started) {
					out = append(out, insightsAnalysisRow{x, componentsOf(v, x), fsm.TagsOf(v, string(x.ID))})
				}
			}
			return out, nil
		},
	})
	return &sdk.DescribeNetworkInsightsAnalysesOutput{NetworkInsightsAnalyses: operation.Each(rows, s.insightsAnalysisOut), NextToken: next}, err
}

// StartNetworkInsightsAnalysis finds out whether packets pass on a path, and why not.
func (s *Service) StartNetworkInsightsAnalysis(ctx context.Context, c *principal.Caller, in *sdk.StartNetworkInsightsAnalysisInput) (*sdk.StartNetworkInsightsAnalysisOutput, error) {
	path, err := base.RequiredID("nip", "networkInsightsPathId", in.NetworkInsightsPathId)
	if err != nil {
		return nil, err
	}
	if err := base.Constants(nil).Supports(in, "ClientToken", "FilterInArns", "NetworkInsightsPathId", "TagSpecifications"); err != nil {
		return nil, err
	}
	for _, arn := range in.FilterInArns {
		if !strings.HasPrefix(arn, "arn:") {
			return nil, base.Invalid("Invalid value '%s' for %s. It is not an ARN.", arn, "FilterInArns")
		}
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeNetworkInsightsAnalysis)
	if err != nil {
		return nil, err
	}
	token, err := s.Steps.Once(c, in, s.Clock())
	if err != nil {
		return nil, err
	}
	var made insightsAnalysisRow
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		ids, err := s.Steps.Made(d.View(), token)
		if err != nil {
			return err
		}
		if ids != nil {
			made.InsightsAnalysis, err = owned(d, c, fsm.InsightsAnalyses, fsm.InsightsAnalysisID(ids[0]))
			made.tags = fsm.TagsOf(d.View(), ids[0])
			return err
		}
		of, err := owned(d, c, fsm.InsightsPaths, fsm.InsightsPathID(path))
		if err != nil {
			return err
		}
		id, err := s.NewID("nia")
		if err != nil {
			return err
		}
		x := fsm.InsightsAnalysis{ID: fsm.InsightsAnalysisID(id), Account: of.Account, Path: of.ID, Started: s.Now(), Through: in.FilterInArns}
		if x.Trace, err = s.analyse(d.View(), of); err != nil {
			x.Failure = err.Error()
		}
		x.Trace.Passes = x.Trace.Passes && s.leadsThrough(x)
		made = insightsAnalysisRow{InsightsAnalysis: x, tags: tags[types.ResourceTypeNetworkInsightsAnalysis]}
		fsm.InsightsAnalyses.Save(d, x.ID, x)
		d.Tag(x.Account, id, made.tags)
		d.Once(token, id)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "network insights analysis created",
		"path", path, "analysis", made.ID, "passes", made.Trace.Passes)
	out := s.begunOut(made)
	return &sdk.StartNetworkInsightsAnalysisOutput{NetworkInsightsAnalysis: &out}, nil
}

// leadsThrough tells whether the path that was found has all resources that it must lead through.
func (s *Service) leadsThrough(x fsm.InsightsAnalysis) bool {
	return !slices.ContainsFunc(x.Through, func(arn string) bool {
		return !slices.ContainsFunc(x.Trace.Steps, func(step fsm.TraceStep) bool { return aws.ToString(s.componentARN(x.Account, step.ID)) == arn })
	})
}

// analyse traces a path. One without a port is found if packets pass to any port that a rule of the destination names.
func (s *Service) analyse(v *fsm.View, x fsm.InsightsPath) (first fsm.Trace, err error) {
	if s.Trace == nil {
		return first, errors.New("network analysis is not available in this cluster")
	}
	q := fsm.TraceQuestion{From: x.Source, To: x.Destination, Protocol: x.Protocol}
	if kind, _ := fsm.ResourceOf(x.Source); kind.Type == "internet-gateway" {
		q.From = firstOf(x.SourceIP, filterOf(x.AtSource).Source, "internet")
	}
	if kind, _ := fsm.ResourceOf(x.Destination); kind.Type == "internet-gateway" || x.Destination == "" {
		q.To = firstOf(x.DestinationIP, filterOf(x.AtDestination).Destination, filterOf(x.AtSource).Destination, "internet")
	}
	for i, port := range triedPorts(v, x) {
		q.Port = port
		t, err := s.Trace(v, q)
		if err != nil || t.Passes {
			return t, err
		}
		if i == 0 {
			first = t
		}
	}
	return first, nil
}

func filterOf(x *fsm.PathFilter) fsm.PathFilter {
	if x == nil {
		return fsm.PathFilter{}
	}
	return *x
}

func firstOf(texts ...string) string {
	return texts[slices.IndexFunc(texts, func(s string) bool { return s != "" })]
}

// triedPorts returns the ports to try. A path that names none is about all ports: what decides about them are the rules of the destination.
func triedPorts(v *fsm.View, x fsm.InsightsPath) []uint16 {
	if x.Port != 0 {
		return []uint16{uint16(x.Port)}
	}
	for _, r := range []*fsm.PortRange{filterOf(x.AtSource).DestinationPorts, filterOf(x.AtDestination).DestinationPorts} {
		if r != nil {
			return []uint16{uint16(max(r.From, 1))}
		}
	}
	out := []uint16{80}
	i, _ := fsm.Instances.Get(v, fsm.InstanceID(x.Destination))
	n, ok := fsm.Interfaces.Get(v, fsm.InterfaceID(x.Destination))
	if !ok {
		n, _ = fsm.Interfaces.Get(v, i.Interface)
	}
	const enough = 8
	for _, id := range n.Groups {
		g, _ := fsm.SecurityGroups.Get(v, id)
		for _, r := range fsm.RulesOf(v, g) {
			if port := uint16(max(r.From, 1)); !r.Egress && r.Protocol == x.Protocol && len(out) < enough && !slices.Contains(out, port) {
				out = append(out, port)
			}
		}
	}
	return out
}

// DeleteNetworkInsightsAnalysis removes an analysis.
func (s *Service) DeleteNetworkInsightsAnalysis(ctx context.Context, c *principal.Caller, in *sdk.DeleteNetworkInsightsAnalysisInput) (*sdk.DeleteNetworkInsightsAnalysisOutput, error) {
	id, err := base.RequiredID("nia", "networkInsightsAnalysisId", in.NetworkInsightsAnalysisId)
	if err != nil {
		return nil, err
	}
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		if _, err := owned(d, c, fsm.InsightsAnalyses, fsm.InsightsAnalysisID(id)); err != nil {
			return err
		}
		fsm.InsightsAnalyses.Remove(d, fsm.InsightsAnalysisID(id))
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "network insights analysis deleted", "analysis", id)
	return &sdk.DeleteNetworkInsightsAnalysisOutput{NetworkInsightsAnalysisId: &id}, nil
}
