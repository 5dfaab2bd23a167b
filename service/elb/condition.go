package elb

import (
	"cmp"
	"net/netip"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"golang.org/x/net/http/httpguts"

	"hive/awsd/operation"
	"hive/fsm"
	"hive/internal/budget"
)

// AWS's limits of a rule.
const (
	maxConditionValues = 5
	maxWildcards       = 6
	maxValueLength     = 128
	maxHeaderName      = 40
	maxRewriteLength   = 1024
)

// maxRegexSize bounds the instructions of a compiled regular expression, and so the proxy's work per byte of input.
const maxRegexSize = 2048

var (
	hostPattern   = regexp.MustCompile(`^[\w.*?-]+$`)
	methodPattern = regexp.MustCompile(`^[A-Z_-]{1,40}$`)
)

func (s *Service) parseConditions(in []types.RuleCondition) (out []fsm.RuleCondition, err error) {
	if len(in) == 0 {
		return nil, invalid("You must specify at least one condition")
	}
	values, wildcards := 0, 0
	for _, asked := range in {
		c, err := s.parseCondition(asked)
		if err != nil {
			return nil, err
		}
		if values += len(c.Values) + len(c.Regexes) + len(c.Query); values > maxConditionValues {
			return nil, invalid("A rule can only have '%d' condition values", maxConditionValues)
		}
		repeatable := c.Field == fsm.ConditionHeader || c.Field == fsm.ConditionQuery
		if !repeatable && slices.ContainsFunc(out, func(o fsm.RuleCondition) bool { return o.Field == c.Field }) {
			return nil, invalid("A rule can only have one '%s' condition", c.Field)
		}
		if err := checkCondition(c); err != nil {
			return nil, err
		}
		for _, p := range patternsOf(c) {
			wildcards += strings.Count(p, "*") - strings.Count(p, `\*`)
		}
		out = append(out, c)
	}
	if wildcards > maxWildcards {
		return nil, invalid("A rule can only have '%d' wildcards", maxWildcards)
	}
	return out, nil
}

// parseCondition reads the configuration that belongs to a condition's field, and refuses any other.
func (s *Service) parseCondition(in types.RuleCondition) (fsm.RuleCondition, error) {
	c := fsm.RuleCondition{Field: aws.ToString(in.Field)}
	var member string
	switch c.Field {
	case fsm.ConditionHost:
		x := cmp.Or(in.HostHeaderConfig, &types.HostHeaderConditionConfig{Values: in.Values, RegexValues: in.RegexValues})
		member, c.Values, c.Regexes = "HostHeaderConfig", x.Values, x.RegexValues
	case fsm.ConditionPath:
		x := cmp.Or(in.PathPatternConfig, &types.PathPatternConditionConfig{Values: in.Values, RegexValues: in.RegexValues})
		member, c.Values, c.Regexes = "PathPatternConfig", x.Values, x.RegexValues
	case fsm.ConditionHeader:
		x := cmp.Or(in.HttpHeaderConfig, &types.HttpHeaderConditionConfig{})
		member, c.Values, c.Regexes = "HttpHeaderConfig", x.Values, x.RegexValues
		c.Header = aws.ToString(x.HttpHeaderName)
	case fsm.ConditionMethod:
		x := cmp.Or(in.HttpRequestMethodConfig, &types.HttpRequestMethodConditionConfig{})
		member, c.Values = "HttpRequestMethodConfig", x.Values
	case fsm.ConditionSourceIP:
		x := cmp.Or(in.SourceIpConfig, &types.SourceIpConditionConfig{})
		if err := s.supports(nil, x, "Values"); err != nil {
			return c, err
		}
		member, c.Values = "SourceIpConfig", x.Values
	case fsm.ConditionQuery:
		member = "QueryStringConfig"
		for _, pair := range cmp.Or(in.QueryStringConfig, &types.QueryStringConditionConfig{}).Values {
			c.Query = append(c.Query, fsm.Tag{Key: aws.ToString(pair.Key), Value: aws.ToString(pair.Value)})
		}
	default:
		return c, invalid("Condition field '%s' must be one of 'http-header, http-request-method, host-header, "+
			"query-string, source-ip, path-pattern'", c.Field)
	}
	if len(in.Values) > 0 && !slices.Equal(in.Values, c.Values) ||
		len(in.RegexValues) > 0 && !slices.Equal(in.RegexValues, c.Regexes) {
		return c, invalid("You must specify the values of the '%s' condition only in %s", c.Field, member)
	}
	return c, s.supports(nil, &in, "Field", "RegexValues", "Values", member)
}

// patternsOf returns the values of a condition that are not regular expressions.
func patternsOf(c fsm.RuleCondition) []string {
	out := slices.Clone(c.Values)
	for _, pair := range c.Query {
		if out = append(out, pair.Value); pair.Key != "" {
			out = append(out, pair.Key)
		}
	}
	return out
}

