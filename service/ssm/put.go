package ssm

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/ssm/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/internal/budget"
	"hive/service/ssm/ssmfsm"
)

// Limits of parameters. Source: PutParameter in the Systems Manager API Reference, and "Managing parameter tiers" in the User Guide.
const (
	maxName      = 1011
	maxLevels    = 15
	maxStandard  = 4 << 10 // bytes of a value
	maxAdvanced  = 8 << 10
	maxVersions  = 100
	defaultKey   = "alias/aws/ssm"
	dataTypeText = "text"
	dataTypeAMI  = "aws:ec2:image"
	dataTypeHook = "aws:ssm:integration"
)

var (
	nameForm = regexp.MustCompile(`^[a-zA-Z0-9_.\-/]+$`)
	reserved = regexp.MustCompile(`(?i)^/?(aws|ssm)`)
)

// checkName refuses a name that no account's parameter can have.
func checkName(name string) error {
	switch {
	case strings.HasPrefix(strings.ToLower(name), fsm.PublicPath):
		return bad("AccessDeniedException", "No access to reserved parameter name: %s.", name)
	case reserved.MatchString(name):
		return invalid(`Parameter name: can't be prefixed with "aws" or "ssm" (case-insensitive).`)
	case !nameForm.MatchString(name) || len(name) > maxName || strings.HasSuffix(name, "/") || strings.Contains(name, "//"):
		return invalid("Parameter name: can contain only letters, numbers, the symbols .-_ and slashes as path separators, up to %d characters.", maxName)
	case strings.Contains(name, "/") && !strings.HasPrefix(name, "/"):
		return invalid("Parameter name must be a fully qualified name: a path must begin with a slash.")
	case strings.Count(name, "/") > maxLevels:
		return bad("HierarchyLevelLimitExceededException", "A parameter name can have at most %d levels.", maxLevels)
	}
	return nil
}

