package fsm

// Revision returns a function that reads the revision of a record in a view of its own. The revision of a missing
// record is 0. The table's records must embed Meta.
func (t *Table[K, V]) Revision(state interface{ View(func(*View) error) error }, key K) func() (uint64, error) {
	return func() (rev uint64, err error) {
		err = state.View(func(v *View) error {
			record, _ := t.Get(v, key)
			rev = any(&record).(interface{ rev() uint64 }).rev()
			return nil
		})
		return rev, err
	}
}
