package metrics

// Catalogue has all metrics, in the order of the page. docs/operate/monitoring.md has the same table, which a test compares.
//
// No label may have a value that a user chooses, or one for each bucket, key or account: Prometheus keeps a series for every value that it
// has ever seen.
var Catalogue = []Metric{
	{"hive_node_info", Gauge, "id version", "1. The labels say which node answers, and by which version."},
	{"hive_start_time_seconds", Gauge, "", "When the daemon started, in seconds since 1970."},
	{"hive_ready", Gauge, "", "1 if the node can answer requests: all Raft groups have a leader."},
	{"hive_nodes", Gauge, "health", "Members of the cluster as this node sees them: alive, suspect, dead or unknown."},
	{"hive_certificate_expiry_seconds", Gauge, "", "When the node's certificate expires, in seconds since 1970. Nodes renew it after a third of its time."},

	{"hive_clock_skew_seconds", Gauge, "", "How far the node's system clock is ahead of the cluster time."},
	{"hive_clock_expiry_held", Gauge, "", "1 while expiry waits because the cluster time jumped forward."},
	{"hive_backup_last_time_seconds", Gauge, "", "When the last complete backup was begun, in seconds since 1970; 0 if there is none. Without backups there are none of these four."},
	{"hive_backup_last_bytes", Gauge, "", "Its size."},
	{"hive_backup_interval_seconds", Gauge, "", "Time between backups by the plan; 0 if they are made on request only."},
	{"hive_backup_failing", Gauge, "", "1 if a backup has failed since."},

	{"hive_worker_panics_total", Counter, "", "Panics of background workers that the daemon has survived."},
	{"hive_quarantined_resources", Gauge, "", "Resources that this node's background workers skip after a panic."},

	{"hive_api_requests_total", Counter, "service operation status", "Requests to the AWS ports by the class of their status: 2xx, 3xx, 4xx, 5xx, or cut if the connection ended first. Operation none: no operation was recognised."},
	{"hive_api_request_seconds", Histogram, "service operation", "Time from the first byte of a request to the last byte of its answer."},
	{"hive_api_received_bytes_total", Counter, "service operation", "Bytes of the requests' bodies."},
	{"hive_api_sent_bytes_total", Counter, "service operation", "Bytes of the answers' bodies."},

	{"hive_raft_leader", Gauge, "group", "1 if this node leads the Raft group."},
	{"hive_raft_has_leader", Gauge, "group", "1 if this node knows a leader of the Raft group."},
	{"hive_raft_damaged", Gauge, "group", "1 if the group's log or state on this node is damaged or its disk does not answer, so that the node cannot lead."},
	{"hive_raft_term", Gauge, "group", "Term of the Raft group. It grows with each election."},
	{"hive_raft_commit_index", Gauge, "group", "Last committed entry that this node knows."},
	{"hive_raft_applied_index", Gauge, "group", "Last entry in this node's state."},
	{"hive_raft_last_contact_seconds", Gauge, "group", "Time since this node heard the leader; 0 on the leader."},
	{"hive_raft_voters", Gauge, "group", "Voters of the Raft group."},
	{"hive_raft_proposal_seconds", Histogram, "group", "Time until a change that this node proposed was in its state."},
	{"hive_raft_proposals_failed_total", Counter, "group", "Proposals that changed nothing: the state refused them, or no leader answered in time."},

	{"hive_disks", Gauge, "", "Disks that the node has for objects."},
	{"hive_disks_lost", Gauge, "", "Those that are out of service."},
	{"hive_disk_total_bytes", Gauge, "", "Size of the file systems of those disks."},
	{"hive_disk_free_bytes", Gauge, "", "Their free bytes."},
	{"hive_disk_reserve_bytes", Gauge, "", "Part of the free bytes that neither objects nor volumes may use."},
	{"hive_disk_refuses_writes", Gauge, "", "1 if the node accepts no objects, because its disks are full, fail or do not answer."},
	{"hive_disk_sync_seconds", Histogram, "part", "Time of a sync to the disk, by the part of the node: raft, objects or volumes."},
	{"hive_disk_read_bytes_total", Counter, "part", "Bytes read from files. The page cache may have had them."},
	{"hive_disk_written_bytes_total", Counter, "part", "Bytes written to files."},
	{"hive_disk_errors_total", Counter, "part", "Operations on files that failed."},

	{"hive_shard_used_bytes", Gauge, "", "Bytes of this node's shards that are still needed."},
	{"hive_shard_records_total", Counter, "action", "Records of shards that this node has written, read or verified. A shard has one for each 512 KiB."},
	{"hive_shard_bytes_total", Counter, "action", "Their bytes."},
	{"hive_repair_owed_shards", Gauge, "", "Shards that other nodes keep for a node that missed them, in the whole cluster."},
	{"hive_repair_rotten_shards", Gauge, "", "Damaged shards of this node that are not repaired yet."},
	{"hive_repair_rewrite_blobs", Gauge, "", "Blobs that this node could not bring back to the full number of shards yet."},
	{"hive_repair_lost_blobs", Gauge, "", "Blobs that cannot be repaired, because too few of their shards are left."},
	{"hive_repair_garbage_blobs", Gauge, "", "Blobs that are to be deleted on all nodes."},
	{"hive_repair_running", Gauge, "", "1 while this node rebuilds its shards."},
	{"hive_places", Gauge, "", "Places for shards in the partition table."},
	{"hive_places_vacant", Gauge, "", "Places whose node was removed and that no other node has yet."},
	{"hive_places_filling", Gauge, "", "Places whose new node is rebuilding the shards."},

	{"hive_volumes_open", Gauge, "", "Volumes that this node has open."},
	{"hive_volumes_stalled", Gauge, "", "Reasons for which writes to volumes of this node wait: no room, no majority of the log's copies, or a disk that does not answer."},
	{"hive_volume_copies_missing", Gauge, "", "Copies of volumes' logs that are away or lost."},
	{"hive_volume_log_bytes", Gauge, "", "Bytes in the logs of open volumes that are not in chunks yet."},
	{"hive_volume_operations_total", Counter, "operation", "Operations of guests on volumes: read, write or zero."},
	{"hive_volume_read_bytes_total", Counter, "", "Bytes that guests have read."},
	{"hive_volume_written_bytes_total", Counter, "", "Bytes that guests have written."},
	{"hive_volume_flush_seconds", Histogram, "", "Time until a majority of a log's copies was synced."},

	{"hive_instances_running", Gauge, "", "Running instances of this node."},
	{"hive_instance_vcpus", Gauge, "", "Virtual processors that the node has for instances."},
	{"hive_instance_vcpus_promised", Gauge, "", "Those that instances have."},
	{"hive_instance_memory_bytes", Gauge, "", "Memory that the node has for instances."},
	{"hive_instance_memory_promised_bytes", Gauge, "", "Memory that instances have."},
	{"hive_bgp_sessions", Gauge, "state", "Sessions with routers: up or down."},
	{"hive_network_plain_nodes", Gauge, "", "Nodes that do not encrypt although the setting asks for it."},

	{"hive_go_goroutines", Gauge, "", "Goroutines of the daemon."},
	{"hive_go_heap_bytes", Gauge, "", "Memory of living and not yet collected objects of the daemon."},
	{"hive_go_memory_bytes", Gauge, "", "Memory that the Go runtime has from the system."},
	{"hive_go_gc_cycles_total", Counter, "", "Completed garbage collections."},
	{"hive_trace_spans_dropped_total", Counter, "", "Steps of traced requests that the collector of traces did not get."},
	{"hive_process_cpu_seconds_total", Counter, "", "Processor time of the daemon."},
	{"hive_process_resident_bytes", Gauge, "", "Resident memory of the daemon."},
	{"hive_process_open_files", Gauge, "", "Open file descriptors of the daemon."},
	{"hive_process_max_files", Gauge, "", "Most file descriptors that the daemon may open."},
}

// byName finds a row of the catalogue.
var byName = func() map[string]*Metric {
	out := make(map[string]*Metric, len(Catalogue))
	for i := range Catalogue {
		out[Catalogue[i].Name] = &Catalogue[i]
	}
	return out
}()
