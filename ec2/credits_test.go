package ec2

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
)

// credits returns what instances tell of their credits: those with ids, or all that are told of.
func credits(t *testing.T, r *rig, ids ...string) (out []string) {
	t.Helper()
	all, err := r.Client.DescribeInstanceCreditSpecifications(t.Context(), &sdk.DescribeInstanceCreditSpecificationsInput{InstanceIds: ids})
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range all.InstanceCreditSpecifications {
		out = append(out, *x.InstanceId+" "+*x.CpuCredits)
	}
	return out
}

func TestAnInstanceTellsItsCreditsAsTheyWereAsked(t *testing.T) {
	r := newRig(t)
	in := ec2test.LaunchInput(r.Image(), "t3.nano", 1, 1)
	in.CreditSpecification = &types.CreditSpecificationRequest{CpuCredits: str("standard")} // Packer does so for each burstable type
	launched, err := r.Client.RunInstances(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	id := *launched.Instances[0].InstanceId
	if got := credits(t, r, id); !slices.Equal(got, []string{id + " standard"}) {
		t.Errorf("%q", got)
	}
	if got := credits(t, r); len(got) > 0 {
		t.Errorf("without ids, standard ones are told of: %q", got)
	}
	if _, err := r.Client.ModifyInstanceCreditSpecification(t.Context(), &sdk.ModifyInstanceCreditSpecificationInput{
		InstanceCreditSpecifications: []types.InstanceCreditSpecificationRequest{{InstanceId: &id, CpuCredits: aws.String("unlimited")}},
	}); err != nil {
		t.Fatal(err)
	}
	if got := credits(t, r); !slices.Equal(got, []string{id + " unlimited"}) {
		t.Errorf("after the change: %q", got)
	}
	in.CreditSpecification.CpuCredits = str("some")
	_, err = r.Client.RunInstances(t.Context(), in)
	ec2test.WantCode(t, err, "InvalidParameterValue")
}

func TestCreditsAreToldOfBurstableTypesAlone(t *testing.T) {
	r := newRig(t)
	ami := r.Image()
	burst, steady := r.run(ami, "t3.nano", 1)[0], r.run(ami, "c5.large", 1)[0]
	all, err := r.Client.DescribeInstanceCreditSpecifications(t.Context(), &sdk.DescribeInstanceCreditSpecificationsInput{})
	if err != nil || len(all.InstanceCreditSpecifications) != 1 || *all.InstanceCreditSpecifications[0].InstanceId != burst || *all.InstanceCreditSpecifications[0].CpuCredits != "unlimited" {
		t.Errorf("%+v, %v", all, err)
	}
	_, err = r.Client.DescribeInstanceCreditSpecifications(t.Context(), &sdk.DescribeInstanceCreditSpecificationsInput{InstanceIds: []string{steady}})
	ec2test.WantCode(t, err, "InvalidParameterValue")
	spec := func(id, credits string) types.InstanceCreditSpecificationRequest {
		return types.InstanceCreditSpecificationRequest{InstanceId: &id, CpuCredits: &credits}
	}
	out, err := r.Client.ModifyInstanceCreditSpecification(t.Context(), &sdk.ModifyInstanceCreditSpecificationInput{
		InstanceCreditSpecifications: []types.InstanceCreditSpecificationRequest{spec(burst, "unlimited"), spec(burst, "some"), spec(steady, "unlimited"), spec("i-00000000", "unlimited")},
	})
	if err != nil || len(out.SuccessfulInstanceCreditSpecifications) != 1 || len(out.UnsuccessfulInstanceCreditSpecifications) != 3 {
		t.Fatalf("%+v, %v", out, err)
	}
	codes := ""
	for _, x := range out.UnsuccessfulInstanceCreditSpecifications {
		codes += fmt.Sprintln(x.Error.Code)
	}
	if want := "InstanceCreditSpecification.NotSupported\nInstanceCreditSpecification.NotSupported\nInvalidInstanceID.NotFound\n"; codes != want {
		t.Errorf("refused with\n%swant\n%s", codes, want)
	}
}

func TestNewInstancesGetTheCreditsOfTheirFamily(t *testing.T) {
	r := newRig(t)
	ami := r.Image()
	want := func(typ string, family burstFamily, expected string) {
		t.Helper()
		id := r.run(ami, typ, 1)[0]
		told, err := r.Client.GetDefaultCreditSpecification(t.Context(), &sdk.GetDefaultCreditSpecificationInput{InstanceFamily: family})
		if err != nil {
			t.Fatal(err)
		}
		if got := credits(t, r, id); !slices.Equal(got, []string{id + " " + expected}) || *told.InstanceFamilyCreditSpecification.CpuCredits != expected {
			t.Errorf("%s: %q, and the default is %s; want %s", typ, got, *told.InstanceFamilyCreditSpecification.CpuCredits, expected)
		}
	}
	choose := func(family burstFamily, credits string) error {
		_, err := r.Client.ModifyDefaultCreditSpecification(t.Context(), &sdk.ModifyDefaultCreditSpecificationInput{InstanceFamily: family, CpuCredits: &credits})
		return err
	}
	want("t2.nano", "t2", "standard")
	want("t3.nano", "t3", "unlimited")
	if err := errors.Join(choose("t2", "unlimited"), choose("t3", "standard")); err != nil {
		t.Fatal(err)
	}
	ec2test.WantCode(t, choose("t3", "some"), "InvalidParameterValue")
	ec2test.WantCode(t, choose("m5", "standard"), "InvalidParameterValue")
	want("t2.nano", "t2", "unlimited")
	want("t3.nano", "t3", "standard")
	want("t3a.nano", "t3a", "unlimited")
}
