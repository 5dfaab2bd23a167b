# Alert rules for Prometheus. Add this file to rule_files in prometheus.yml. The job must be named hive, as in
# `hive metrics scrape-config`. Each description includes a command for diagnosis or repair.
# critical: requests or data are affected now. warning: one more failure would affect them.
groups:
  - name: hive
    rules:
      - alert: HiveNodeDown
        expr: up{job="hive"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is down"
          description: "Run `hive status` on another node. Start the daemon with `systemctl start hive` or `hive run`. If the host is permanently lost, run `hive node remove NODE` and join another one."
      - alert: HiveNodeNotReady
        expr: hive_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: "The node cannot reach a quorum, or its services are not running. Run `hive status` on it for the remedy."
      - alert: HiveNoLeader
        expr: max by (group) (hive_raft_has_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Raft group {{ $labels.group }} has no leader"
          description: "Writes are failing. Run `hive raft list-peers` to see which voters are missing, and start them."
      - alert: HiveRaftDamaged
        expr: hive_raft_damaged == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The log of group {{ $labels.group }} on {{ $labels.instance }} is corrupt, or its disk is not responding"
          description: "Run `hive status` on that node for the affected file and the remedy."
      - alert: HiveElections
        expr: max by (group) (changes(hive_raft_term[15m])) > 4
        labels: {severity: warning}
        annotations:
          summary: "Raft group {{ $labels.group }} has frequent leader elections"
          description: "The network or a disk is too slow. Run `hive top` and check hive_disk_sync_seconds and hive_raft_last_contact_seconds of each node."
      - alert: HiveNodeBehind
        expr: max by (group) (hive_raft_commit_index) - on (group) group_right () hive_raft_applied_index > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is lagging in group {{ $labels.group }}"
          description: "Run `hive raft list-peers`. If the lag does not shrink, the node's disk or network is too slow."

      - alert: HiveRequestsFail
        expr: sum(rate(hive_api_requests_total{status="5xx"}[5m])) > 0.05 * sum(rate(hive_api_requests_total[5m]))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "More than 5% of requests are failing"
          description: "Run `hive top` to see which operations fail, and `hive status` for the reason."

      - alert: HiveDiskRefusesWrites
        expr: hive_disk_refuses_writes == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is rejecting object writes"
          description: "Its disks are full, failing or unresponsive. Run `hive status` for details. Delete objects or add capacity."
      - alert: HiveDiskAlmostFull
        expr: (hive_disk_free_bytes - hive_disk_reserve_bytes) < 0.1 * hive_disk_total_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is low on disk space"
          description: "Less than 10% of its capacity is free for objects and volumes. Delete data, or join a node and run `hive placement apply`."
      - alert: HiveDiskLost
        expr: hive_disks_lost > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has lost a disk"
          description: "Run `hive disk list` on that node. Its shards are rebuilt on other disks."
      - alert: HiveDiskErrors
        expr: increase(hive_disk_errors_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Disk I/O errors on {{ $labels.instance }}"
          description: "Run `hive status` on that node and check the kernel log. If the disk is failing, replace it."
      - alert: HiveDiskSlow
        expr: histogram_quantile(0.95, sum by (instance, le) (rate(hive_disk_sync_seconds_bucket{part="raft"}[10m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"
          description: "Every write waits for a sync. Check the load with `hive top`, and use a dedicated disk."

      - alert: HiveObjectsLost
        expr: hive_repair_lost_blobs > 0
        labels: {severity: critical}
        annotations:
          summary: "Objects or volumes cannot be read: too few of their shards are left"
          description: "Start every node that is down: it may have the shards. Then run `hive scrub` on {{ $labels.instance }}."
      - alert: HiveShardsMissing
        expr: max(hive_repair_owed_shards) > 0 or max(hive_repair_rotten_shards) > 0 or max(hive_repair_rewrite_blobs) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Shards have been missing for an hour"
          description: "Run `hive status`. A node that is down receives its shards when it returns. If it is permanently lost, run `hive node remove NODE`."
      - alert: HivePlacesVacant
        expr: max(hive_places_vacant) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Objects have reduced redundancy"
          description: "No node has taken over the shard slots of a removed node. Join another node; `hive placement status` shows the progress."

      - alert: HiveVolumesStalled
        expr: hive_volumes_stalled > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Volume writes are stalled on {{ $labels.instance }}"
          description: "The affected instances are blocked. Run `hive status` for the cause."
      - alert: HiveVolumeCopiesMissing
        expr: hive_volume_copies_missing > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Volumes on {{ $labels.instance }} are missing log replicas"
          description: "Run `hive status` to see which nodes are unavailable."

      - alert: HiveInstancesFull
        expr: sum(hive_instance_vcpus_promised) > 0.95 * sum(hive_instance_vcpus) or sum(hive_instance_memory_promised_bytes) > 0.95 * sum(hive_instance_memory_bytes)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Instance capacity is nearly exhausted"
          description: "Run `hive instance list` to review usage, or join another node."
      - alert: HiveRouterAway
        expr: hive_bgp_sessions{state="down"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a BGP session down"
          description: "Public IP addresses of its instances may not be reachable. Run `hive network bgp list`."
      - alert: HiveTrafficNotEncrypted
        expr: hive_network_plain_nodes > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} or a peer cannot encrypt instance traffic"
          description: "The traffic is dropped because network.encrypted is set. Run `hive status` for the reason."

      - alert: HiveResourceQuarantined
        expr: hive_quarantined_resources > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has suspended background work for a resource"
          description: "Run `hive status` to see which one. Changing or deleting it releases it."
      - alert: HiveWorkerPanicked
        expr: increase(hive_worker_panics_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A background worker has panicked on {{ $labels.instance }}"
          description: "Run `hive status` to see which one, and report the stack trace from the node's log."
      - alert: HiveBackupOld
        expr: max(hive_backup_failing) == 1 or max(hive_backup_interval_seconds) > 0 and max(time() - hive_backup_last_time_seconds) > 2 * max(hive_backup_interval_seconds)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "There is no recent backup"
          description: "Run `hive backup list` to see the last one, and `hive backup create` to see why backups fail."
      - alert: HiveClockWrong
        expr: abs(hive_clock_skew_seconds) > 60 or hive_clock_expiry_held == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The clock of {{ $labels.instance }} is skewed or has jumped"
          description: "Run `hive status`, and check `date` and NTP on the node."
      - alert: HiveCertificateExpires
        expr: hive_certificate_expiry_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires soon"
          description: "Automatic renewal has failed. Run `hive log-level info` and check the node's log for the cause."
      - alert: HiveEndpointCertificateExpires
        expr: max(hive_endpoint_certificate_expiring) == 1
        labels: {severity: warning}
        annotations:
          summary: "The certificate of the cluster's name expires soon or has expired"
          description: "Run `hive certificate import` with a new certificate, or `hive certificate renew` with ACME."
      - alert: HiveACMERenewalFails
        expr: max(hive_acme_failed_orders) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "ACME orders have been failing for an hour"
          description: "Run `hive certificate show` for the cause, fix it, and run `hive certificate renew`."
      - alert: HiveFilesRunOut
        expr: hive_process_open_files > 0.8 * hive_process_max_files
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is close to its open file limit"
          description: "Raise LimitNOFILE in the service unit. Run `hive debug bundle` before restarting to capture diagnostics."
      - alert: HiveVersionsDiffer
        expr: count(count by (version) (hive_node_info)) > 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "Nodes have been running different versions for a day"
          description: "New features are disabled until all nodes are upgraded. Run `hive upgrade plan`."
