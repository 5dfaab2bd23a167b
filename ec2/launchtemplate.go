package ec2

import (
	"context"
	"errors"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/ec2/launchtemplate"
	"hive/fsm"
)

// Limits of launch templates. Source: "Launch template limits" in the Amazon EC2 User Guide, and DeleteLaunchTemplateVersions in the API
// Reference.
const (
	maxVersions     = 10_000 // of one template
	maxVersionsGone = 200    // deleted by one request
	maxTemplate     = 64 << 10
)

// templateData checks what a request says of a version. What a launch would refuse is kept, as in EC2: only what no template can hold is
// refused here.
func templateData(data *types.RequestLaunchTemplateData) ([]byte, error) {
	if data == nil {
		return nil, base.Missing("LaunchTemplateData")
	}
	if _, err := userData(data.UserData); err != nil {
		return nil, err
	}
	if data.InstanceType != "" && data.InstanceRequirements != nil {
		return nil, base.Bad(base.CodeCombination, "The parameter instanceType cannot be used with the parameter instanceRequirements")
	}
	for _, spec := range data.TagSpecifications {
		if _, err := base.ValidTags(spec.Tags); err != nil {
			return nil, err
		}
	}
	raw, err := launchtemplate.Encode(data)
	if err == nil && len(raw) > maxTemplate {
		err = base.Invalid("The launch template data is %d bytes long. The maximum is %d.", len(raw), maxTemplate)
	}
	return raw, err
}

// CreateLaunchTemplate makes a launch template with its first version.
func (s *Service) CreateLaunchTemplate(ctx context.Context, c *principal.Caller, in *sdk.CreateLaunchTemplateInput) (*sdk.CreateLaunchTemplateOutput, error) {
	if err := constants.Supports(in, "ClientToken", "LaunchTemplateData", "LaunchTemplateName", "TagSpecifications", "VersionDescription"); err != nil {
		return nil, err
	}
	name := aws.ToString(in.LaunchTemplateName)
	if name == "" {
		return nil, base.Missing("LaunchTemplateName")
	}
	data, err := templateData(in.LaunchTemplateData)
	if err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeLaunchTemplate)
	if err != nil {
		return nil, err
	}
	once, err := s.Steps.Once(c, in, s.Clock())
	if err != nil {
		return nil, err
	}
	var made templateRow
	err = s.Decide(ctx, in.DryRun, func(d *fsm.Draft) error {
		if ids, err := s.Steps.Made(d.View(), once); err != nil || ids != nil {
			return errors.Join(err, made.read(d.View(), ids))
		}
		for range fsm.LaunchTemplates.ReadBy(d, fsm.ByName, c.Account+"/"+name) {
			return base.Bad("InvalidLaunchTemplateName.AlreadyExistsException", "Launch template name already in use.")
		}
		id, err := s.NewID("lt")
		if err != nil {
			return err
		}
		made.tags = tags[types.ResourceTypeLaunchTemplate]
		made.LaunchTemplate = fsm.LaunchTemplate{ID: fsm.LaunchTemplateID(id), Account: base.Account(c), Name: name, Created: s.Now(), CreatedBy: c.ARN, Default: 1}
		s.addVersion(d, c, &made.LaunchTemplate, in.VersionDescription, data)
		d.Tag(made.Account, id, made.tags)
		d.Once(once, id)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "launch template created", "template", made.ID, "name", name)
	out := made.out()
	return &sdk.CreateLaunchTemplateOutput{LaunchTemplate: &out, Warning: s.warning(c, data)}, nil
}

// read reads the launch template that a request with the same client token has made or changed.
func (r *templateRow) read(v *fsm.View, ids []string) error {
	for _, id := range ids {
		x, ok := fsm.LaunchTemplates.Get(v, fsm.LaunchTemplateID(id))
		if !ok {
			return base.NotFound(id)
		}
		*r = templateRow{x, fsm.TagsOf(v, id)}
	}
	return nil
}

// addVersion puts the next version of a launch template into a decision.
func (s *Service) addVersion(d *fsm.Draft, c *principal.Caller, x *fsm.LaunchTemplate, description *string, data []byte) fsm.LaunchTemplateVersion {
	x.Last++
	x.Latest = x.Last
	version := fsm.LaunchTemplateVersion{Template: x.ID, Number: x.Last, Description: aws.ToString(description), Created: s.Now(), CreatedBy: c.ARN, Data: data}
	fsm.LaunchTemplates.Save(d, x.ID, *x)
	fsm.LaunchTemplateVersions.Save(d, version.Key(), version)
	return version
}

// ownTemplate reads a launch template of the caller for a decision.
func ownTemplate(d *fsm.Draft, c *principal.Caller, id, name *string) (fsm.LaunchTemplate, error) {
	x, err := launchtemplate.Find(d.View(), base.Account(c), id, name)
	if err == nil {
		x, _ = fsm.LaunchTemplates.Read(d, x.ID)
	}
	return x, err
}

