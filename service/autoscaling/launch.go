package autoscaling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/ec2/launchtemplate"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

const (
	// retryFirst and retryMost are the times between a launch that has failed and the next one. Each is twice as long as the one before.
	retryFirst = 10 * time.Second
	retryMost  = 10 * time.Minute

	notOffered = "Unsupported"
	noCapacity = "InsufficientInstanceCapacity"
	tooMany    = "InstanceLimitExceeded" // such as for a spread placement group in one zone
	dryRun     = "DryRunOperation"
	keyDenied  = "UnauthorizedOperation"
	reused     = "IdempotentParameterMismatch"
)

// recipe is what instances can be launched from.
type recipe struct {
	template types.LaunchTemplateSpecification
	typ      string // "": the template's
	image    *string
	group    *string                     // placement group
	needs    *types.InstanceRequirements // what the type must meet, if the group does not name it

	configuration string // name of the launch configuration that takes the place of the template
}

// launch returns the launch of one instance, anywhere.
func (r recipe) launch() *ec2.RunInstancesInput {
	if r.needs != nil && r.typ == "" {
		r.typ = principal.Undecided // so the template's own requirements do not apply
	}
	return &ec2.RunInstancesInput{
		MinCount: aws.Int32(1), MaxCount: aws.Int32(1), ImageId: r.image, InstanceType: ec2types.InstanceType(r.typ),
		LaunchTemplate: &ec2types.LaunchTemplateSpecification{LaunchTemplateId: r.template.LaunchTemplateId, Version: r.template.Version},
	}
}

// resolve returns the launch of one instance, and the same launch joined with its template.
func (r recipe) resolve(v *fsm.View, owner fsm.AccountID) (in, full *ec2.RunInstancesInput, err error) {
	if r.configuration != "" {
		x, err := configurationNamed(v, owner, r.configuration)
		if err == nil {
			in, err = launchtemplate.OfConfiguration(x.Definition)
		}
		return in, in, err
	}
	in = r.launch()
	joined, err := launchtemplate.Join(v, owner, in)
	if err != nil {
		return nil, nil, err
	}
	in.LaunchTemplate.Version = aws.String(strconv.FormatInt(joined.Version.Number, 10)) // even if a newer one appears
	return in, joined.RunInstancesInput, nil
}

// recipesOf returns the recipes of a definition. The first has priority.
func recipesOf(d *definition) []recipe {
	if d.LaunchConfigurationName != nil {
		return []recipe{{configuration: *d.LaunchConfigurationName, group: d.PlacementGroup}}
	}
	if d.MixedInstancesPolicy == nil {
		return []recipe{{template: *d.LaunchTemplate, group: d.PlacementGroup}}
	}
	var out []recipe
	p := d.MixedInstancesPolicy.LaunchTemplate
	for _, o := range p.Overrides {
		out = append(out, recipe{
			template: *cmp.Or(o.LaunchTemplateSpecification, p.LaunchTemplateSpecification),
			typ:      aws.ToString(o.InstanceType), image: o.ImageId, group: d.PlacementGroup, needs: o.InstanceRequirements,
		})
	}
	if len(out) == 0 {
		out = append(out, recipe{template: *p.LaunchTemplateSpecification, group: d.PlacementGroup})
	}
	return out
}

// request returns the launch of one instance.
func request(v *fsm.View, g *scalingfsm.ScalingGroup, r recipe, at site) (*ec2.RunInstancesInput, error) {
	in, full, err := r.resolve(v, g.Account)
	if err != nil {
		return nil, err
	}
	if m := full.InstanceMarketOptions; m != nil && m.SpotOptions != nil &&
		m.SpotOptions.SpotInstanceType == ec2types.SpotInstanceTypePersistent { // it would relaunch outside the group
		return nil, invalid("Auto Scaling only supports the 'one-time' Spot instance type.")
	}
	launchtemplate.Place(in, full, string(at.subnet), at.zone)
	in.Placement.GroupName = cmp.Or(r.group, in.Placement.GroupName)
	tags := ec2types.TagSpecification{ResourceType: ec2types.ResourceTypeInstance}
	for _, t := range g.Tags {
		if t.Propagate {
			tags.Tags = append(tags.Tags, ec2types.Tag{Key: &t.Tag.Key, Value: &t.Tag.Value})
		}
	}
	if len(tags.Tags) > 0 {
		in.TagSpecifications = []ec2types.TagSpecification{tags}
	}
	return in, nil
}

