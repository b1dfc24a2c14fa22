# SPDX-License-Identifier: Apache-2.0
# Prometheus rules for holdfast 0.3 and later. Add this file to `rule_files`, and scrape /metrics on every node.
#
# Each rule joins with holdfast_member_info, which adds the cluster_name and member labels and excludes etcd and other programs
# that export the same names. Two clusters need different names, or different jobs.
groups:
  - name: holdfast
    rules:
      # Learners are excluded because they keep reporting the last leader when there is none.
      - record: cluster:holdfast_has_leader:max
        expr: |
          max by (job, cluster_name) (
            (etcd_server_has_leader unless etcd_server_is_learner == 1)
            * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          )

      # Time since the leader last heard from each member.
      - record: member:holdfast_silent_seconds:max
        expr: |
          max by (job, cluster_name, member) (
            holdfast_member_silent_seconds * on (job, instance) group_left (cluster_name) holdfast_member_info
          )

      # Targets that were members within the last week and cannot be scraped now.
      - record: instance:holdfast_not_scraped:info
        expr: |
          last_over_time(holdfast_member_info[1w]) and on (job, instance) up == 0

      # Only for targets where most fsyncs are slow.
      - record: instance:holdfast_slow_sync_seconds:median
        expr: |
          histogram_quantile(0.5, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.131072

      - alert: HoldfastNoLeader
        expr: |
          group by (job, cluster_name) (holdfast_member_info or instance:holdfast_not_scraped:info)
          unless cluster:holdfast_has_leader:max == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Cluster {{ $labels.cluster_name }} has no leader."
          description: >-
            No voter reports a leader, or Prometheus cannot reach any voter. Without a leader, all writes and
            linearizable reads fail. Restore quorum: start a majority of the voters and check connectivity between them.
            If they are running, their logs give the next step.

      - alert: HoldfastPartitionDown
        expr: |
          max by (job, cluster_name) (
            (holdfast_partitions_without_leader > 0 and etcd_server_has_leader == 1 and etcd_server_is_learner == 0)
            * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          )
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Partitions of {{ $labels.cluster_name }} have no leader."
          description: >-
            Keys in these partitions cannot be read or written; other keys are unaffected. Find the partitions and their
            voters with `holdfastctl partition list`, and start a majority of the voters to restore quorum.

      - alert: HoldfastMemberDown
        expr: |
          member:holdfast_silent_seconds:max > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.cluster_name }} is down."
          description: >-
            The leader cannot reach this member, which reduces fault tolerance. Start the node or fix connectivity
            between the peer addresses. If the machine is permanently lost, run `holdfastctl cluster replace`.

      - alert: HoldfastCatchUpFailing
        expr: |
          count by (job, cluster_name, member) (
            (holdfast_catch_up_stalled == 1 or holdfast_catch_up_attempt > 1 or holdfast_catch_up_info{cause!=""})
            * on (job, instance) group_left (cluster_name) holdfast_member_info
          )
          unless on (job, cluster_name, member) member:holdfast_silent_seconds:max > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.cluster_name }} has trouble catching up."
          description: >-
            Its transfer has stalled or was retried, so the cluster has less redundancy. `holdfastctl doctor` shows the
            cause.

      # Alerts for an unreachable member or a full, stalled or slow disk take precedence.
      - alert: HoldfastMemberAside
        expr: |
          (holdfast_member_aside == 1
           unless on (job, instance) (holdfast_disk_low_space == 1 or holdfast_disk_hangs == 1)
           unless on (job, instance) instance:holdfast_slow_sync_seconds:median)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          and on (job, cluster_name) cluster:holdfast_has_leader:max == 1
          unless on (job, cluster_name, member) member:holdfast_silent_seconds:max > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.member }} of {{ $labels.cluster_name }} is degraded (aside):
            {{ $labels.reason }}{{ with $labels.peer }}, on its link to {{ . }}{{ end }}.
          description: >-
            Its disk or network link performs much worse than those of the other members, which have taken over its
            work. Compare them with `holdfastctl doctor`, holdfast_disk_write_seconds or
            holdfast_link_round_trip_seconds. Once the disk or network is fixed, the member returns to service
            automatically.

      - alert: HoldfastMemberUnreachable
        expr: |
          instance:holdfast_not_scraped:info
          and on (job, cluster_name) cluster:holdfast_has_leader:max == 1
          unless on (job, cluster_name, member) member:holdfast_silent_seconds:max > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.member }} of {{ $labels.cluster_name }}."
          description: >-
            The leader does not report this member as down, but its own alerts cannot fire. Prometheus shows the error
            on its Targets page. Check the address, firewall, certificate and credentials. If the member was removed,
            remove its target.

      - alert: HoldfastNodeLossNotSurvived
        expr: |
          max by (job, cluster_name) (
            (holdfast_groups_at_risk > 0 and etcd_server_is_leader == 1 and holdfast_members > 1)
            * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          )
          unless on (job, cluster_name) member:holdfast_silent_seconds:max > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The loss of one node can stop {{ $labels.cluster_name }} or one of its partitions."
          description: >-
            A Raft group has fewer than three voters, or some of its voters have not caught up. `holdfastctl doctor`
            shows the group. Run at least three nodes, and set the voters with `holdfastctl cluster scale` or
            `holdfastctl partition move`.

      - alert: HoldfastZoneLossNotSurvived
        expr: |
          max by (job, cluster_name, zone) (
            (holdfast_zone_loss_survived == 0
             and on (job, instance) (etcd_server_is_leader == 1 and holdfast_groups_at_risk == 0))
            * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          )
          unless on (job, cluster_name) member:holdfast_silent_seconds:max > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The loss of zone {{ $labels.zone }} would stop {{ $labels.cluster_name }} or one of its partitions."
          description: >-
            A Raft group would lose quorum without this zone. `holdfastctl doctor` shows the group. Spread the members,
            and each partition's replicas, across at least three zones.

      - alert: HoldfastLeaderChangesOften
        expr: |
          max by (job, cluster_name) (
            (increase(etcd_server_leader_changes_seen_total[15m]) >= 8)
            * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          )
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.cluster_name }} changes often."
          description: >-
            The leader changed at least eight times in 15 minutes, and each election delays requests. Check for slow
            disks, CPU saturation and packet loss. On a high-latency network, raise raft.election_timeout_ms on all
            nodes.

      - alert: HoldfastDiskFull
        expr: |
          (holdfast_disk_low_space == 1 and holdfast_cluster_low_space == 1)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.member }} of {{ $labels.cluster_name }} is full, and writes are rejected."
          description: >-
            Free space is below store.low_space_bytes, and too few voters have enough, so the cluster rejects writes
            that need space. Free or add disk space, or delete keys and run `holdfastctl compact`. Writes then resume
            automatically.

      - alert: HoldfastDiskFull
        expr: |
          (holdfast_disk_low_space == 1 and holdfast_cluster_low_space == 0)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.member }} of {{ $labels.cluster_name }} is full."
          description: >-
            Free space is below store.low_space_bytes. The member is degraded (aside), and writes continue as long as a
            quorum has free space. Free or add disk space, or delete keys and run `holdfastctl compact`. The member
            returns to service automatically.

      - alert: HoldfastDiskNearlyFull
        expr: |
          (holdfast_disk_free_bytes < holdfast_disk_wanted_bytes and holdfast_disk_low_space == 0)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.member }} of {{ $labels.cluster_name }} has only {{ $value | humanize1024 }}B free."
          description: >-
            This disk has too little space to retain the log while a member catches up, so writes would be throttled.
            Free or add disk space. `holdfastctl du` shows the size of keys and history by prefix.

      - alert: HoldfastDiskHangs
        expr: |
          (holdfast_disk_hangs == 1 unless holdfast_disk_low_space == 1)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.member }} of {{ $labels.cluster_name }} is stalled."
          description: >-
            A write has been pending for longer than raft.disk_stall_ms, so the member cannot acknowledge entries. Check
            the disk, its controller and the hypervisor. Stop the node if its clients hang instead of failing over.

      - alert: HoldfastDiskSlow
        expr: |
          instance:holdfast_slow_sync_seconds:median
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.member }} of {{ $labels.cluster_name }} is slow."
          description: >-
            Median log fsync latency is above 131 ms, and every write waits for an fsync on a quorum. Move the node to a
            faster or dedicated disk.

      - alert: HoldfastWalPinned
        expr: |
          (holdfast_wal_pinned_seconds > 60 and holdfast_wal_bytes > 64 * 2^20)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A reader pins {{ $labels.file }} at {{ $labels.member }} of {{ $labels.cluster_name }}."
          description: >-
            A process, often an sqlite3 session, is holding a read transaction open, so this file's WAL will grow until
            the disk is full. Stop that process; the node logs its PID once the WAL is large. The alert resolves after
            subsequent writes.

      - alert: HoldfastCompactionBehind
        expr: |
          (holdfast_compaction_backlog_seconds > 900)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Compaction is behind at {{ $labels.member }} of {{ $labels.cluster_name }}."
          description: >-
            Compacted history has occupied disk space for over 15 minutes. This resolves itself after a very large
            compaction. Otherwise check the disk, and look for a slow reader with `holdfastctl clients`.

      - alert: HoldfastDiskOutOfInodes
        expr: |
          (holdfast_disk_free_inodes < 8)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.member }} of {{ $labels.cluster_name }} is out of inodes."
          description: >-
            Snapshots, repairs and restarts can fail. Delete unrelated files from the data directory's file system.

      - alert: HoldfastManyOpenFiles
        expr: |
          (process_open_fds / process_max_fds > 0.8)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.cluster_name }} uses {{ $value | humanizePercentage }} of its file descriptors."
          description: >-
            At the limit, the node rejects new connections. Raise LimitNOFILE= in the systemd unit, or look for a
            connection leak with `holdfastctl clients`.

      - alert: HoldfastClockDiffers
        expr: |
          (abs(holdfast_clock_seconds - timestamp(holdfast_clock_seconds)) - scrape_duration_seconds > 2)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.member }} of {{ $labels.cluster_name }} is off by {{ $value | humanizeDuration }}."
          description: >-
            The clock differs from the Prometheus server's. Tokens, certificates and point-in-time recovery depend on
            it; Raft and leases do not. Synchronize it with NTP. If this fires for all members, check the Prometheus
            server first.

      - alert: HoldfastCertificateExpires
        expr: |
          (min without (certificate) (holdfast_tls_certificate_remaining_seconds) < 14 * 86400)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.member }} of {{ $labels.cluster_name }} expires in less than 14 days."
          description: >-
            When a certificate or its CA expires, new client or peer connections fail. `holdfastctl doctor` shows which
            one is expiring. Rotate it, for example with `holdfastctl certs renew`, and copy the files. No restart is
            needed.

      - alert: HoldfastClientCertificateExpires
        expr: |
          min by (job, cluster_name, client) (
            (holdfast_tls_client_certificate_remaining_seconds < 14 * 86400)
            * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of the client {{ $labels.client }} of {{ $labels.cluster_name }} expires in less than 14 days."
          description: >-
            The client will be unable to reconnect once its certificate expires. Issue a new one, for example with
            `holdfastctl certs client`, and reconnect the client. If you use short-lived certificates, lower this
            threshold.

      - alert: HoldfastCertificateFilesInvalid
        expr: |
          (holdfast_tls_files_invalid == 1)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.cluster_name }} cannot use its changed TLS files."
          description: >-
            The node is still using the certificates it loaded earlier, but may fail to restart. Check its log for the
            error and fix the files.

      - alert: HoldfastBackupStopped
        expr: |
          max by (job, cluster_name) (
            (holdfast_backup_silent_seconds > 300 and etcd_server_is_leader == 1
             or (holdfast_backup_configured == 1 unless holdfast_backup_silent_seconds))
            * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          )
          and on (job, cluster_name) (
            (holdfast_backup_configured == 1 or holdfast_backup_silent_seconds <= 2 * 86400)
            * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No backup service is running for {{ $labels.cluster_name }}."
          description: >-
            No service has reported for five minutes, or backup.to is set and none ever has. New changes are not being
            backed up. Run `systemctl enable --now holdfast-backup` on the nodes and check its log. If no node has
            backup.to, the alert resolves after two days.

      - alert: HoldfastBackupFailing
        expr: |
          max by (job, cluster_name) (
            ((holdfast_backup_has_problem == 1 or holdfast_backup_unarchived_seconds > 300)
             and holdfast_backup_silent_seconds <= 300 and etcd_server_is_leader == 1)
            * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Backups of {{ $labels.cluster_name }} are failing."
          description: >-
            The backup service reports a problem, or a change has remained unarchived for five minutes.
            `holdfastctl doctor` shows the active service and its problem. Check the archive's free space and
            credentials.

      - alert: HoldfastBackupUnverified
        expr: |
          max by (job, cluster_name) (
            ((holdfast_backup_verification_overdue == 1
              or (holdfast_backup_verified_age_seconds > 2 * 86400 unless holdfast_backup_verification_overdue))
             and holdfast_backup_has_problem == 0
             and holdfast_backup_silent_seconds <= 300 and etcd_server_is_leader == 1)
            * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          )
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Backups of {{ $labels.cluster_name }} are not known to work."
          description: >-
            A test restore is long overdue, or the last one failed. Run `holdfastctl backup verify`. If the nodes lack
            the private key of an encrypted archive, run it daily with --identity-file on a machine that has the key.

      - alert: HoldfastBackupOverdue
        expr: |
          max by (job, cluster_name) (
            (holdfast_backup_copy_overdue == 1 and holdfast_backup_has_problem == 0 and holdfast_backup_unarchived_seconds <= 300
             and holdfast_backup_silent_seconds <= 300)
            * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A full backup of {{ $labels.cluster_name }} is long overdue."
          description: >-
            Changes older than twice backup.full_every_s are not in any full backup, so restore time keeps growing and
            old files are not pruned. Check the active service's log.

      - alert: HoldfastBackupIdleFailing
        expr: |
          (holdfast_backup_idle_failing == 1 unless holdfast_backup_has_problem == 1)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The backup service on {{ $labels.member }} of {{ $labels.cluster_name }} could not take over."
          description: >-
            It cannot use the archive, or its node rejects its credentials. Backups would stop if the active service
            failed and no other could take over. `holdfastctl doctor` shows the problem.

      - alert: HoldfastReplicaDamaged
        expr: |
          (holdfast_replicas_damaged + holdfast_replicas_disputed > 0)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "A replica at {{ $labels.member }} of {{ $labels.cluster_name }} is corrupt, or differs from another one."
          description: >-
            The replica has not been repaired within ten minutes. Run `holdfastctl doctor` to see whether a large
            transfer is still in progress. If not, follow the instructions in the next= field of the node's log.

      - alert: HoldfastReplicaRepaired
        expr: |
          (time() - holdfast_repair_completed_timestamp_seconds < 86400)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.cluster_name }} has replaced a corrupt replica."
          description: >-
            The data has been repaired, but the cause may persist. Check the machine's disk and memory; the node's log
            describes the corruption. This alert resolves after a day or when the node restarts.

      - alert: HoldfastDamageNotChecked
        expr: |
          (time() - (holdfast_scan_completed_timestamp_seconds > 0 or process_start_time_seconds) > 7 * 86400
           or (time() - holdfast_comparison_completed_timestamp_seconds > 1200
               and holdfast_feature_level == holdfast_feature_level_understood and holdfast_replicas_damaged == 0))
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          and on (job, cluster_name) cluster:holdfast_has_leader:max == 1
          unless on (job, cluster_name) member:holdfast_silent_seconds:max > 0
          unless on (job, instance) holdfast_catch_up_info
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.cluster_name }} is not checking for corruption."
          description: >-
            A replica has not been scrubbed for a week, or not compared with the others for 20 minutes, so corruption
            could go undetected. Run `holdfastctl check`. If scrubs take too long, raise store.scan_bytes_per_second.

      - alert: HoldfastUpgradeUnfinished
        expr: |
          max by (job, cluster_name) (
            (holdfast_feature_level < holdfast_feature_level_understood and etcd_server_has_leader == 1)
            * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          )
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "The upgrade of {{ $labels.cluster_name }} is not finished."
          description: >-
            Some members have run a newer version for a day, but the cluster cannot use its features.
            `holdfastctl cluster status` shows what is blocking the upgrade. Upgrade or remove the remaining members, or
            resume the autopilot.