// CreateLaunchTemplateVersion adds a version to a launch template. What it does not say comes from SourceVersion, if one is named.
func (s *Service) CreateLaunchTemplateVersion(ctx context.Context, c *principal.Caller, in *sdk.CreateLaunchTemplateVersionInput) (*sdk.CreateLaunchTemplateVersionOutput, error) {
	if err := launchtemplate.CheckName(in.LaunchTemplateId, in.LaunchTemplateName); err != nil {
		return nil, err
	}
	if _, err := templateData(in.LaunchTemplateData); err != nil {
		return nil, err
	}
	once, err := s.Steps.Once(c, in, s.Clock())
	if err != nil {
		return nil, err
	}
	var made versionRow
	err = s.Decide(ctx, in.DryRun, func(d *fsm.Draft) error {
		if ids, err := s.Steps.Made(d.View(), once); err != nil || ids != nil {
			return errors.Join(err, made.read(d.View(), ids))
		}
		x, err := ownTemplate(d, c, in.LaunchTemplateId, in.LaunchTemplateName)
		if err != nil {
			return err
		}
		data, err := dataOfVersion(d.View(), x, in)
		if err != nil {
			return err
		}
		if x.Last >= maxVersions {
			return base.Bad("MaxTemplateVersionLimitExceeded", "The maximum number of versions of a launch template has been reached: %d.", maxVersions)
		}
		version := s.addVersion(d, c, &x, in.VersionDescription, data)
		made = versionRow{LaunchTemplateVersion: version, of: x}
		if aws.ToBool(in.ResolveAlias) {
			if err := made.resolve(d.View()); err != nil {
				return err
			}
		}
		d.Once(once, string(x.ID), strconv.FormatInt(version.Number, 10))
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "launch template version created", "template", made.Template, "version", made.Number)
	out, err := made.out()
	return &sdk.CreateLaunchTemplateVersionOutput{LaunchTemplateVersion: &out, Warning: s.warning(c, made.Data)}, err
}

// read reads the version that a request with the same client token has made: the ids are those of the launch template and the version.
func (r *versionRow) read(v *fsm.View, ids []string) error {
	if len(ids) != 2 {
		return nil
	}
	of := templateRow{}
	if err := of.read(v, ids[:1]); err != nil {
		return err
	}
	version, err := launchtemplate.Version(v, of.LaunchTemplate, ids[1])
	*r = versionRow{LaunchTemplateVersion: version, of: of.LaunchTemplate}
	return err
}

// dataOfVersion returns the data of a new version, with what it inherits.
func dataOfVersion(v *fsm.View, x fsm.LaunchTemplate, in *sdk.CreateLaunchTemplateVersionInput) ([]byte, error) {
	if aws.ToString(in.SourceVersion) == "" {
		return templateData(in.LaunchTemplateData)
	}
	source, err := launchtemplate.Version(v, x, *in.SourceVersion)
	if err != nil {
		return nil, err
	}
	from, err := launchtemplate.Decode(source.Data)
	if err != nil {
		return nil, err
	}
	data := *in.LaunchTemplateData
	launchtemplate.Inherit(&data, from)
	return templateData(&data)
}

// warning tells what a launch with these data would refuse, as far as the data alone tell.
func (s *Service) warning(c *principal.Caller, raw []byte) *types.ValidationWarning {
	data, err := launchtemplate.Decode(raw)
	if err != nil {
		return nil
	}
	in, err := launchtemplate.Launch(&sdk.RunInstancesInput{MinCount: aws.Int32(1), MaxCount: aws.Int32(1)}, data)
	if err == nil {
		if aws.ToString(in.ImageId) == "" || !launchtemplate.Plain(in) {
			in.ImageId = aws.String("ami-00000000") // the launch will know one
		}
		_, err = s.newLaunch(c, in)
	}
	refused := (*protocol.Error)(nil)
	if !errors.As(err, &refused) {
		return nil
	}
	return &types.ValidationWarning{Errors: []types.ValidationError{{Code: &refused.Code, Message: &refused.Message}}}
}

// ModifyLaunchTemplate makes another version the default one.
func (s *Service) ModifyLaunchTemplate(ctx context.Context, c *principal.Caller, in *sdk.ModifyLaunchTemplateInput) (*sdk.ModifyLaunchTemplateOutput, error) {
	if err := launchtemplate.CheckName(in.LaunchTemplateId, in.LaunchTemplateName); err != nil {
		return nil, err
	}
	if aws.ToString(in.DefaultVersion) == "" {
		return nil, base.Missing("SetDefaultVersion")
	}
	once, err := s.Steps.Once(c, in, s.Clock())
	if err != nil {
		return nil, err
	}
	var now templateRow
	err = s.Decide(ctx, in.DryRun, func(d *fsm.Draft) error {
		if ids, err := s.Steps.Made(d.View(), once); err != nil || ids != nil {
			return errors.Join(err, now.read(d.View(), ids))
		}
		x, err := ownTemplate(d, c, in.LaunchTemplateId, in.LaunchTemplateName)
		if err != nil {
			return err
		}
		version, err := launchtemplate.Version(d.View(), x, *in.DefaultVersion)
		if err != nil {
			return err
		}
		x.Default = version.Number
		fsm.LaunchTemplates.Save(d, x.ID, x)
		now = templateRow{x, fsm.TagsOf(d.View(), string(x.ID))}
		d.Once(once, string(x.ID))
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "launch template modified", "template", now.ID, "default", now.Default)
	out := now.out()
	return &sdk.ModifyLaunchTemplateOutput{LaunchTemplate: &out}, nil
}

// DeleteLaunchTemplate deletes a launch template with all of its versions. Instances that were launched from it stay as they are.
func (s *Service) DeleteLaunchTemplate(ctx context.Context, c *principal.Caller, in *sdk.DeleteLaunchTemplateInput) (*sdk.DeleteLaunchTemplateOutput, error) {
	if err := launchtemplate.CheckName(in.LaunchTemplateId, in.LaunchTemplateName); err != nil {
		return nil, err
	}
	var was templateRow
	err := s.Decide(ctx, in.DryRun, func(d *fsm.Draft) error {
		x, err := ownTemplate(d, c, in.LaunchTemplateId, in.LaunchTemplateName)
		if err != nil {
			return err
		}
		was = templateRow{x, fsm.TagsOf(d.View(), string(x.ID))}
		fsm.LaunchTemplates.Remove(d, x.ID)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "launch template deleted", "template", was.ID, "name", was.Name)
	out := was.out()
	return &sdk.DeleteLaunchTemplateOutput{LaunchTemplate: &out}, nil
}

// DeleteLaunchTemplateVersions deletes versions, but not the default one. It tells of each version by itself whether it is gone.
func (s *Service) DeleteLaunchTemplateVersions(ctx context.Context, c *principal.Caller, in *sdk.DeleteLaunchTemplateVersionsInput) (*sdk.DeleteLaunchTemplateVersionsOutput, error) {
	if err := launchtemplate.CheckName(in.LaunchTemplateId, in.LaunchTemplateName); err != nil {
		return nil, err
	}
	if n := len(in.Versions); n == 0 {
		return nil, base.Missing("LaunchTemplateVersion")
	} else if n > maxVersionsGone {
		return nil, base.Invalid("Too many versions (%d). A request can delete at most %d.", n, maxVersionsGone)
	}
	var out *sdk.DeleteLaunchTemplateVersionsOutput
	err := s.Decide(ctx, in.DryRun, func(d *fsm.Draft) error {
		out = &sdk.DeleteLaunchTemplateVersionsOutput{
			SuccessfullyDeletedLaunchTemplateVersions:   []types.DeleteLaunchTemplateVersionsResponseSuccessItem{},
			UnsuccessfullyDeletedLaunchTemplateVersions: []types.DeleteLaunchTemplateVersionsResponseErrorItem{},
		}
		x, err := ownTemplate(d, c, in.LaunchTemplateId, in.LaunchTemplateName)
		if err != nil {
			return err
		}
		return deleteVersions(d, x, in.Versions, out)
	})
	return out, err
}

func deleteVersions(d *fsm.Draft, x fsm.LaunchTemplate, versions []string, out *sdk.DeleteLaunchTemplateVersionsOutput) error {
	id, name, gone := aws.String(string(x.ID)), aws.String(x.Name), map[int64]bool{}
	for _, text := range versions {
		n, err := launchtemplate.Number(x, text)
		if err != nil {
			return err
		}
		refusal := types.ResponseError{}
		version, ok := fsm.VersionOf(d.View(), x.ID, n)
		switch {
		case !ok || gone[n]:
			refusal = types.ResponseError{Code: types.LaunchTemplateErrorCodeLaunchTemplateVersionDoesNotExist, Message: aws.String("Could not find the specified version " + text + ".")}
		case n == x.Default:
			refusal = types.ResponseError{Code: types.LaunchTemplateErrorCodeUnexpectedError, Message: aws.String("The default version cannot be deleted: make another version the default first.")}
		}
		if refusal.Code != "" {
			out.UnsuccessfullyDeletedLaunchTemplateVersions = append(out.UnsuccessfullyDeletedLaunchTemplateVersions,
				types.DeleteLaunchTemplateVersionsResponseErrorItem{LaunchTemplateId: id, LaunchTemplateName: name, VersionNumber: &n, ResponseError: &refusal})
			continue
		}
		gone[n] = true
		fsm.LaunchTemplateVersions.Remove(d, version.Key())
		out.SuccessfullyDeletedLaunchTemplateVersions = append(out.SuccessfullyDeletedLaunchTemplateVersions,
			types.DeleteLaunchTemplateVersionsResponseSuccessItem{LaunchTemplateId: id, LaunchTemplateName: name, VersionNumber: &n})
	}
	if len(gone) == 0 {
		return nil
	}
	x.Latest = x.Default
	for _, version := range fsm.VersionsOf(d.View(), x.ID) {
		if !gone[version.Number] {
			x.Latest = version.Number
		}
	}
	fsm.LaunchTemplates.Save(d, x.ID, x)
	return nil
}
