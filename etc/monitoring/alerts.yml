# SPDX-License-Identifier: Apache-2.0
# Prometheus rules for holdfast 0.3 and later. Name this file in `rule_files`, and scrape /metrics of every node.
#
# Each rule joins with holdfast_member_info. That adds the labels cluster_name and member, and leaves out etcd and other programs
# that export the same names. Two clusters need different names, or different jobs.
groups:
  - name: holdfast
    rules:
      # A member without a vote remembers the last leader while there is none.
      - record: cluster:holdfast_has_leader:max
        expr: |
          max by (job, cluster_name) (
            (etcd_server_has_leader unless etcd_server_is_learner == 1)
            * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          )

      # How long the leader has not heard each member.
      - record: member:holdfast_silent_seconds:max
        expr: |
          max by (job, cluster_name, member) (
            holdfast_member_silent_seconds * on (job, instance) group_left (cluster_name) holdfast_member_info
          )

      # Targets that were members within the last week, and fail now.
      - record: instance:holdfast_not_scraped:info
        expr: |
          last_over_time(holdfast_member_info[1w]) and on (job, instance) up == 0

      # Only for the targets at which most syncs are slow.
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
            No voter that Prometheus reaches knows a leader, or Prometheus reaches none. Without a leader all writes and
            linearizable reads fail. Start a majority of the voters, and let them reach each other. If they run, their logs name
            the next step.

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
            The keys of these partitions can be neither read nor written. The other keys work. `holdfastctl partition list` names
            the partitions and their voters. Start a majority of those.

      - alert: HoldfastMemberDown
        expr: |
          member:holdfast_silent_seconds:max > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.cluster_name }} is down."
          description: >-
            The leader does not hear this member, so the cluster survives fewer further failures. Start the node, or repair the
            network between the peer addresses. If the machine is gone for good, use `holdfastctl cluster replace`.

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
            Its transfer has stalled or was retried, so the cluster has less redundancy. `holdfastctl doctor` names the cause.

      # The alerts about a silent member and about a full, hanging or slow disk take precedence.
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
            {{ $labels.member }} of {{ $labels.cluster_name }} has stepped aside:
            {{ $labels.reason }}{{ with $labels.peer }}, on its link to {{ . }}{{ end }}.
          description: >-
            Its disk or its link is much worse than those of the other members, which do its work. `holdfastctl doctor`
            shows its figure beside theirs, and so do holdfast_disk_write_seconds and holdfast_link_round_trip_seconds.
            Repair the disk or the network. The member returns by itself.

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
            The leader does not report this member as down, but its own alerts cannot fire. Prometheus shows the error on its page
            of targets. Check the address, the firewall, the certificate and the user. If the member was removed, remove its
            target.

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
          summary: "The loss of one node can stop {{ $labels.cluster_name }}, or a partition of it."
          description: >-
            A Raft group has fewer than three voters, or some of its voters have not caught up. `holdfastctl doctor` names the
            group. Run at least three nodes, and set the voters with `holdfastctl cluster scale` or `holdfastctl partition move`.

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
          summary: "The loss of zone {{ $labels.zone }} would stop {{ $labels.cluster_name }}, or a partition of it."
          description: >-
            A Raft group has no majority of working voters outside this zone. `holdfastctl doctor` names the group. Spread the
            members, and the nodes of each partition, over at least three zones.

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
            There were at least eight changes within 15 minutes. Each election delays requests. Look for slow disks, busy
            processors and lost packets. If the network is slow by nature, raise raft.election_timeout_ms on all nodes.

      - alert: HoldfastDiskFull
        expr: |
          (holdfast_disk_low_space == 1 and holdfast_cluster_low_space == 1)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.member }} of {{ $labels.cluster_name }} is full, and writes are refused."
          description: >-
            Less than store.low_space_bytes is free, and too few voters have room. The cluster refuses writes that need
            space. Free or add disk space, or delete keys and run `holdfastctl compact`. Writes are then accepted again
            without a further step.

      - alert: HoldfastDiskFull
        expr: |
          (holdfast_disk_low_space == 1 and holdfast_cluster_low_space == 0)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.member }} of {{ $labels.cluster_name }} is full."
          description: >-
            Less than store.low_space_bytes is free. The member steps aside, and writes go on while a majority of the
            voters has room. Free or add disk space, or delete keys and run `holdfastctl compact`. The member returns by
            itself.

      - alert: HoldfastDiskNearlyFull
        expr: |
          (holdfast_disk_free_bytes < holdfast_disk_wanted_bytes and holdfast_disk_low_space == 0)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.member }} of {{ $labels.cluster_name }} has only {{ $value | humanize1024 }}B free."
          description: >-
            While a member catches up, this disk has too little space for its log, so writes are throttled. Free or add disk space.
            `holdfastctl du` shows which keys and how much history take it.

      - alert: HoldfastDiskHangs
        expr: |
          (holdfast_disk_hangs == 1 unless holdfast_disk_low_space == 1)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.member }} of {{ $labels.cluster_name }} hangs."
          description: >-
            A write has waited for longer than raft.disk_stall_ms. The member acknowledges nothing. Look at the disk, its
            controller and the hypervisor. Stop the node if its clients wait and do not move to other members.

      - alert: HoldfastDiskSlow
        expr: |
          instance:holdfast_slow_sync_seconds:median
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.member }} of {{ $labels.cluster_name }} is slow."
          description: >-
            Most syncs of the log take over 131 ms. Each write waits for the syncs of a majority. Give the node a faster disk, or
            one that other programs do not load.

      - alert: HoldfastWalPinned
        expr: |
          (holdfast_wal_pinned_seconds > 60 and holdfast_wal_bytes > 64 * 2^20)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A reader pins {{ $labels.file }} at {{ $labels.member }} of {{ $labels.cluster_name }}."
          description: >-
            A program keeps a read transaction open, so the write-ahead log of this file grows until the disk is full. End that
            program. Often it is a session of sqlite3. Once the file is large, the node logs the process id. The alert ends with
            the writes that follow.

      - alert: HoldfastDiskOutOfInodes
        expr: |
          (holdfast_disk_free_inodes < 8)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.member }} of {{ $labels.cluster_name }} is out of inodes."
          description: >-
            Snapshots, repairs and restarts can fail. Delete unrelated files on the file system of the data directory.

      - alert: HoldfastManyOpenFiles
        expr: |
          (process_open_fds / process_max_fds > 0.8)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.cluster_name }} uses {{ $value | humanizePercentage }} of its file descriptors."
          description: >-
            At the limit the node refuses new connections. Raise LimitNOFILE= of the unit, or find the client that opens too many
            connections with `holdfastctl clients`.

      - alert: HoldfastClockDiffers
        expr: |
          (abs(holdfast_clock_seconds - timestamp(holdfast_clock_seconds)) - scrape_duration_seconds > 2)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.member }} of {{ $labels.cluster_name }} is off by {{ $value | humanizeDuration }}."
          description: >-
            The clock differs from that of Prometheus. Tokens, certificates and restores to a time depend on it; Raft and leases
            do not. Synchronize it with NTP. If this fires for all members, check the machine of Prometheus first.

      - alert: HoldfastCertificateExpires
        expr: |
          (min without (certificate) (holdfast_tls_certificate_remaining_seconds) < 14 * 86400)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.member }} of {{ $labels.cluster_name }} has less than 14 days left."
          description: >-
            When a certificate or its CA expires, new connections of clients or members fail. `holdfastctl doctor` says which one
            it is. Renew it, for example with `holdfastctl certs renew`, and copy the files. No restart is needed.

      - alert: HoldfastClientCertificateExpires
        expr: |
          min by (job, cluster_name, client) (
            (holdfast_tls_client_certificate_remaining_seconds < 14 * 86400)
            * on (job, instance) group_left (cluster_name, member) holdfast_member_info
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of the client {{ $labels.client }} of {{ $labels.cluster_name }} has less than 14 days left."
          description: >-
            The client is connected now, but cannot connect again once its certificate has expired. Give it a new one, for example
            from `holdfastctl certs client`, and let it connect again. If your clients get short-lived certificates, lower the limit.

      - alert: HoldfastCertificateFilesInvalid
        expr: |
          (holdfast_tls_files_invalid == 1)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.cluster_name }} cannot use its changed TLS files."
          description: >-
            The node goes on with the certificates that it had loaded before, but its next start may fail. Its log says what is
            wrong. Correct the files.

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
          summary: "No backup service runs for {{ $labels.cluster_name }}."
          description: >-
            No service has reported for five minutes, or backup.to is set and none ever has. New changes are in no backup. Run
            `systemctl enable --now holdfast-backup` on the nodes, and read its log. If no node has backup.to, the alert ends after two days.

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
          summary: "Backups of {{ $labels.cluster_name }} fail."
          description: >-
            The backup service reports a problem, or a change has waited for the archive for five minutes. `holdfastctl doctor`
            names the active service and its problem. Check the space and the credentials of the archive.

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
            A trial restore is long overdue, or the last one has failed. Run `holdfastctl backup verify`. If the nodes lack the
            private key of an encrypted archive, run it daily with --identity-file on a machine that has the key.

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
          summary: "A full copy of {{ $labels.cluster_name }} is long overdue."
          description: >-
            Changes have been in no full copy for over twice backup.full_every_s. Restores take longer and longer, and old files
            are not removed. Read the log of the active service.

      - alert: HoldfastBackupIdleFailing
        expr: |
          (holdfast_backup_idle_failing == 1 unless holdfast_backup_has_problem == 1)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The backup service on {{ $labels.member }} of {{ $labels.cluster_name }} could not take over."
          description: >-
            It cannot use the archive, or its node refuses its user. Backups would stop if the active service failed and no other
            one could follow. `holdfastctl doctor` names the problem.

      - alert: HoldfastReplicaDamaged
        expr: |
          (holdfast_replicas_damaged + holdfast_replicas_disputed > 0)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "A replica at {{ $labels.member }} of {{ $labels.cluster_name }} is damaged, or differs from another one."
          description: >-
            The node has not repaired the replica within ten minutes. A large copy may still be under way, which `holdfastctl
            doctor` tells. Otherwise follow the step that the node's log names after next=.

      - alert: HoldfastReplicaRepaired
        expr: |
          (time() - holdfast_repair_completed_timestamp_seconds < 86400)
          * on (job, instance) group_left (cluster_name, member) holdfast_member_info
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.cluster_name }} has replaced a damaged replica."
          description: >-
            The data is sound again, but the cause may still be there. Check the disk and the memory of the machine. The node's
            log names the damage. This alert ends after a day, or with a restart of the node.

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
          summary: "{{ $labels.member }} of {{ $labels.cluster_name }} does not look for damage."
          description: >-
            A replica has not been scanned for a week, or not compared with the others for 20 minutes. Damage could stay
            unnoticed. Run `holdfastctl check`. If scans take too long, raise store.scan_bytes_per_second.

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
            Some members have run a newer version for a day, but the cluster cannot use its features. `holdfastctl cluster status`
            says what it waits for. Upgrade or remove the remaining members, or resume the autopilot.
