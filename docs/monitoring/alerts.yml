# Alerts for what a person has to do. Made from what the program knows:
# slotkeeper metrics alerts > docs/monitoring/alerts.yml
groups:
  - name: slotkeeper
    rules:
      - alert: SlotkeeperNoPrimary
        expr: sum by (scope) (patroni_primary{job="slotkeeper"} + patroni_standby_leader{job="slotkeeper"}) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No agent of {{ $labels.scope }} knows a primary
          description: Start the last leader. If it is lost, run `slotkeeper failover --candidate <member>`, which may lose commits that the candidate lacks. If the cluster is paused, run `slotkeeper resume`.
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#no_leader'
      - alert: SlotkeeperTwoPrimaries
        expr: max by (scope) (slotkeeper_problems{code="two_primaries"}) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.scope }} has two primaries'
          description: Immediately stop all but one of them; the message says which. Keep a copy of each stopped server's data directory, because clients may have written there. Then rebuild those servers as standbys.
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#two_primaries'
      - alert: SlotkeeperConsulSilent
        expr: slotkeeper_consul_contact_age_seconds > 120
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: Consul does not answer {{ $labels.name }} ({{ $labels.scope }})
          description: 'Check that the Consul agent on this host is running, and that the Consul servers have a leader: `consul operator raft list-peers`.'
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#consul_silent'
      - alert: SlotkeeperFailsafeRefused
        expr: slotkeeper_problems{code="failsafe_refused"} > 0
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: 'The primary {{ $labels.name }} ({{ $labels.scope }}) is about to stop: Consul is away, and not all members agree that it goes on'
          description: Immediately restore Consul, or the members named in the message.
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#failsafe_refused'
      - alert: SlotkeeperConsumersWait
        expr: slotkeeper_problems{code="gate_waits"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Consumers of {{ $labels.scope }} get nothing new: they wait for a standby'
          description: Start the standby, or run the command in the message to let consumers continue without it.
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#gate_waits'
      - alert: SlotkeeperWalRetention
        expr: slotkeeper_problems{code="wal_retention"} > 0
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: A slot on {{ $labels.name }} ({{ $labels.scope }}) is about to lose the WAL that its consumer needs
          description: If the disk has room, immediately raise `max_slot_wal_keep_size` (`ALTER SYSTEM`, then `SELECT pg_reload_conf()`). Then start the consumer, or find out why it is slow.
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#wal_retention'
      - alert: SlotkeeperSlotInvalidationNear
        expr: slotkeeper_slot_invalidation_seconds < 3600
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Slot {{ $labels.slot }} on {{ $labels.name }} ({{ $labels.scope }}) will exceed max_slot_wal_keep_size in about {{ $value | humanizeDuration }}
          description: "Start the consumer, or find out why it is slow. If the slot is no longer needed, remove it from the configuration, or drop it: `SELECT pg_drop_replication_slot('<slot>')`."
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#consumer_behind'
      - alert: SlotkeeperConsumersAhead
        expr: slotkeeper_problems{code="consumers_ahead"} > 0
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: Consumers of {{ $labels.scope }} skip changes since the last failover
          description: Grant the agent's role the privileges in the message, so that it can advance the WAL past that position. Consumers that have read since the failover need a new snapshot.
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#consumers_ahead'
      - alert: SlotkeeperChangesLost
        expr: slotkeeper_slot_verdict{type="logical", verdict="lost"} == 1 unless on (scope, name) patroni_replica == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The consumer of the slot {{ $labels.slot }} in {{ $labels.scope }} has lost changes
          description: Stop the consumer and run `slotkeeper recreate-slot <slot>`. Only then take a new snapshot for the consumer. If the slot is not needed, remove it from the configuration.
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#changes_lost'
      - alert: SlotkeeperSlotWithoutStandby
        expr: max by (scope, slot) (slotkeeper_slot_verdict{type="logical", verdict="ready"} and on (scope, name) patroni_replica == 1) == 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'A failover of {{ $labels.scope }} would lose changes of the slot {{ $labels.slot }}: no standby has it ready'
          description: '`slotkeeper slots` shows the reason for each standby, and `slotkeeper slots --json` its code. Run `slotkeeper explain <code>` for the fix.'
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#slot_without_standby'
      - alert: SlotkeeperSlotUnprotected
        expr: slotkeeper_problems{code="slot_unprotected"} > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: A failover of {{ $labels.scope }} would lose a slot that nobody has declared
          description: Declare the slot with the command in the message. On PostgreSQL 15 and older, each standby restarts once to copy it. If the slot need not survive a failover, add it to `ignore_slots`.
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#slot_unprotected'
      - alert: SlotkeeperConsumerBehind
        expr: slotkeeper_slot_consumer_lag_bytes > 10 * 1024 ^ 3 unless on (scope, name) patroni_replica == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The slot {{ $labels.slot }} holds {{ $value | humanize1024 }}B of WAL on {{ $labels.name }} ({{ $labels.scope }})
          description: "Start the consumer, or find out why it is slow. If the slot is no longer needed, remove it from the configuration, or drop it: `SELECT pg_drop_replication_slot('<slot>')`."
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#consumer_behind'
      - alert: SlotkeeperServerSilent
        expr: patroni_postgres_running{job="slotkeeper"} == 0 unless on (scope, name) patroni_is_paused == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: PostgreSQL does not answer on {{ $labels.name }} ({{ $labels.scope }})
          description: Check the PostgreSQL log on that host. `slotkeeper doctor` shows the error that the agent gets.
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#server_silent'
      - alert: SlotkeeperAgentDown
        expr: up{job="slotkeeper"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: No slotkeeper agent answers at {{ $labels.instance }}
          description: On that host, check `systemctl status slotkeeper` and the log (`journalctl -u slotkeeper`), then start the agent.
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#agent_down'
      - alert: SlotkeeperCertificateExpiring
        expr: slotkeeper_problems{code="certificate_expiring"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A certificate on {{ $labels.name }} ({{ $labels.scope }}) expires soon
          description: Replace the file with a renewed certificate. `slotkeeper doctor` names the file.
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#certificate_expiring'
      - alert: SlotkeeperCertificateExpired
        expr: slotkeeper_problems{code="certificate_expired"} > 0
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: A certificate on {{ $labels.name }} ({{ $labels.scope }}) has expired
          description: Replace the file with a renewed certificate now. `slotkeeper doctor` names the file.
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#certificate_expired'
      - alert: SlotkeeperCredentialUnusable
        expr: slotkeeper_problems{code="credential_unusable"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A certificate, token or password on {{ $labels.name }} ({{ $labels.scope }}) cannot be used
          description: Correct the file, or correct the setting and run `slotkeeper reload`. Do not revoke the previous credential yet.
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#credential_unusable'
      - alert: SlotkeeperPauseForgotten
        expr: max by (scope) (patroni_is_paused{job="slotkeeper"}) == 1
        for: 12h
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.scope }} has been paused for half a day: nobody takes over if the primary dies'
          description: Run `slotkeeper resume` when the maintenance is finished.
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#paused'
      - alert: SlotkeeperProblem
        expr: slotkeeper_problems{severity="error", code!~"no_leader|two_primaries|failsafe_refused|gate_waits|wal_retention|consumers_ahead|slot_unprotected|certificate_expiring|certificate_expired|credential_unusable"} > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.name }} ({{ $labels.scope }}) reports {{ $labels.code }}'
          description: 'What to do: `slotkeeper explain {{ $labels.code }}`. What was found: `slotkeeper doctor`.'
          runbook_url: '{{ with query "slotkeeper_info" }}{{ . | first | label "runbook" }}{{ else }}docs/operate.md{{ end }}#{{ $labels.code }}'
