package protocol

import (
	"slices"
)

// ModelOperations is Operations without those that only the SDK has, which cannot be decoded.
func ModelOperations(a *API) ([]*Operation, error) {
	all, err := a.Operations()
	return slices.DeleteFunc(slices.Clone(all), func(op *Operation) bool { return op.types.In == nil }), err
}
