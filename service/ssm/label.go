package ssm

import (
	"context"
	"regexp"
	"slices"

	sdk "github.com/aws/aws-sdk-go-v2/service/ssm"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service/ssm/ssmfsm"
)

// maxLabels is how many labels a version can have.
const maxLabels = 10

// labelForm is the form of labels, which can neither be mistaken for a version's number nor begin with a reserved word.
var (
	labelForm     = regexp.MustCompile(`^[a-zA-Z_.\-][a-zA-Z0-9_.\-]{0,99}$`)
	reservedLabel = regexp.MustCompile(`(?i)^(aws|ssm)`)
)

// LabelParameterVersion gives labels to a version, the newest unless one is named. A label that another version has moves.
func (s *Service) LabelParameterVersion(ctx context.Context, c *principal.Caller, in *sdk.LabelParameterVersionInput) (*sdk.LabelParameterVersionOutput, error) {
	out := &sdk.LabelParameterVersionOutput{InvalidLabels: []string{}}
	var labels []string
	for _, label := range in.Labels {
		if labelForm.MatchString(label) && !reservedLabel.MatchString(label) {
			labels = append(labels, label)
		} else {
			out.InvalidLabels = append(out.InvalidLabels, label)
		}
	}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.own(d, c, *in.Name)
		if err != nil {
			return err
		}
		out.ParameterVersion = x.Version
		if in.ParameterVersion != nil {
			out.ParameterVersion = *in.ParameterVersion
		}
		return moveLabels(d, x, out.ParameterVersion, labels)
	})
}

func moveLabels(d *fsm.Draft, x ssmfsm.Parameter, to int64, labels []string) error {
	exists := false
	for _, version := range ssmfsm.VersionsOfParameter(d.View(), x.ID) {
		now := slices.DeleteFunc(slices.Clone(version.Labels), func(l string) bool { return slices.Contains(labels, l) })
		if version.Number == to {
			exists, now = true, append(now, labels...)
		}
		if len(now) > maxLabels {
			return bad("ParameterVersionLabelLimitExceeded", "A parameter version can have a maximum of ten labels.")
		}
		if !slices.Equal(now, version.Labels) {
			version.Labels = now
			ssmfsm.ParameterVersions.Save(d, version.Key(), version)
		}
	}
	if !exists {
		return noVersion(to, x.Name)
	}
	return nil
}

func noVersion(number int64, name string) error {
	return bad("ParameterVersionNotFound", "Systems Manager could not find version %d of %s. Verify the version and try again.", number, name)
}

// UnlabelParameterVersion takes labels from a version.
func (s *Service) UnlabelParameterVersion(ctx context.Context, c *principal.Caller, in *sdk.UnlabelParameterVersionInput) (*sdk.UnlabelParameterVersionOutput, error) {
	var out *sdk.UnlabelParameterVersionOutput
	err := s.steps.Change(ctx, func(d *fsm.Draft) error {
		out = &sdk.UnlabelParameterVersionOutput{InvalidLabels: []string{}, RemovedLabels: []string{}}
		x, err := s.own(d, c, *in.Name)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(ssmfsm.VersionsOfParameter(d.View(), x.ID), func(v ssmfsm.ParameterVersion) bool { return v.Number == *in.ParameterVersion })
		if i < 0 {
			return noVersion(*in.ParameterVersion, x.Name)
		}
		version := ssmfsm.VersionsOfParameter(d.View(), x.ID)[i]
		for _, label := range in.Labels {
			if at := slices.Index(version.Labels, label); at >= 0 {
				version.Labels = slices.Delete(version.Labels, at, at+1)
				out.RemovedLabels = append(out.RemovedLabels, label)
			} else {
				out.InvalidLabels = append(out.InvalidLabels, label)
			}
		}
		if len(out.RemovedLabels) > 0 {
			ssmfsm.ParameterVersions.Save(d, version.Key(), version)
		}
		return nil
	})
	return out, err
}
