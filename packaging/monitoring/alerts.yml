# Alert rules for Prometheus. Add this file to rule_files in prometheus.yml. The job must be called hive, as `hive metrics scrape-config`
# names it. Each description names the command that tells more or repairs. critical: requests or data suffer now. warning: one more fault
# would hurt.
groups:
  - name: hive
    rules:
      - alert: HiveNodeDown
        expr: up{job="hive"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Run `hive status` on another node. Start the daemon again with `systemctl start hive` or `hive run`. If the machine is gone for good, run `hive node remove NODE` and join another one."
      - alert: HiveNodeNotReady
        expr: hive_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses requests"
          description: "The node reaches too few of the others, or its services do not run. Run `hive status` there: its last lines say what to do."
      - alert: HiveNoLeader
        expr: max by (group) (hive_raft_has_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The Raft group {{ $labels.group }} has no leader"
          description: "Nothing can be changed. Run `hive raft list-peers` to see which voters are missing, and start them."
      - alert: HiveRaftDamaged
        expr: hive_raft_damaged == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The log of group {{ $labels.group }} on {{ $labels.instance }} is damaged, or its disk does not answer"
          description: "Run `hive status` on that node: it says which file is damaged and what to do."
      - alert: HiveElections
        expr: max by (group) (changes(hive_raft_term[15m])) > 4
        labels: {severity: warning}
        annotations:
          summary: "The Raft group {{ $labels.group }} elects leaders again and again"
          description: "The network or a disk is too slow. Run `hive top` and look at hive_disk_sync_seconds and hive_raft_last_contact_seconds of each node."
      - alert: HiveNodeBehind
        expr: max by (group) (hive_raft_commit_index) - on (group) group_right () hive_raft_applied_index > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is far behind in group {{ $labels.group }}"
          description: "Run `hive raft list-peers`. If the lag does not shrink, the node's disk or network is too slow."

      - alert: HiveRequestsFail
        expr: sum(rate(hive_api_requests_total{status="5xx"}[5m])) > 0.05 * sum(rate(hive_api_requests_total[5m]))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "More than 5 % of all requests fail"
          description: "Run `hive top` to see which operations fail, and `hive status` for the reason."

      - alert: HiveDiskRefusesWrites
        expr: hive_disk_refuses_writes == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} accepts no objects"
          description: "Its disks are full, fail or do not answer. Run `hive status`: it says which. Delete objects, or add room."
      - alert: HiveDiskAlmostFull
        expr: (hive_disk_free_bytes - hive_disk_reserve_bytes) < 0.1 * hive_disk_total_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has little room left"
          description: "Less than a tenth of its disks is left for objects and volumes. Delete some, or join a node and run `hive placement apply`."
      - alert: HiveDiskLost
        expr: hive_disks_lost > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has lost a disk"
          description: "Run `hive disk list` on that node. Its shards are made again on other disks."
      - alert: HiveDiskErrors
        expr: increase(hive_disk_errors_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Reading or writing files fails on {{ $labels.instance }}"
          description: "Run `hive status` there and look into the kernel's log. If the disk is dying, replace it."
      - alert: HiveDiskSlow
        expr: histogram_quantile(0.95, sum by (instance, le) (rate(hive_disk_sync_seconds_bucket{part="raft"}[10m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"
          description: "Every change waits for a sync. Run `hive top` for the load, and give the node a disk for itself."

      - alert: HiveObjectsLost
        expr: hive_repair_lost_blobs > 0
        labels: {severity: critical}
        annotations:
          summary: "Objects or volumes cannot be read: too few of their shards are left"
          description: "Start every node that is away: it may have the shards. Then run `hive scrub` on {{ $labels.instance }}."
      - alert: HiveShardsMissing
        expr: max(hive_repair_owed_shards) > 0 or max(hive_repair_rotten_shards) > 0 or max(hive_repair_rewrite_blobs) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Shards have been missing for an hour"
          description: "Run `hive status`: a node that is away gets its shards when it is back. If it is gone for good, run `hive node remove NODE`."
      - alert: HivePlacesVacant
        expr: max(hive_places_vacant) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Objects have fewer copies than they should"
          description: "No node has taken the places of one that was removed. Join another node; `hive placement status` shows the progress."

      - alert: HiveVolumesStalled
        expr: hive_volumes_stalled > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Volumes of {{ $labels.instance }} do not take writes"
          description: "Their instances hang. Run `hive status`: it names the volumes and what they wait for."
      - alert: HiveVolumeCopiesMissing
        expr: hive_volume_copies_missing > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Logs of volumes on {{ $labels.instance }} lack copies"
          description: "Run `hive status`: it names the nodes that have to come back."

      - alert: HiveInstancesFull
        expr: sum(hive_instance_vcpus_promised) > 0.95 * sum(hive_instance_vcpus) or sum(hive_instance_memory_promised_bytes) > 0.95 * sum(hive_instance_memory_bytes)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "There is hardly room for more instances"
          description: "Run `hive instance list` to see who uses it, or join another node."
      - alert: HiveRouterAway
        expr: hive_bgp_sessions{state="down"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no session with a router"
          description: "Public addresses of its instances may not be reachable. Run `hive network bgp list`."
      - alert: HiveTrafficNotEncrypted
        expr: hive_network_plain_nodes > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} or a peer cannot encrypt the traffic of instances"
          description: "The setting network.encrypted asks for it, so that traffic is dropped. Run `hive status` for the reason."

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
          description: "Run `hive backup list` to see the last one, and `hive backup create` for the reason why none is made."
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
          description: "A node renews it by itself. Run `hive log-level info` and look into its log for the reason why it could not."
      - alert: HiveFilesRunOut
        expr: hive_process_open_files > 0.8 * hive_process_max_files
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has nearly as many files open as it may"
          description: "Raise LimitNOFILE of its service. Run `hive debug bundle` before a restart if you want the reason to be found."
      - alert: HiveVersionsDiffer
        expr: count(count by (version) (hive_node_info)) > 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "Nodes have had different versions for a day"
          description: "New features wait until all nodes are upgraded. Run `hive upgrade plan`."
