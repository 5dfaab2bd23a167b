package s3

import (
	"hive/fsm"
	"hive/internal/supervise"
)

// configResource identifies a bucket's configuration for the supervisor of background workers.
func (s *Service) configResource(kind string, key fsm.BucketConfigKey, rev uint64) supervise.Resource {
	bucket, _, id := key.Split()
	name := string(bucket)
	if id != "" {
		name += "/" + id
	}
	return supervise.Record(kind, name, rev, fsm.BucketConfigs.Revision(s.cfg.Control, key))
}

// ReplicationResource identifies the replication from one bucket to another for the supervisor.
func (s *Service) ReplicationResource(from, to fsm.BucketName) (supervise.Resource, error) {
	current := fsm.BucketConfigs.Revision(s.cfg.Control, fsm.NewBucketConfigKey(from, opReplication, ""))
	rev, err := current()
	return supervise.Record("replication of bucket", from+" to "+to, rev, current), err
}
