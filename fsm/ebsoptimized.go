package fsm

// Asked is an empty record: only its presence counts.
type Asked struct{}

// EBSOptimized has a record for each instance that was launched with the flag EbsOptimized. Hive shows the flag again
// but ignores it: instances reach their volumes equally fast without it.
var EBSOptimized = NewTable(Schema[InstanceID, Asked]{Name: "ebs-optimized"})

// LaunchEBSOptimized is LaunchInstances for instances with that flag.
type LaunchEBSOptimized struct {
	Launch LaunchInstances `cbor:"1,keyasint"`
}

func (c *LaunchEBSOptimized) Check(v *View) error { return c.Launch.Check(v) }

func (c *LaunchEBSOptimized) Record(w *Writer) {
	c.Launch.Record(w)
	for _, i := range c.Launch.Instances {
		EBSOptimized.Put(w, i.ID, Asked{})
	}
}