// tryLaunch refuses a group whose instances could never be launched. That there is no room for them now is no reason.
func (s *Service) tryLaunch(ctx context.Context, g *scalingfsm.ScalingGroup) error {
	d, err := decode(g)
	if err != nil {
		return err
	}
	recipes, err := s.recipes(ctx, g.Account, &d)
	if err != nil {
		return err
	}
	if byAttributes(&d) { // one type is enough to try an override
		tried := map[*types.InstanceRequirements]bool{}
		recipes = slices.DeleteFunc(recipes, func(r recipe) bool {
			again := tried[r.needs]
			tried[r.needs] = true
			return again
		})
	}
	var all []*ec2.RunInstancesInput
	var sites []site
	err = s.steps.Read(ctx, func(v *fsm.View) (err error) {
		all = nil
		if sites, err = sitesOf(v, g.Account, &d); err != nil {
			return err
		}
		for _, r := range recipes {
			in, err := request(v, g, r, sites[0])
			if err != nil {
				return malformed(err)
			}
			in.DryRun = aws.Bool(true)
			all = append(all, in)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, in := range all {
		_, err := s.cfg.Compute.Launch(ctx, Launcher{Account: g.Account}, in, nil)
		code := codeOf(err)
		if code == notOffered && (len(all) > 1 || len(sites) > 1) {
			continue // another type or zone may be offered
		}
		// A key's policy may admit only the group's role, which need not exist yet. As in AWS, the launches tell.
		if code == dryRun || code == noCapacity || code == tooMany || code == keyDenied {
			continue
		}
		if e := (*protocol.Error)(nil); d.LaunchConfigurationName != nil && errors.As(err, &e) && e.Status < 500 {
			return invalid("The launch configuration %s is not valid. %s", *d.LaunchConfigurationName, e.Message)
		}
		return malformed(err)
	}
	return nil
}

// codeOf returns the code of an error of EC2.
func codeOf(err error) string {
	if e := (*protocol.Error)(nil); errors.As(err, &e) {
		return e.Code
	}
	return ""
}

// work is what is to be done for a group.
type work struct {
	group       scalingfsm.ScalingGroup
	def         definition
	due         map[fsm.InstanceID]string // see look
	launch      []scalingfsm.ScalingActivity
	cancel      []scalingfsm.ScalingActivity
	terminate   []fsm.InstanceID
	start, stop []scalingfsm.ScalingMember // on their way out of the warm pool, and into it
}

// work returns what the records ask for and is not done.
func (l *look) work() work {
	w := work{group: l.ScalingGroup, def: l.def, due: l.due}
	for i, a := range l.launches(intoService) {
		if l.Ending || l.size()+int32(i) >= l.want {
			w.cancel = append(w.cancel, a)
		} else {
			w.launch = append(w.launch, a)
		}
	}
	for i, a := range l.launches(intoPool) {
		if int32(i) >= l.poolLacks() {
			w.cancel = append(w.cancel, a)
		} else {
			w.launch = append(w.launch, a)
		}
	}
	for _, m := range l.members {
		if phase(&m) != terminating && m.State != warmedProceed && m.Origin != scalingfsm.FromWarmPool {
			continue
		}
		i, ok := fsm.Instances.Get(l.d.View(), m.Instance)
		switch {
		case !ok, i.State == fsm.InstanceShuttingDown, i.State == fsm.InstanceTerminated, i.State == fsm.InstanceRunning && l.drains(&m):
		case phase(&m) == terminating:
			w.terminate = append(w.terminate, m.Instance)
		case m.State == warmedProceed && i.State == fsm.InstanceRunning && l.poolStops():
			w.stop = append(w.stop, m)
		case l.starts(&m, &i):
			w.start = append(w.start, m)
		}
	}
	return w
}

// do does the work. A failure of one instance does not keep the others from being done.
func (s *Service) do(ctx context.Context, w work) (err error) {
	for _, id := range w.terminate {
		err = errors.Join(err, s.cfg.Compute.Terminate(ctx, w.group.Account, id))
	}
	for _, m := range w.stop {
		err = errors.Join(err, s.turned(ctx, m, s.cfg.Compute.Stop(ctx, m.Account, m.Instance)))
	}
	for _, m := range w.start {
		err = errors.Join(err, s.turned(ctx, m, s.cfg.Compute.Start(ctx, s.launcher(&w), m.Instance)))
	}
	for _, a := range w.cancel {
		err = errors.Join(err, s.giveUp(ctx, a, scalingfsm.ActivityCancelled, "The instance is no longer needed."))
	}
	for _, a := range w.launch {
		if e := s.launch(ctx, &w, a); e != nil {
			return errors.Join(err, e)
		}
	}
	return err
}

// launch carries out a launch that is recorded. The activity's id is its client token, so no leader launches a second instance for it.
func (s *Service) launch(ctx context.Context, w *work, a scalingfsm.ScalingActivity) error {
	id, err := s.launched(a)
	if err != nil {
		return err
	}
	if id != "" {
		return s.arrived(ctx, w, a, id)
	}
	tries, err := s.tries(ctx, w)
	var refused error
	for _, in := range tries {
		in.ClientToken = &a.ID
		ids, e := s.cfg.Compute.Launch(ctx, s.launcher(w), in, []fsm.Tag{{Key: groupTag, Value: a.GroupName}})
		if e == nil && len(ids) > 0 {
			return s.arrived(ctx, w, a, ids[0])
		}
		if refused = e; !slices.Contains([]string{noCapacity, notOffered, tooMany}, codeOf(e)) {
			break
		}
	}
	if err == nil {
		err = refused
	}
	e := (*protocol.Error)(nil)
	switch {
	case !errors.As(err, &e), e.Code == reused, e.Status >= 500 && e.Code != noCapacity:
		return err // nobody knows whether there is an instance: the next look finds it, or tries again
	}
	return s.giveUp(ctx, a, scalingfsm.ActivityFailed, e.Message+" Launching EC2 instance failed.")
}

// launched returns the instance that a launch has made, if its maker could not record it.
func (s *Service) launched(a scalingfsm.ScalingActivity) (id fsm.InstanceID, err error) {
	return id, s.cfg.Control.View(func(v *fsm.View) error {
		if used, ok := fsm.TokenUsed(v, a.Account, launchOperation, a.ID); ok && len(used.IDs) > 0 {
			id = fsm.InstanceID(used.IDs[0])
			return nil
		}
		if s.cfg.Clock().Sub(time.UnixMilli(a.Began)) < time.Hour {
			return nil
		}
		for _, i := range fsm.Instances.By(v, fsm.ByAccount, string(a.Account)) { // client tokens are forgotten after a day
			if i.Token == a.ID {
				id = i.ID
			}
		}
		return nil
	})
}

// launchOperation is the operation whose client tokens are those of launches.
const launchOperation = "RunInstances"

// sortSites puts the zone with the least capacity first. Among equal zones it prefers that of an unhealthy or else the
// oldest instance, which is replaced next: a successor that launches first must not leave that zone empty.
func sortSites(v *fsm.View, group scalingfsm.ScalingGroupID, sites []site) {
	capacity, oldest := map[string]int32{}, map[string]int64{}
	for _, m := range scalingfsm.ScalingMembers.By(v, fsm.ByScalingGroup, string(group)) {
		if !counts(&m) && !pooled(&m) {
			continue
		}
		capacity[m.Zone] += units(&m)
		if m.Unhealthy != "" {
			oldest[m.Zone] = 0
		} else if launched, ok := oldest[m.Zone]; !ok || m.Launched < launched {
			oldest[m.Zone] = m.Launched
		}
	}
	slices.SortStableFunc(sites, func(a, b site) int {
		return cmp.Or(cmp.Compare(capacity[a.zone], capacity[b.zone]), cmp.Compare(oldest[a.zone], oldest[b.zone]))
	})
}

// tries returns the launches that can be tried for the next instance: in the zone with the least capacity first, and there by priority.
func (s *Service) tries(ctx context.Context, w *work) (out []*ec2.RunInstancesInput, err error) {
	recipes, err := s.recipes(ctx, w.group.Account, &w.def)
	if err != nil {
		return nil, err
	}
	return out, s.cfg.Control.View(func(v *fsm.View) error {
		sites, err := sitesOf(v, w.group.Account, &w.def)
		if err != nil {
			return err
		}
		sortSites(v, w.group.ID, sites)
		spot := w.nextIsSpot(v)
		for _, at := range sites {
			for _, r := range recipes {
				in, err := request(v, &w.group, r, at)
				if err != nil {
					return err
				}
				if spot {
					in.InstanceMarketOptions = launchtemplate.SpotMarket(distributionOf(&w.def).SpotMaxPrice)
				}
				out = append(out, in)
			}
		}
		return nil
	})
}

// arrived records the instance of a launch.
func (s *Service) arrived(ctx context.Context, w *work, a scalingfsm.ScalingActivity, id fsm.InstanceID) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		now, ok := scalingfsm.ScalingActivities.Read(d, a.Key())
		i, there := fsm.Instances.Get(d.View(), id)
		if !ok || now.ID != a.ID || now.Ended != 0 || now.Instance != "" {
			return nil
		}
		l, err := s.see(d, a.Account, a.GroupName)
		if err != nil {
			return err
		}
		m := scalingfsm.ScalingMember{
			Instance: id, Group: a.Group, Account: a.Account, GroupName: a.GroupName, Zone: i.Zone, Type: i.Type, Launched: i.Created, Activity: a.Number, Protected: aws.ToBool(l.def.NewInstancesProtectedFromScaleIn),
		}
		if !there {
			m.Launched = l.now.UnixMilli()
		}
		if setTemplate(d.View(), &m); m.Template == "" {
			m.Configuration = aws.ToString(w.def.LaunchConfigurationName)
		}
		m.Weight = l.weigh(&m)
		now.Instance, now.Status, now.Description = id, scalingfsm.ActivityPreService, a.Description+": "+string(id)
		now.Details = fmt.Sprintf(`{"Subnet ID":%q,"Availability Zone":%q}`, i.Subnet, i.Zone)
		scalingfsm.ScalingActivities.Save(d, now.Key(), now)
		l.members = append(l.members, m)
		state := pending
		if a.Warmed {
			state = warmedPending
		}
		l.enter(&l.members[len(l.members)-1], state)
		l.save()
		return nil
	})
}

