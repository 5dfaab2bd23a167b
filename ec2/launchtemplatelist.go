package ec2

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/ec2/launchtemplate"
	"hive/fsm"
)

// templateLimits are the limits of MaxResults for launch templates and their versions.
var templateLimits = operation.Limits{Least: 1, Most: 200}

// templateRow is a launch template and its tags.
type templateRow struct {
	fsm.LaunchTemplate
	tags []fsm.Tag
}

func (r templateRow) out() types.LaunchTemplate {
	return types.LaunchTemplate{
		LaunchTemplateId: aws.String(string(r.ID)), LaunchTemplateName: aws.String(r.Name), CreateTime: base.Time(r.Created), CreatedBy: aws.String(r.CreatedBy),
		DefaultVersionNumber: aws.Int64(r.Default), LatestVersionNumber: aws.Int64(r.Latest), Tags: base.TagsHeld(r.tags),
	}
}

var templateFilters = operation.Filters[templateRow]{
	Names: map[string]func(templateRow) []string{
		"create-time":          func(r templateRow) []string { return base.Moment(r.Created) },
		"launch-template-name": func(r templateRow) []string { return base.One(r.Name) },
	},
	Tags: func(r templateRow) []fsm.Tag { return r.tags },
}

// DescribeLaunchTemplates lists launch templates.
func (s *Service) DescribeLaunchTemplates(ctx context.Context, c *principal.Caller, in *sdk.DescribeLaunchTemplatesInput) (*sdk.DescribeLaunchTemplatesOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[templateRow]{
		Filters: templateFilters, Limits: templateLimits, Kind: "lt", IDs: in.LaunchTemplateIds, Key: func(r templateRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) ([]templateRow, error) {
			return templateRows(v, base.Account(c), in.LaunchTemplateNames)
		},
	})
	return &sdk.DescribeLaunchTemplatesOutput{LaunchTemplates: operation.Each(rows, templateRow.out), NextToken: next}, err
}

// templateRows returns the account's launch templates: those of names, or all.
func templateRows(v *fsm.View, owner fsm.AccountID, names []string) (out []templateRow, err error) {
	for _, name := range names {
		if _, ok := fsm.LaunchTemplateNamed(v, owner, name); !ok {
			return nil, launchtemplate.NoName(name)
		}
	}
	for _, x := range fsm.LaunchTemplates.By(v, fsm.ByAccount, string(owner)) {
		if len(names) == 0 || slices.Contains(names, x.Name) {
			out = append(out, templateRow{x, fsm.TagsOf(v, string(x.ID))})
		}
	}
	return out, nil
}

// versionRow is a version, its launch template, and its data.
type versionRow struct {
	fsm.LaunchTemplateVersion
	of   fsm.LaunchTemplate
	data *types.ResponseLaunchTemplateData // nil until fill
}

// key sorts versions as EC2 does: those of a template together, the newest first.
func (r versionRow) key() string { return fmt.Sprintf("%s %010d", r.Template, 1<<32-1-r.Number) }

// fill reads the data.
func (r *versionRow) fill() (err error) {
	r.data, err = launchtemplate.Answer(r.Data)
	return err
}

// resolve puts the image that a parameter stands for into the data. A parameter that names none stays.
func (r *versionRow) resolve(v *fsm.View) error {
	if err := r.fill(); err != nil {
		return err
	}
	if image, _, err := launchtemplate.Resolve(v, r.of.Account, r.data.ImageId); err == nil {
		r.data.ImageId = image
	}
	return nil
}

func (r versionRow) out() (types.LaunchTemplateVersion, error) {
	if r.data == nil {
		if err := r.fill(); err != nil {
			return types.LaunchTemplateVersion{}, err
		}
	}
	out := types.LaunchTemplateVersion{
		LaunchTemplateId: aws.String(string(r.Template)), LaunchTemplateName: aws.String(r.of.Name), VersionNumber: aws.Int64(r.Number),
		CreateTime: base.Time(r.Created), CreatedBy: aws.String(r.CreatedBy), DefaultVersion: aws.Bool(r.Number == r.of.Default), LaunchTemplateData: r.data,
	}
	if r.Description != "" {
		out.VersionDescription = aws.String(r.Description)
	}
	return out, nil
}

// metadata returns the metadata options of the version, empty where it has none.
func (r versionRow) metadata() types.LaunchTemplateInstanceMetadataOptions {
	if r.data.MetadataOptions == nil {
		return types.LaunchTemplateInstanceMetadataOptions{}
	}
	return *r.data.MetadataOptions
}

