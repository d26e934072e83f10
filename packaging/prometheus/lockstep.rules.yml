# Example alert rules for Lockstep. They assume that the scrape job is named "lockstep" and that
# the scraped machines are always on. See docs/reference/monitoring.md.
groups:
  - name: lockstep
    rules:
      - alert: LockstepDown
        expr: up{job="lockstep"} == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Lockstep on {{ $labels.instance }} cannot be scraped.
          description: Check that the daemon is running, and read its log.

      - alert: LockstepUnhealthy
        expr: lockstep_healthy == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Lockstep on {{ $labels.instance }} cannot sync one or more folders.
          description: Run `lockstep status` on that machine.

      - alert: LockstepCorruption
        expr: lockstep_scrub_problems > 0
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: Lockstep on {{ $labels.instance }} has corrupt data that it could not repair.
          description: Run `lockstep history verify` on that machine.

      - alert: LockstepDeletionsHeld
        expr: lockstep_folder_held_deletions > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A mass deletion in {{ $labels.folder }} on {{ $labels.instance }} awaits approval.
          description: Run `lockstep folder allow` or `lockstep folder revert` on that machine.

      - alert: LockstepPathsBlocked
        expr: lockstep_folder_blocked_paths > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Some paths in {{ $labels.folder }} on {{ $labels.instance }} cannot be synced.
          description: Run `lockstep status` on that machine.

      - alert: LockstepFolderStalled
        expr: >-
          lockstep_folder_in_sync == 0
          and changes(lockstep_folder_applied_revision[15m]) == 0
          and rate(lockstep_folder_received_bytes_total[15m]) == 0
          and rate(lockstep_folder_sent_bytes_total[15m]) == 0
          unless ignoring (state) lockstep_folder_state{state="paused"} == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The folder {{ $labels.folder }} on {{ $labels.instance }} is out of sync and makes no progress.
          description: Run `lockstep status` on that machine.

      - alert: LockstepVoterOffline
        expr: lockstep_member_online == 0 and lockstep_member_voter == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The voter {{ $labels.member }} is unreachable from {{ $labels.instance }}.
          description: Start it, or run `lockstep doctor` to check the connection.

      - alert: LockstepConflicts
        expr: max by (job, folder) (lockstep_folder_open_conflicts) > 0
        for: 1h
        labels:
          severity: info
        annotations:
          summary: The folder {{ $labels.folder }} has unresolved conflicts.
          description: Run `lockstep conflicts`.
