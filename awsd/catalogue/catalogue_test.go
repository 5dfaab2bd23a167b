package catalogue

import (
	"slices"
	"strings"
	"testing"

	"hive/awsd/api"
)

func TestAnErrorIsFoundWithItsStatusAndFault(t *testing.T) {
	c, err := New()
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []struct {
		service, code string
		status        int
		receiver      bool
	}{
		{"ec2", "InvalidInstanceID.NotFound", 400, false}, {"ec2", "AuthFailure", 401, false}, {"ec2", "DryRunOperation", 412, false},
		{"ec2", "InsufficientInstanceCapacity", 500, true}, {"ec2", "RequestLimitExceeded", 503, true},
		{"s3", "NoSuchKey", 404, false}, {"s3", "SlowDown", 503, true}, {"s3", "NotModified", 304, false},
		{"iam", "NoSuchEntity", 404, false}, {"iam", "LimitExceeded", 409, false}, {"iam", "ServiceFailure", 500, true},
		{"sts", "ExpiredTokenException", 400, false}, {"sts", "RegionDisabledException", 403, false},
		{"ebs", "ValidationException", 400, false}, {"cloudtrail", "InvalidTimeRangeException", 400, false}, {"tagging", "ThrottledException", 400, false},
	} {
		e, ok := c.Lookup(want.service, want.code)
		if !ok || e.Status != want.status || e.Receiver() != want.receiver || e.Code != want.code {
			t.Errorf("%s %s: %+v", want.service, want.code, e)
		}
	}
	if _, ok := c.Lookup("ec2", "NoSuchKey"); ok {
		t.Error("EC2 has an error of S3")
	}
	var names []string
	for _, a := range api.All() {
		names = append(names, a.SigningName)
	}
	slices.Sort(names)
	if got := c.Services(); !slices.Equal(got, slices.Compact(names)) {
		t.Errorf("services %v", got)
	}
	if all := c.Of("ec2"); len(all) < 300 || all[0].Code != "AccessDenied" {
		t.Errorf("%d errors of EC2, %v first", len(all), all[0])
	}
}

func TestALineOutOfFormOrPlaceIsRefused(t *testing.T) {
	for _, text := range []string{
		"A\t400\n", "A\tx\tM\n", "A\t999\tM\n", "B\t400\tM\nA\t400\tM\n", "A\t400\tM\nA\t400\tM\n", "\t400\tM\n", "A\t400\t\n", "A\t400\tM\tN\n",
		"A\t400\tM\n\t\t\n", "A\t\tM\n", "A\t400\tM\n\tx\tM\n", "A\t400\tM\n\tN\n",
	} {
		if _, err := parse(text); err == nil {
			t.Errorf("%q was read", text)
		}
	}
	all, err := parse("# of what\nA\t400\tOne.\n\t\t! Another.\n\t403\tA third.\nB\t404\tOne.\n")
	forms := []Form{{"One.", 400, false}, {"Another.", 400, true}, {"A third.", 403, false}}
	if err != nil || len(all) != 2 || all["A"].Status != 400 || !slices.Equal(all["A"].Forms, forms) || all["B"].Status != 404 {
		t.Errorf("%v, %v", all, err)
	}
}

func TestAMessageIsOfAForm(t *testing.T) {
	for _, c := range []struct {
		form, message string
		want          bool
	}{
		{"The instance ID 'ID' does not exist", "The instance ID 'i-1' does not exist", true}, {"The instance ID 'ID' does not exist", "The instance ID 'i-1\ni-2' does not exist", true},
		{"The instance ID 'ID' does not exist", "The instance ID '' does not exist", false}, {"The instance ID 'ID' does not exist", "The instance ID 'i-1' does not exist.", false},
		{"The instance ID 'ID' does not exist", "So: The instance ID 'i-1' does not exist", false}, {"The instance ID 'ID' does not exist", "the instance ID 'i-1' does not exist", false},
		{"NAME (NAME2) is [not] free.", "a (b) is [not] free.", true}, {"NAME (NAME2) is [not] free.", "a b is n free.", false},
		{"The token is bad…", "The token is bad", true}, {"The token is bad…", "The token is bad: take another.", true}, {"The token is bad…", "The token", false},
	} {
		if got := (Form{Text: c.form}).Is(c.message); got != c.want {
			t.Errorf("%q is of the form %q: %v", c.message, c.form, got)
		}
	}
}

func TestAnAnswerIsHeldAgainstTheCatalogue(t *testing.T) {
	c, err := New()
	if err != nil {
		t.Fatal(err)
	}
	const known, message = "InvalidInstanceID.NotFound", "The instance ID 'i-1' does not exist"
	if err := c.Check("ec2", 400, known, message); err != nil {
		t.Error(err)
	}
	for _, bad := range []struct {
		service string
		status  int
		code    string
		message string
	}{
		{"ec2", 404, known, message}, {"ec2", 400, known, "It is gone."}, {"s3", 400, known, message}, {"ec2", 400, "Gone", message}, {"sqs", 400, known, message},
	} {
		if c.Check(bad.service, bad.status, bad.code, bad.message) == nil {
			t.Errorf("%+v is taken for an error of AWS", bad)
		}
	}
}

func TestEveryErrorHasAForm(t *testing.T) {
	c, err := New()
	if err != nil {
		t.Fatal(err)
	}
	for _, service := range c.Services() {
		for _, e := range c.Of(service) {
			for i, f := range e.Forms {
				if slices.ContainsFunc(e.Forms[:i], func(other Form) bool { return other.Text == f.Text && other.Status == f.Status }) {
					t.Errorf("%s %s has the form %q twice", service, e.Code, f.Text)
				}
				if strings.Trim(f.Text, " …") != strings.TrimSuffix(f.Text, "…") || len(f.Text) < 9 || strings.Contains(f.Text, "%s") {
					t.Errorf("%s %s: the form %q", service, e.Code, f.Text)
				}
			}
		}
	}
}
