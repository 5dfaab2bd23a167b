package network

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// insightsPathRow is a path of the Reachability Analyzer with its tags.
type insightsPathRow struct {
	fsm.InsightsPath
	tags []fsm.Tag
}

func (s *Service) insightsPathOut(r insightsPathRow) types.NetworkInsightsPath {
	out := types.NetworkInsightsPath{
		CreatedDate: base.Time(r.Created), FilterAtDestination: pathFilterOut(r.AtDestination), FilterAtSource: pathFilterOut(r.AtSource),
		NetworkInsightsPathArn: aws.String(s.ARNOf(r.Account, "network-insights-path/"+string(r.ID))), NetworkInsightsPathId: aws.String(string(r.ID)),
		Protocol: types.Protocol(r.Protocol), Source: aws.String(r.Source), SourceArn: s.componentARN(r.Account, r.Source), Tags: base.TagsOut(r.tags),
	}
	if r.Destination != "" {
		out.Destination, out.DestinationArn = aws.String(r.Destination), s.componentARN(r.Account, r.Destination)
	}
	if r.DestinationIP != "" {
		out.DestinationIp = aws.String(r.DestinationIP)
	}
	if r.SourceIP != "" {
		out.SourceIp = aws.String(r.SourceIP)
	}
	if r.Port != 0 {
		out.DestinationPort = aws.Int32(r.Port)
	}
	return out
}

// componentARN returns the ARN of a resource that has an id.
func (s *Service) componentARN(account fsm.AccountID, id string) *string {
	kind, ok := fsm.ResourceOf(id)
	if !ok {
		return nil
	}
	return aws.String(s.ARNOf(account, kind.Type+"/"+id))
}

func pathFilterOut(x *fsm.PathFilter) *types.PathFilter {
	if x == nil {
		return nil
	}
	ports := func(r *fsm.PortRange) *types.FilterPortRange {
		if r == nil {
			return nil
		}
		return &types.FilterPortRange{FromPort: aws.Int32(r.From), ToPort: aws.Int32(r.To)}
	}
	out := &types.PathFilter{SourcePortRange: ports(x.SourcePorts), DestinationPortRange: ports(x.DestinationPorts)}
	if x.Source != "" {
		out.SourceAddress = aws.String(x.Source)
	}
	if x.Destination != "" {
		out.DestinationAddress = aws.String(x.Destination)
	}
	return out
}

// ofFilter returns a filter's value for each part of a path's filters.
func ofFilter(filter func(insightsPathRow) *fsm.PathFilter, part func(*fsm.PathFilter) string) func(insightsPathRow) []string {
	return func(r insightsPathRow) []string {
		if x := filter(r); x != nil {
			return base.One(part(x))
		}
		return nil
	}
}

func portsText(r *fsm.PortRange) string {
	if r == nil {
		return ""
	}
	return fmt.Sprintf("%d-%d", r.From, r.To)
}

var insightsPathFilters = func() operation.Filters[insightsPathRow] {
	out := operation.Filters[insightsPathRow]{
		Names: map[string]func(insightsPathRow) []string{
			"destination": func(r insightsPathRow) []string { return base.One(r.Destination) },
			"protocol":    func(r insightsPathRow) []string { return base.One(r.Protocol) },
			"source":      func(r insightsPathRow) []string { return base.One(r.Source) },
		},
		Tags: func(r insightsPathRow) []fsm.Tag { return r.tags },
	}
	for name, filter := range map[string]func(insightsPathRow) *fsm.PathFilter{
		"filter-at-source.": func(r insightsPathRow) *fsm.PathFilter { return r.AtSource }, "filter-at-destination.": func(r insightsPathRow) *fsm.PathFilter { return r.AtDestination },
	} {
		out.Names[name+"source-address"] = ofFilter(filter, func(x *fsm.PathFilter) string { return x.Source })
		out.Names[name+"destination-address"] = ofFilter(filter, func(x *fsm.PathFilter) string { return x.Destination })
		out.Names[name+"source-port-range"] = ofFilter(filter, func(x *fsm.PathFilter) string { return portsText(x.SourcePorts) })
		out.Names[name+"destination-port-range"] = ofFilter(filter, func(x *fsm.PathFilter) string { return portsText(x.DestinationPorts) })
	}
	return out
}()

