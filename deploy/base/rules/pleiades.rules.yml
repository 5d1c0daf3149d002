# Pleiades itself. docs/guides/alerts.md describes what to do about each alert.
#
# The namespace tells the alerts of two clusters apart in Alertmanager.
#
# A label with an empty value is removed from the alert, but its annotations can still use it. The alert therefore continues when
# that label changes. Such rules use topk or bottomk, since each alert must come from one series.
groups:
  - name: pleiades
    # Evaluates these rules on incomplete data, too, since they report missing ingesters.
    partial_response_strategy: warn
    rules:
      - alert: PleiadesMemberDown
        expr: up{job="pleiades"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} of Pleiades does not answer scrapes"
      - alert: PleiadesIngesterMissing
        expr: max by (namespace) (pleiades_discoverer_missing_ingesters) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} ingesters of Pleiades are unreachable and did not leave the cluster. They may have the only copy of some samples"
      # Discoverers that are down have only `up`.
      - alert: PleiadesNoLeader
        expr: |
          group by (namespace) (up{job="pleiades", component="discoverer"} or pleiades_discoverer_leader)
            unless on (namespace) pleiades_discoverer_leader == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The discoverers of Pleiades have no leader. Targets and configuration do not change"
      # Only the leader reports this, so keep_firing_for bridges an election.
      - alert: PleiadesClockWrong
        expr: max by (namespace, member) (abs(pleiades_discoverer_clock_offset_seconds)) > 0.5
        for: 5m
        keep_firing_for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.member }} differs from that of most members by {{ $value | humanizeDuration }}"
      - alert: PleiadesCertificateExpiring
        expr: min by (namespace, purpose, subject) (pleiades_certificate_expiry_timestamp_seconds) < time() + 30 * 86400
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.purpose }} certificate {{ $labels.subject }} expires at {{ $value | humanizeTimestamp }}"
      - alert: PleiadesSamplesLackCopies
        expr: pleiades_ingester_lacking_shards > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} lacks samples of {{ $value }} shards. Do not stop another ingester"
      - alert: PleiadesCopiesShareZone
        expr: max by (namespace) (pleiades_discoverer_crowded_shards) > 0
        for: 15m
        keep_firing_for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The copies of {{ $value }} shards of Pleiades share a zone, although there are enough zones"
      # Only the leader reports the declared factor. The range bridges an election.
      - alert: PleiadesReplicationFactorDiffers
        expr: |
          max by (namespace) (
            last_over_time(pleiades_discoverer_declared_replication_factor{job="pleiades"}[3m])
              != last_over_time(pleiades_discoverer_replication_factor{job="pleiades"}[3m])
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ if eq $value 0.0 }}The declared replication factor of Pleiades is invalid{{ else }}Pleiades does not use the declared replication factor {{ $value }}{{ end }}"
      - alert: PleiadesRepairFailing
        expr: increase(pleiades_ingester_import_failures_total[15m]) > 0 and pleiades_ingester_lacking_shards > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} fails to copy the samples that it lacks"
      - alert: PleiadesAppendFailures
        expr: increase(pleiades_ingester_append_failures_total[5m]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.pod }} cannot store samples. Its disk may be full"
      - alert: PleiadesStorageFailures
        expr: increase(pleiades_ingester_storage_failures_total[15m]) > 0 or pleiades_ingester_damaged > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The database of {{ $labels.pod }} has errors"
      - alert: PleiadesDeletionDelayed
        expr: pleiades_ingester_retention_delayed_seconds > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.pod }} will delete its oldest {{ $value | humanizeDuration }} of samples at
            {{ range printf "pleiades_ingester_retention_deletion_timestamp_seconds{namespace=%q, instance=%q}" $labels.namespace $labels.instance | query }}{{ .Value | humanizeTimestamp }}{{ end }}
      - alert: PleiadesSeriesRefused
        expr: sum by (namespace, pod, reason) (increase(pleiades_ingester_refused_series_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} rejects new series because of the limit {{ $labels.reason }}"
      - alert: PleiadesScrapesLate
        expr: rate(pleiades_ingester_late_scrapes_total[5m]) / rate(pleiades_ingester_scrapes_total[5m]) > 0.01
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} starts {{ $value | humanizePercentage }} of its scrapes late. It may lack CPU time"
      - alert: PleiadesUnbalanced
        expr: |
          max by (namespace) (pleiades_ingester_active_series)
            / avg by (namespace) (pleiades_ingester_active_series) > 1.5
            and max by (namespace) (pleiades_ingester_active_series) > 100000
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "One ingester of Pleiades has {{ $value | humanize }} times as many series as the average"
      - alert: PleiadesQueriesIncomplete
        expr: sum by (namespace) (increase(pleiades_querier_queries_total{outcome=~"Partial|Unavailable"}[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Query results of Pleiades are incomplete"
      - alert: PleiadesConfigReloadFailed
        expr: prometheus_config_last_reload_successful{job="pleiades"} == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} rejects the configuration of Pleiades and uses the last valid one"
      # Only the leader reports the state of custom resources, so keep_firing_for bridges an election.
      - alert: PleiadesCustomResourceInvalid
        expr: |
          topk by (namespace, kind, object_namespace, name) (1,
            max by (namespace, kind, object_namespace, name, kept) (pleiades_operator_invalid) == 1
          )
        for: 1m
        keep_firing_for: 2m
        labels: {severity: warning, kept: ""}
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.object_namespace }}/{{ $labels.name }} is invalid"
          description: >-
            {{ if eq $labels.kept "true" }}Its last valid version stays in use.{{ else }}Pleiades uses none of its targets or rules.{{ end }}
            `kubectl -n {{ $labels.object_namespace }} describe {{ $labels.kind }} {{ $labels.name }}` and the web UI show the reason.
          runbook_url: "{{ $externalURL }}/runbooks/pleiadescustomresourceinvalid"
      - alert: PleiadesCustomResourcesUnreadable
        expr: max by (namespace, kind, reason) (pleiades_operator_unreadable) == 1
        for: 5m
        keep_firing_for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Pleiades cannot read the custom resources of the kind {{ $labels.kind }}"
          description: >-
            New and changed objects of this kind have no effect.
            {{ if eq $labels.reason "forbidden" }}Allow the discoverers' service account to list and watch the kind {{ $labels.kind }}.
            {{- else }}Install the CustomResourceDefinition of {{ $labels.kind }}, or remove its selector from the Prometheus manifest.{{ end }}
          runbook_url: "{{ $externalURL }}/runbooks/pleiadescustomresourcesunreadable"
      - alert: PleiadesCustomResourcesSkipped
        expr: max by (namespace) (pleiades_operator_skipped) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Custom resources conflict with prometheus.yml, so that Pleiades skips {{ $value }} of their jobs and rule files"
          description: "Their targets are not scraped, and their rules are not evaluated. Search the log of a discoverer for `generated configuration skipped`."
          runbook_url: "{{ $externalURL }}/runbooks/pleiadescustomresourcesskipped"
      - alert: PleiadesRuleEvaluationFailures
        expr: increase(prometheus_rule_evaluation_failures_total{job="pleiades"}[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} failed to evaluate {{ $value | humanize }} rules"
      - alert: PleiadesRulesLate
        expr: increase(prometheus_rule_group_iterations_missed_total{job="pleiades"}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} skips rule evaluations because they take too long"
      - alert: PleiadesNoAlertmanager
        expr: max by (namespace) (prometheus_notifications_alertmanagers_discovered{job="pleiades"}) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "No Alertmanager is configured or discovered: nobody receives alerts"
      - alert: PleiadesNotificationsFailing
        expr: |
          rate(prometheus_notifications_errors_total{job="pleiades"}[5m])
            / rate(prometheus_notifications_sent_total{job="pleiades"}[5m])
            > 0.01
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} fails to send alerts to {{ $labels.alertmanager }}"
      - alert: PleiadesHaPairSilent
        expr: time() - max by (namespace, pair) (max_over_time(pleiades_ingester_ha_last_request_timestamp_seconds{job="pleiades"}[1d])) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No replica of the HA pair {{ $labels.pair }} has pushed for {{ $value | humanizeDuration }}"
      - alert: PleiadesHaPairThirdReplica
        expr: count by (namespace, pair) (time() - max by (namespace, pair, replica) (pleiades_ingester_ha_last_request_timestamp_seconds{job="pleiades"}) < 180) > 2
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} senders push as the HA pair {{ $labels.pair }}, and the samples of only one are stored"
      - alert: PleiadesTeamNearSeriesLimit
        expr: |
          sum by (namespace, team) (pleiades_team_active_series)
            / max by (namespace, team) (pleiades_team_series_limit)
            > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The team {{ $labels.team }} has {{ $value | humanizePercentage }} of the series that it may have"
      - alert: PleiadesTeamSeriesRefused
        expr: sum by (namespace, team) (increase(pleiades_team_refused_series_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The team {{ $labels.team }} is at its limit of series, and its new series are rejected"
      - alert: PleiadesTenantHeadersIgnored
        expr: sum by (namespace) (increase(pleiades_querier_ignored_tenant_headers_total[15m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Clients send X-Scope-OrgID, but Pleiades has no teams file. All tenants share their series"
      - alert: PleiadesLoginsUnverifiable
        expr: sum by (namespace) (increase(pleiades_querier_refused_requests_total{reason="unavailable"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Queriers of Pleiades cannot verify tokens, and answer their callers with status 503"
      - alert: PleiadesRemoteWriteBehind
        expr: |
          max by (namespace, remote_name, url) (
            prometheus_remote_storage_queue_highest_timestamp_seconds{job="pleiades"}
              - prometheus_remote_storage_queue_highest_sent_timestamp_seconds{job="pleiades"}
          ) > 120
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Remote write to {{ $labels.url }} is {{ $value | humanizeDuration }} behind"
      - alert: PleiadesRemoteWriteRefused
        expr: sum by (namespace, remote_name, url) (rate(prometheus_remote_storage_samples_failed_total{job="pleiades"}[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.url }} refuses samples, which are not sent again"
      # An ingester reports the time of its start until it has listed the bucket, so the maximum would hide the lag.
      - alert: PleiadesArchiveBehind
        expr: time() - min by (namespace) (pleiades_ingester_archive_end_timestamp_seconds) > 3 * 3600
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The archive of Pleiades is {{ $value | humanizeDuration }} behind. Newer samples are only on the disks"
      - alert: PleiadesArchiveFailing
        expr: pleiades_ingester_archive_errors > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} has errors with the archive. `pleiades archive status` shows them"
      - alert: PleiadesArchiveDamaged
        expr: |
          max by (namespace) (pleiades_ingester_archive_absent_packs) > 0
            or sum by (namespace) (increase(pleiades_ingester_archive_damaged_reads_total[1h])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Packs in the archive of Pleiades are absent or damaged. Queries may lack their samples"
      - alert: PleiadesArchiveDaysPending
        expr: max by (namespace) (pleiades_ingester_archive_pending_days) > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} days on the disks of Pleiades wait for their packs in the archive"
      - alert: PleiadesArchiveRemovalAhead
        expr: max by (namespace) (pleiades_ingester_archive_removal_timestamp_seconds) - time() > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A changed retention file removes samples from the archive of Pleiades in {{ $value | humanizeDuration }}"
