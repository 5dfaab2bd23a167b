package iam

import (
	"fmt"

	"hive/awsd/auth/param"
	"hive/awsd/operation"
)

const (
	defaultItems = 100
	maxItems     = 1000
)

// newPage reads a listing's Marker and MaxItems.
func newPage(marker *string, items *int32) (operation.Page, error) {
	p := operation.Page{Max: defaultItems}
	if items != nil {
		if *items < 1 {
			return p, param.Broken("maxItems", "Member must have value greater than or equal to 1")
		}
		if *items > maxItems {
			return p, param.Broken("maxItems", fmt.Sprintf("Member must have value less than or equal to %d", maxItems))
		}
		p.Max = int(*items)
	}
	if marker != nil {
		var ok bool
		if p.After, ok = operation.After(*marker); !ok {
			return p, param.Invalid("Invalid Marker: use the Marker from the previous response, unmodified.")
		}
	}
	return p, nil
}