// DescribeNetworkInsightsPaths lists the paths of the Reachability Analyzer.
func (s *Service) DescribeNetworkInsightsPaths(ctx context.Context, c *principal.Caller, in *sdk.DescribeNetworkInsightsPathsInput) (*sdk.DescribeNetworkInsightsPathsOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[insightsPathRow]{
		Filters: insightsPathFilters, Limits: operation.Limits{Least: 1, Most: 100}, Kind: "nip", IDs: in.NetworkInsightsPathIds,
		Key: func(r insightsPathRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) (out []insightsPathRow, err error) {
			for _, x := range fsm.InsightsPaths.By(v, fsm.ByAccount, c.Account) {
				out = append(out, insightsPathRow{x, fsm.TagsOf(v, string(x.ID))})
			}
			return out, nil
		},
	})
	return &sdk.DescribeNetworkInsightsPathsOutput{NetworkInsightsPaths: operation.Each(rows, s.insightsPathOut), NextToken: next}, err
}

// analysed are the kinds of resources at which a path can begin and end.
var analysed = []string{"instance", "network-interface", "internet-gateway"}

// pathEnd checks an end of a path, which is given as an id or an ARN, and returns its id.
func (s *Service) pathEnd(c *principal.Caller, name string, text *string) (string, error) {
	id := aws.ToString(text)
	if rest, isARN := strings.CutPrefix(id, "arn:"); isARN {
		parts := strings.SplitN(rest, ":", 5)
		if len(parts) < 5 || parts[1] != "ec2" {
			return "", base.Invalid("Value (%s) for parameter %s is invalid. Specify the ID or the ARN of a resource.", id, name)
		}
		if parts[3] != c.Account {
			return "", base.Bad(base.CodeUnsupported, "Paths to resources of another account are not supported.")
		}
		_, id, _ = strings.Cut(parts[4], "/")
	}
	kind, ok := fsm.ResourceOf(id)
	if !ok {
		return "", base.Invalid("Value (%s) for parameter %s is invalid. Specify the ID or the ARN of a resource.", id, name)
	}
	if !slices.Contains(analysed, kind.Type) {
		return "", base.Bad(base.CodeUnsupported, "Paths from or to a resource of the type %s are not supported.", kind.Type)
	}
	return id, base.CheckID(kind.Prefix, id)
}

// insightsPathAsked returns the path that a request describes, without its id.
func (s *Service) insightsPathAsked(c *principal.Caller, in *sdk.CreateNetworkInsightsPathInput) (fsm.InsightsPath, error) {
	x := fsm.InsightsPath{
		Account: base.Account(c), SourceIP: aws.ToString(in.SourceIp), DestinationIP: aws.ToString(in.DestinationIp), Protocol: string(in.Protocol),
		Port: aws.ToInt32(in.DestinationPort), Created: s.Now(),
	}
	var err error
	switch {
	case aws.ToString(in.Source) == "":
		return x, base.Missing("source")
	case x.Protocol == "":
		return x, base.Missing("protocol")
	case in.FilterAtSource != nil && (x.SourceIP != "" || x.Port != 0):
		return x, base.Bad(base.CodeCombination, "The parameter 'filterAtSource' may not be used in combination with 'sourceIp' or 'destinationPort'")
	case in.FilterAtDestination != nil && x.DestinationIP != "":
		return x, base.Bad(base.CodeCombination, "The parameter 'filterAtDestination' may not be used in combination with 'destinationIp'")
	case x.Port < 0 || x.Port > 65535:
		return x, base.Invalid("Value (%d) for parameter destinationPort is invalid. Specify a port up to 65535.",
			x.Port)
	}
	if x.Source, err = s.pathEnd(c, "source", in.Source); err != nil {
		return x, err
	}
	if aws.ToString(in.Destination) != "" {
		if x.Destination, err = s.pathEnd(c, "destination", in.Destination); err != nil {
			return x, err
		}
	}
	if x.AtSource, err = pathFilterAsked(in.FilterAtSource); err != nil {
		return x, err
	}
	if x.AtDestination, err = pathFilterAsked(in.FilterAtDestination); err != nil {
		return x, err
	}
	for _, a := range []string{x.SourceIP, x.DestinationIP} {
		if err := pathAddress(a); err != nil {
			return x, err
		}
	}
	if x.Destination == "" && x.DestinationIP == "" && (x.AtSource == nil || x.AtSource.Destination == "") {
		return x, base.Missing("destination")
	}
	return x, nil
}