func checkCondition(c fsm.RuleCondition) error {
	patterns := patternsOf(c)
	if (len(patterns) == 0) == (len(c.Regexes) == 0) {
		return invalid("You must specify either values or regex values for the '%s' condition", c.Field)
	}
	if c.Field == fsm.ConditionHeader && (!isHeaderName(c.Header) || strings.EqualFold(c.Header, "Host")) {
		return invalid("The header name '%s' must be a token of up to %d characters, other than 'Host'",
			c.Header, maxHeaderName)
	}
	for _, p := range patterns {
		_, notCIDR := netip.ParsePrefix(p)
		switch {
		case p == "" || len(p) > maxValueLength || strings.ContainsFunc(p, unicode.IsControl):
			return invalid("A condition value must have 1 to %d printable characters", maxValueLength)
		case c.Field == fsm.ConditionHost && !hostPattern.MatchString(p):
			return invalid("Condition value '%s' must be a host name, which can contain '*' and '?'", p)
		case c.Field == fsm.ConditionMethod && !methodPattern.MatchString(p):
			return invalid("Condition value '%s' must be a request method in upper case", p)
		case c.Field == fsm.ConditionSourceIP && notCIDR != nil:
			return invalid("Condition value '%s' must be a CIDR block", p)
		}
	}
	for _, expr := range c.Regexes {
		if err := checkRegex(expr, maxValueLength); err != nil {
			return err
		}
	}
	return nil
}

func isHeaderName(name string) bool {
	return httpguts.ValidHeaderFieldName(name) && len(name) <= maxHeaderName && !strings.Contains(name, "*")
}

func checkRegex(expr string, maxLength int) error {
	if expr == "" || len(expr) > maxLength {
		return invalid("A regular expression must have 1 to %d characters", maxLength)
	}
	parsed, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return invalid("The regular expression '%s' is not valid: %v", expr, err)
	}
	if budget.SizeOf(parsed) > 8*maxRegexSize || !fitsProxy(parsed) { // the estimate comes first, because compiling costs
		return invalid("The regular expression '%s' is too complex. Use smaller repetition counts.", expr)
	}
	return nil
}

func fitsProxy(re *syntax.Regexp) bool {
	program, err := syntax.Compile(re.Simplify())
	return err == nil && len(program.Inst) <= maxRegexSize
}

func conditionOut(c fsm.RuleCondition) types.RuleCondition {
	out := types.RuleCondition{Field: &c.Field}
	switch c.Field {
	case fsm.ConditionHost:
		out.Values = c.Values
		out.HostHeaderConfig = &types.HostHeaderConditionConfig{Values: c.Values, RegexValues: c.Regexes}
	case fsm.ConditionPath:
		out.Values = c.Values
		out.PathPatternConfig = &types.PathPatternConditionConfig{Values: c.Values, RegexValues: c.Regexes}
	case fsm.ConditionHeader:
		out.HttpHeaderConfig = &types.HttpHeaderConditionConfig{
			HttpHeaderName: &c.Header, Values: c.Values, RegexValues: c.Regexes,
		}
	case fsm.ConditionMethod:
		out.HttpRequestMethodConfig = &types.HttpRequestMethodConditionConfig{Values: c.Values}
	case fsm.ConditionSourceIP:
		out.SourceIpConfig = &types.SourceIpConditionConfig{Values: c.Values}
	case fsm.ConditionQuery:
		pairs := operation.Each(c.Query, func(t fsm.Tag) types.QueryStringKeyValuePair {
			return types.QueryStringKeyValuePair{Key: operation.Optional(t.Key), Value: &t.Value}
		})
		out.QueryStringConfig = &types.QueryStringConditionConfig{Values: pairs}
	}
	return out
}

func parseTransforms(in []types.RuleTransform) (out []fsm.RuleTransform, err error) {
	for _, asked := range in {
		rewrites := cmp.Or(asked.HostHeaderRewriteConfig, &types.HostHeaderRewriteConfig{}).Rewrites
		others := cmp.Or(asked.UrlRewriteConfig, &types.UrlRewriteConfig{}).Rewrites
		if asked.Type == fsm.TransformURL {
			rewrites, others = others, rewrites
		}
		if len(rewrites) != 1 || len(others) > 0 {
			return nil, invalid("You must specify exactly one rewrite of its type for the '%s' transform", asked.Type)
		}
		t := fsm.RuleTransform{Type: string(asked.Type), Regex: *rewrites[0].Regex, Replace: *rewrites[0].Replace}
		if slices.ContainsFunc(out, func(o fsm.RuleTransform) bool { return o.Type == t.Type }) {
			return nil, invalid("A rule can only have one '%s' transform", t.Type)
		}
		if len(t.Replace) > maxRewriteLength || strings.ContainsFunc(t.Replace, unicode.IsControl) {
			return nil, invalid("A replacement must have at most %d printable characters", maxRewriteLength)
		}
		if err := checkRegex(t.Regex, maxRewriteLength); err != nil {
			return nil, err
		}
		out = append(out, t)
	}
	return out, nil
}

func transformOut(t fsm.RuleTransform) types.RuleTransform {
	out := types.RuleTransform{Type: types.TransformTypeEnum(t.Type)}
	rewrites := []types.RewriteConfig{{Regex: &t.Regex, Replace: &t.Replace}}
	if t.Type == fsm.TransformURL {
		out.UrlRewriteConfig = &types.UrlRewriteConfig{Rewrites: rewrites}
	} else {
		out.HostHeaderRewriteConfig = &types.HostHeaderRewriteConfig{Rewrites: rewrites}
	}
	return out
}
