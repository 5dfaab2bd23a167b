package ssm

import (
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ssm/types"

	"hive/fsm"
	"hive/service/ssm/ssmfsm"
)

// Options of filters, and the key with options of its own. Source: ParameterStringFilter in the Systems Manager API Reference.
const (
	optionEquals    = "Equals"
	optionBegins    = "BeginsWith"
	optionContains  = "Contains"
	optionOneLevel  = "OneLevel"
	optionRecursive = "Recursive"

	keyPath = "Path"
	keyTag  = "tag:"
)

// filterKeys has the values that a parameter has for each key, besides tags.
var filterKeys = map[string]func(found) []string{
	"Name":     func(x found) []string { return []string{ssmfsm.ARNName(x.Name), strings.TrimPrefix(x.Name, "/")} },
	"Type":     func(x found) []string { return []string{x.version.Type} },
	"KeyId":    func(x found) []string { return []string{aws.ToString(keyOf(x.version))} },
	"Tier":     func(x found) []string { return []string{x.version.Tier} },
	"DataType": func(x found) []string { return []string{x.version.DataType} },
	"Label":    func(x found) []string { return x.version.Labels },
	keyPath:    func(x found) []string { return []string{x.Name} },
}

func checkFilters(filters []types.ParameterStringFilter) error {
	for _, f := range filters {
		key, option := aws.ToString(f.Key), aws.ToString(f.Option)
		options := []string{"", optionEquals, optionBegins}
		switch {
		case key == keyPath:
			options = []string{"", optionOneLevel, optionRecursive}
		case key == "Name":
			options = []string{"", optionEquals, optionBegins, optionContains}
		case filterKeys[key] == nil && !strings.HasPrefix(key, keyTag):
			return bad("InvalidFilterKey", "The specified key isn't valid: %s.", key)
		}
		if !slices.Contains(options, option) {
			return bad("InvalidFilterOption", "The following filter option is not valid: %s. Valid options include: %s.", option, strings.Join(options[1:], ", "))
		}
		if len(f.Values) == 0 && !strings.HasPrefix(key, keyTag) {
			return bad("InvalidFilterValue", "The filter %s requires a value.", key)
		}
	}
	return nil
}

// matches tells whether a parameter matches all filters, each with one of its values.
func matches(x found, filters []types.ParameterStringFilter) bool {
	return !slices.ContainsFunc(filters, func(f types.ParameterStringFilter) bool { return !matchesOne(x, f) })
}

func matchesOne(x found, f types.ParameterStringFilter) bool {
	option := aws.ToString(f.Option)
	for _, value := range valuesOf(x, *f.Key) {
		if len(f.Values) == 0 || slices.ContainsFunc(f.Values, func(want string) bool {
			switch {
			case *f.Key == keyPath:
				return isBelow(value, want, option == optionRecursive)
			case option == optionBegins:
				return strings.HasPrefix(value, want)
			case option == optionContains:
				return strings.Contains(value, want)
			}
			return value == want
		}) {
			return true
		}
	}
	return false
}

// valuesOf returns the values that a parameter has for the key of a filter.
func valuesOf(x found, key string) []string {
	tag, ok := strings.CutPrefix(key, keyTag)
	if !ok {
		return filterKeys[key](x)
	}
	for _, t := range x.Tags {
		if t.Key == tag {
			return []string{t.Value}
		}
	}
	return nil
}

// listedVersion returns the version that a filter on labels selects, and otherwise the newest.
func listedVersion(v *fsm.View, x ssmfsm.Parameter, filters []types.ParameterStringFilter) ssmfsm.ParameterVersion {
	if slices.ContainsFunc(filters, func(f types.ParameterStringFilter) bool { return *f.Key == "Label" }) {
		for _, version := range slices.Backward(ssmfsm.VersionsOfParameter(v, x.ID)) {
			if matches(found{Parameter: x, version: version}, filters) {
				return version
			}
		}
	}
	return ssmfsm.NewestOf(v, x)
}

// isBelow tells whether a name is below a path: directly, or on any level.
func isBelow(name, path string, anyLevel bool) bool {
	if !strings.HasPrefix(name, "/") {
		name = "/" + name
	}
	rest, ok := strings.CutPrefix(name, strings.TrimSuffix(path, "/")+"/")
	return ok && (anyLevel || !strings.Contains(rest, "/"))
}