func pathAddress(text string) error {
	if a, err := netip.ParseAddr(text); text != "" && (err != nil || !a.Is4()) {
		return base.Invalid("Value (%s) for parameter ipAddress is invalid. Specify an IPv4 address.", text)
	}
	return nil
}

func pathFilterAsked(in *types.PathRequestFilter) (*fsm.PathFilter, error) {
	if in == nil {
		return nil, nil
	}
	x := &fsm.PathFilter{Source: aws.ToString(in.SourceAddress), Destination: aws.ToString(in.DestinationAddress)}
	for to, r := range map[**fsm.PortRange]*types.RequestFilterPortRange{&x.SourcePorts: in.SourcePortRange, &x.DestinationPorts: in.DestinationPortRange} {
		if r == nil {
			continue
		}
		*to = &fsm.PortRange{From: aws.ToInt32(r.FromPort), To: aws.ToInt32(r.ToPort)}
		if (*to).From < 0 || (*to).To > 65535 || (*to).To < (*to).From {
			return nil, base.Invalid("Value (%s) for parameter portRange is invalid. Specify ports up to 65535, the lower one first.", portsText(*to))
		}
	}
	if err := pathAddress(x.Source); err != nil {
		return nil, err
	}
	return x, pathAddress(x.Destination)
}

// CreateNetworkInsightsPath names a way through the networks, which analyses are about.
func (s *Service) CreateNetworkInsightsPath(ctx context.Context, c *principal.Caller, in *sdk.CreateNetworkInsightsPathInput) (*sdk.CreateNetworkInsightsPathOutput, error) {
	asked, err := s.insightsPathAsked(c, in)
	if err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeNetworkInsightsPath)
	if err != nil {
		return nil, err
	}
	token, err := s.Steps.Once(c, in, s.Clock())
	if err != nil {
		return nil, err
	}
	var made insightsPathRow
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		ids, err := s.Steps.Made(d.View(), token)
		if err != nil {
			return err
		}
		if ids != nil {
			made.InsightsPath, err = owned(d, c, fsm.InsightsPaths, fsm.InsightsPathID(ids[0]))
			made.tags = fsm.TagsOf(d.View(), ids[0])
			return err
		}
		for _, id := range []string{asked.Source, asked.Destination} {
			if id != "" && !fsm.ResourceExists(d.View(), asked.Account, id) {
				return base.NotFound(id)
			}
		}
		id, err := s.NewID("nip")
		if err != nil {
			return err
		}
		x := asked
		x.ID = fsm.InsightsPathID(id)
		made = insightsPathRow{x, tags[types.ResourceTypeNetworkInsightsPath]}
		fsm.InsightsPaths.Save(d, x.ID, x)
		d.Tag(x.Account, id, made.tags)
		d.Once(token, id)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "network insights path created", "path", made.ID)
	out := s.insightsPathOut(made)
	return &sdk.CreateNetworkInsightsPathOutput{NetworkInsightsPath: &out}, nil
}

// DeleteNetworkInsightsPath removes a path that has no analyses.
func (s *Service) DeleteNetworkInsightsPath(ctx context.Context, c *principal.Caller, in *sdk.DeleteNetworkInsightsPathInput) (*sdk.DeleteNetworkInsightsPathOutput, error) {
	id, err := base.RequiredID("nip", "networkInsightsPathId", in.NetworkInsightsPathId)
	if err != nil {
		return nil, err
	}
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		if _, err := owned(d, c, fsm.InsightsPaths, fsm.InsightsPathID(id)); err != nil {
			return err
		}
		for of := range fsm.InsightsAnalyses.ReadBy(d, fsm.ByInsightsPath, id) {
			return base.Bad("AnalysisExistsForNetworkInsightsPath", "The network insights path '%s' has analyses and cannot be deleted. Delete %s first.", id, of)
		}
		fsm.InsightsPaths.Remove(d, fsm.InsightsPathID(id))
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "network insights path deleted", "path", id)
	return &sdk.DeleteNetworkInsightsPathOutput{NetworkInsightsPathId: &id}, nil
}