// PutParameter adds a parameter, or a version to one.
func (s *Service) PutParameter(ctx context.Context, c *principal.Caller, in *sdk.PutParameterInput) (*sdk.PutParameterOutput, error) {
	name, err := s.wholeName(c, *in.Name)
	if err != nil {
		return nil, err
	}
	if err := checkPut(name, in); err != nil {
		return nil, err
	}
	tags, err := s.steps.Retag(nil, adding(in.Tags))
	if err != nil {
		return nil, err
	}
	id, err := s.newID()
	if err != nil {
		return nil, err
	}
	var made ssmfsm.ParameterVersion
	err = s.changeWithKey(ctx, c, func(d *fsm.Draft, allowed keyUse) error {
		key := ssmfsm.ParameterKey(account(c), name)
		x, exists := ssmfsm.Parameters.Read(d, key)
		old := ssmfsm.ParameterVersion{}
		if exists {
			old = ssmfsm.NewestOf(d.View(), x)
		} else {
			x = ssmfsm.Parameter{ID: id, Account: account(c), Name: name, Tags: tags}
		}
		var err error
		if made, err = nextVersion(d.View(), c, in, old, exists); err != nil {
			return err
		}
		if err := s.checkPattern(ctx, made.AllowedPattern, *in.Value, made.AllowedPattern == old.AllowedPattern); err != nil {
			return err
		}
		x.Version++
		made.Parameter, made.Number, made.Modified, made.ModifiedBy = x.ID, x.Version, s.cfg.Clock().UnixMilli(), c.ARN
		if made.Type == string(types.ParameterTypeSecureString) {
			if made, err = s.seal(d.View(), found{Parameter: x, version: made}, in, allowed); err != nil {
				return err
			}
		} else {
			made.Value = *in.Value
		}
		if err := forgetOldest(d, x); err != nil {
			return err
		}
		ssmfsm.Parameters.Save(d, key, x)
		ssmfsm.ParameterVersions.Save(d, made.Key(), made)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.cfg.Log.InfoContext(ctx, "parameter put", "name", name, "version", made.Number, "account", c.Account, "by", c.ARN)
	return &sdk.PutParameterOutput{Tier: types.ParameterTier(made.Tier), Version: made.Number}, nil
}

// checkPut refuses a request that no parameter could fulfil, whether it exists or not.
func checkPut(name string, in *sdk.PutParameterInput) error {
	if err := checkName(name); err != nil {
		return err
	}
	size := len(*in.Value)
	switch {
	case size == 0:
		return invalid("Parameter value can't be empty.")
	case !utf8.ValidString(*in.Value):
		return invalid("Parameter value must be UTF-8.")
	case aws.ToString(in.Policies) != "" && strings.TrimSpace(*in.Policies) != "[]":
		return invalid("Parameter policies are not supported. Omit Policies.")
	case aws.ToBool(in.Overwrite) && len(in.Tags) > 0:
		return invalid("Invalid request: tags and overwrite can't be used together. To create a parameter with tags, please remove overwrite flag. To update tags for an existing parameter, please use AddTagsToResource or RemoveTagsFromResource.")
	case size > maxAdvanced:
		return invalid("Advanced tier parameters support a maximum parameter value of %d characters.", maxAdvanced)
	}
	return nil
}

// matchFor bounds the time of an AllowedPattern, during which a view of the state is open.
const matchFor = time.Second

// checkPattern tests a value. stored says that the parameter has the pattern already, which may be older than the limit.
func (s *Service) checkPattern(ctx context.Context, pattern, value string, stored bool) error {
	if pattern == "" {
		return nil
	}
	form, err := budget.ParseRegexp(`^(?:` + pattern + `)$`)
	switch {
	case err != nil:
		return bad("InvalidAllowedPatternException", "The allowed pattern %s is not a valid regular expression.", pattern)
	case form.Size > budget.MaxRegexpSize && !stored:
		return errCostlyPattern
	}
	err = s.cores.Run(ctx, matchFor, func(m *budget.Meter) error {
		if form.Match(m, value) {
			return nil
		}
		return bad("ParameterPatternMismatchException", "Parameter value can't be validated against allowedPattern: %s.", pattern)
	})
	if errors.Is(err, budget.ErrExceeded) {
		return errCostlyPattern
	}
	return err
}

var errCostlyPattern = bad("InvalidAllowedPatternException", "The allowed pattern is too complex. Use smaller repetition counts.")

// nextVersion returns the version that a request makes, without its value. What the request does not say stays as it was.
func nextVersion(v *fsm.View, c *principal.Caller, in *sdk.PutParameterInput, old ssmfsm.ParameterVersion, exists bool) (ssmfsm.ParameterVersion, error) {
	next := ssmfsm.ParameterVersion{
		Type: string(in.Type), Description: aws.ToString(in.Description), AllowedPattern: aws.ToString(in.AllowedPattern), Tier: string(types.ParameterTierStandard),
		DataType: aws.ToString(in.DataType),
	}
	if next.Type == "" {
		next.Type = old.Type
	}
	if in.Description == nil {
		next.Description = old.Description
	}
	if in.AllowedPattern == nil {
		next.AllowedPattern = old.AllowedPattern
	}
	next.DataType = cmp.Or(next.DataType, old.DataType, dataTypeText)
	if in.Tier == types.ParameterTierAdvanced || len(*in.Value) > maxStandard {
		next.Tier = string(types.ParameterTierAdvanced)
	}
	advanced := old.Tier == string(types.ParameterTierAdvanced)
	switch {
	case exists && !aws.ToBool(in.Overwrite):
		return next, bad("ParameterAlreadyExists", "The parameter already exists. To overwrite this value, set the overwrite option in the request to true.")
	case next.Type == "":
		return next, invalid("A parameter type is required when you create a parameter.")
	case next.Type != string(types.ParameterTypeSecureString) && cmp.Or(aws.ToString(in.KeyId), defaultKey) != defaultKey:
		return next, invalid("KeyId is required for SecureString type parameter only.")
	case advanced && in.Tier == types.ParameterTierStandard:
		return next, invalid("This parameter uses the advanced-parameter tier. You can't downgrade a parameter from the advanced-parameter tier to the standard-parameter tier.")
	case advanced:
		next.Tier = old.Tier
	case len(*in.Value) > maxStandard && (in.Tier == "" || in.Tier == types.ParameterTierStandard):
		return next, invalid("Standard tier parameters support a maximum parameter value of %d characters. "+
			"To create a larger parameter value, upgrade the parameter to use the advanced-parameter tier.", maxStandard)
	}
	return next, checkDataType(v, c, next, *in.Value)
}

// checkDataType refuses a value that is not of its data type. A parameter of the type aws:ec2:image names an image that the account may launch.
func checkDataType(v *fsm.View, c *principal.Caller, x ssmfsm.ParameterVersion, value string) error {
	switch x.DataType {
	case dataTypeText:
		return nil
	case dataTypeHook:
		if x.Type != string(types.ParameterTypeSecureString) {
			return invalid("A parameter of the data type aws:ssm:integration must be a SecureString.")
		}
		return nil
	case dataTypeAMI:
		if image, ok := fsm.Images.Get(v, fsm.ImageID(value)); !ok || !image.LaunchableBy(account(c)) || x.Type != string(types.ParameterTypeString) {
			return invalid("The value of a parameter of the data type aws:ec2:image must be the ID of an image that " +
				"you can launch, and its type must be String.")
		}
		return nil
	}
	return invalid("The data type %s is not supported: specify text, aws:ec2:image or aws:ssm:integration.",
		x.DataType)
}

// forgetOldest removes the oldest version when a parameter has as many as it can have. A version with a label stays, as in AWS.
func forgetOldest(d *fsm.Draft, x ssmfsm.Parameter) error {
	versions := ssmfsm.VersionsOfParameter(d.View(), x.ID)
	if len(versions) < maxVersions {
		return nil
	}
	if oldest := versions[0]; len(oldest.Labels) > 0 {
		return bad("ParameterMaxVersionLimitExceeded", "The parameter has %d versions, and the oldest, %d, has a label: move the label to another version.", maxVersions, oldest.Number)
	}
	ssmfsm.ParameterVersions.Remove(d, versions[0].Key())
	return nil
}

// DeleteParameter deletes a parameter with all of its versions.
func (s *Service) DeleteParameter(ctx context.Context, c *principal.Caller, in *sdk.DeleteParameterInput) (*sdk.DeleteParameterOutput, error) {
	return &sdk.DeleteParameterOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.own(d, c, *in.Name)
		if err == nil {
			ssmfsm.Parameters.Remove(d, ssmfsm.ParameterKey(x.Account, x.Name))
		}
		return err
	})
}

// DeleteParameters deletes those of several parameters that exist, and names the others.
func (s *Service) DeleteParameters(ctx context.Context, c *principal.Caller, in *sdk.DeleteParametersInput) (*sdk.DeleteParametersOutput, error) {
	var out *sdk.DeleteParametersOutput
	err := s.steps.Change(ctx, func(d *fsm.Draft) error {
		out = &sdk.DeleteParametersOutput{DeletedParameters: []string{}, InvalidParameters: []string{}}
		for _, name := range in.Names {
			x, err := s.own(d, c, name)
			if err != nil || slices.Contains(out.DeletedParameters, x.Name) {
				out.InvalidParameters = append(out.InvalidParameters, name)
				continue
			}
			ssmfsm.Parameters.Remove(d, ssmfsm.ParameterKey(x.Account, x.Name))
			out.DeletedParameters = append(out.DeletedParameters, x.Name)
		}
		return nil
	})
	return out, err
}