var versionFilters = operation.Filters[versionRow]{Names: map[string]func(versionRow) []string{
	"create-time":        func(r versionRow) []string { return base.Moment(r.Created) },
	"ebs-optimized":      func(r versionRow) []string { return base.YesNo(aws.ToBool(r.data.EbsOptimized)) },
	"http-endpoint":      func(r versionRow) []string { return base.One(r.metadata().HttpEndpoint) },
	"http-protocol-ipv4": base.None[versionRow],
	"http-tokens":        func(r versionRow) []string { return base.One(r.metadata().HttpTokens) },
	"host-resource-group-arn": func(r versionRow) []string {
		if r.data.Placement == nil {
			return nil
		}
		return base.One(aws.ToString(r.data.Placement.HostResourceGroupArn))
	},
	"iam-instance-profile": func(r versionRow) []string {
		if r.data.IamInstanceProfile == nil {
			return nil
		}
		return append(base.One(aws.ToString(r.data.IamInstanceProfile.Arn)), base.One(aws.ToString(r.data.IamInstanceProfile.Name))...)
	},
	"image-id":           func(r versionRow) []string { return base.One(aws.ToString(r.data.ImageId)) },
	"instance-type":      func(r versionRow) []string { return base.One(r.data.InstanceType) },
	"is-default-version": func(r versionRow) []string { return base.YesNo(r.Number == r.of.Default) },
	"kernel-id":          func(r versionRow) []string { return base.One(aws.ToString(r.data.KernelId)) },
	"license-configuration-arn": func(r versionRow) (out []string) {
		for _, x := range r.data.LicenseSpecifications {
			out = append(out, aws.ToString(x.LicenseConfigurationArn))
		}
		return out
	},
	"network-card-index": func(r versionRow) (out []string) {
		for _, x := range r.data.NetworkInterfaces {
			out = append(out, base.Number(aws.ToInt32(x.NetworkCardIndex))...)
		}
		return out
	},
	"ram-disk-id": func(r versionRow) []string { return base.One(aws.ToString(r.data.RamDiskId)) },
}}

// DescribeLaunchTemplateVersions lists versions: of one launch template those that are named or in a range, of all the latest or the
// default ones.
func (s *Service) DescribeLaunchTemplateVersions(ctx context.Context, c *principal.Caller, in *sdk.DescribeLaunchTemplateVersionsInput) (*sdk.DescribeLaunchTemplateVersionsOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[versionRow]{
		Filters: versionFilters, Limits: templateLimits, Key: versionRow.key,
		Rows: func(v *fsm.View) ([]versionRow, error) { return versionRows(v, base.Account(c), in) },
	})
	out := &sdk.DescribeLaunchTemplateVersionsOutput{LaunchTemplateVersions: []types.LaunchTemplateVersion{}, NextToken: next}
	for _, r := range rows {
		one, err := r.out()
		if err != nil {
			return nil, err
		}
		out.LaunchTemplateVersions = append(out.LaunchTemplateVersions, one)
	}
	return out, err
}

// versionRows returns the versions that a request asks for.
func versionRows(v *fsm.View, owner fsm.AccountID, in *sdk.DescribeLaunchTemplateVersionsInput) (out []versionRow, err error) {
	if len(in.Versions) > 0 && (in.MinVersion != nil || in.MaxVersion != nil) {
		return nil, base.Bad(base.CodeCombination, "The parameter launchTemplateVersion cannot be used with the parameter minVersion or maxVersion")
	}
	if in.LaunchTemplateId == nil && in.LaunchTemplateName == nil {
		out, err = versionsOfAll(v, owner, in.Versions)
	} else {
		out, err = versionsOfOne(v, owner, in)
	}
	for i := range out {
		fill := out[i].fill
		if aws.ToBool(in.ResolveAlias) {
			fill = func() error { return out[i].resolve(v) }
		}
		if err := fill(); err != nil {
			return nil, err
		}
	}
	return out, err
}

// versionsOfAll returns the latest or the default version of every launch template.
func versionsOfAll(v *fsm.View, owner fsm.AccountID, versions []string) (out []versionRow, err error) {
	if len(versions) == 0 {
		return nil, base.Missing("launchTemplateId or launchTemplateName")
	}
	for _, text := range versions {
		if text != launchtemplate.Latest && text != launchtemplate.Default {
			return nil, base.Invalid("Value (%s) for parameter launchTemplateVersion is invalid. "+
				"Without a launch template, it must be %s or %s.", text, launchtemplate.Latest, launchtemplate.Default)
		}
	}
	for _, x := range fsm.LaunchTemplates.By(v, fsm.ByAccount, string(owner)) {
		if out, err = namedVersions(v, x, versions, out); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// namedVersions appends the versions of a launch template that have the given names, each once.
func namedVersions(v *fsm.View, x fsm.LaunchTemplate, versions []string, out []versionRow) ([]versionRow, error) {
	for _, text := range versions {
		version, err := launchtemplate.Version(v, x, text)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(out, func(r versionRow) bool { return r.Template == x.ID && r.Number == version.Number }) {
			out = append(out, versionRow{LaunchTemplateVersion: version, of: x})
		}
	}
	return out, nil
}

func versionsOfOne(v *fsm.View, owner fsm.AccountID, in *sdk.DescribeLaunchTemplateVersionsInput) (out []versionRow, err error) {
	x, err := launchtemplate.Find(v, owner, in.LaunchTemplateId, in.LaunchTemplateName)
	if err != nil || len(in.Versions) > 0 {
		if err == nil {
			out, err = namedVersions(v, x, in.Versions, nil)
		}
		return out, err
	}
	first, last := int64(1), x.Latest
	if in.MinVersion != nil {
		if first, err = launchtemplate.Number(x, *in.MinVersion); err != nil {
			return nil, err
		}
	}
	if in.MaxVersion != nil {
		if last, err = launchtemplate.Number(x, *in.MaxVersion); err != nil {
			return nil, err
		}
	}
	for _, version := range fsm.VersionsOf(v, x.ID) {
		if version.Number >= first && version.Number <= last {
			out = append(out, versionRow{LaunchTemplateVersion: version, of: x})
		}
	}
	return out, nil
}
