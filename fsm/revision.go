package fsm

// viewer is a state that can be read.
type viewer interface{ View(func(*View) error) error }

// recordRef names a record of a state.
type recordRef struct {
	state viewer
	table *rawTable
	key   string
}

// revision returns the record's current revision, or 0 if it is missing.
func (r recordRef) revision() (rev uint64, err error) {
	err = r.state.View(func(v *View) error {
		record, _ := r.table.load(v, r.key)
		rev = record.(interface{ rev() uint64 }).rev()
		return nil
	})
	return rev, err
}
