package secretsmanager

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/secretsmanager/secretsfsm"
)

// listed is the place of a secret in a listing.
type listed struct{ order, key string }

// ListSecrets lists the account's secrets, by default oldest first.
func (s *Service) ListSecrets(
	ctx context.Context, c *principal.Caller, in *sdk.ListSecretsInput,
) (*sdk.ListSecretsOutput, error) {
	page, err := s.steps.Page(in.NextToken, in.MaxResults, 100)
	if err != nil {
		return nil, err
	}
	filters, err := parseFilters(in.Filters)
	if err != nil {
		return nil, err
	}
	out := &sdk.ListSecretsOutput{}
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		var rows []listed
		for key, x := range secretsfsm.Secrets.By(v, fsm.ByAccount, c.Account) {
			if (x.Deletion == 0 || aws.ToBool(in.IncludePlannedDeletion)) && filters.match(&x) {
				rows = append(rows, listed{orderOf(&x, in.SortBy), key})
			}
		}
		order := func(row listed) string { return row.order }
		operation.SortByKey(rows, order)
		if in.SortOrder == types.SortOrderTypeDesc {
			rows = slices.DeleteFunc(rows, func(row listed) bool { return page.After != "" && row.order >= page.After })
			slices.Reverse(rows)
			page.After = ""
		}
		rows, out.NextToken = operation.Cut(page, rows, order)
		out.SecretList = operation.Each(rows, func(row listed) types.SecretListEntry {
			x, _ := secretsfsm.Secrets.Get(v, row.key)
			return entryOf(&x)
		})
		return nil
	})
}

func orderOf(x *secretsfsm.Secret, by types.SortByType) string {
	switch by {
	case types.SortByTypeName:
		return x.Name
	case types.SortByTypeLastAccessedDate:
		return sortKey(x.Accessed, x.Name)
	case types.SortByTypeLastChangedDate:
		return sortKey(x.Changed, x.Name)
	}
	return sortKey(x.Created, x.Name)
}

// sortKey sorts by time, and then by name.
func sortKey(ms int64, name string) string { return fmt.Sprintf("%015d%s", ms, name) }

func entryOf(x *secretsfsm.Secret) types.SecretListEntry {
	e := types.SecretListEntry{
		ARN: &x.ARN, Name: &x.Name, Description: operation.Optional(x.Description), KmsKeyId: operation.Optional(x.KeyName),
		CreatedDate: operation.Time(x.Created), LastChangedDate: operation.Time(x.Changed),
		LastAccessedDate: operation.Time(x.Accessed), DeletedDate: operation.Time(x.Deletion),
		SecretVersionsToStages: stagesOf(x),
	}
	if describeRotation(x, &e); len(x.Tags) > 0 {
		e.Tags = tagsOut(x.Tags)
	}
	return e
}