// setTemplate records what an instance was launched from, which its tags tell.
func setTemplate(v *fsm.View, m *scalingfsm.ScalingMember) {
	for _, t := range fsm.TagsOf(v, string(m.Instance)) {
		switch t.Key {
		case "aws:ec2launchtemplate:id":
			x, _ := fsm.LaunchTemplates.Get(v, fsm.LaunchTemplateID(t.Value))
			m.Template, m.TemplateName = fsm.LaunchTemplateID(t.Value), x.Name
		case "aws:ec2launchtemplate:version":
			m.Version, _ = strconv.ParseInt(t.Value, 10, 64)
		}
	}
}

// giveUp ends a launch that has made no instance. The decision uses the launch's client token, so that no other node can still carry it out.
func (s *Service) giveUp(ctx context.Context, a scalingfsm.ScalingActivity, status, message string) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		now, ok := scalingfsm.ScalingActivities.Read(d, a.Key())
		if used, _ := fsm.TokenUsed(d.View(), a.Account, launchOperation, a.ID); !ok || now.ID != a.ID || now.Ended != 0 || now.Instance != "" || len(used.IDs) > 0 {
			return nil
		}
		l, err := s.see(d, a.Account, a.GroupName)
		if err != nil {
			return err
		}
		now.Ended, now.Status, now.Message = l.now.UnixMilli(), status, message
		scalingfsm.ScalingActivities.Save(d, now.Key(), now)
		if status == scalingfsm.ActivityFailed {
			l.failed()
			l.announce(&now)
		}
		l.save()
		d.Once(&fsm.ClientToken{Account: a.Account, Op: launchOperation, Token: a.ID, Hash: []byte(status), Created: l.now.UnixMilli()})
		return nil
	})
}

// failed has the group wait before the next launch. Launches that fail together count once.
func (l *look) failed() {
	if l.now.UnixMilli() < l.Retry {
		return
	}
	wait := min(retryFirst<<min(l.Failed, 10), retryMost)
	l.Failed, l.Retry, l.edited = l.Failed+1, l.now.Add(wait).UnixMilli(), true
}
