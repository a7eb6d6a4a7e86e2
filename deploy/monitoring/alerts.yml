# Alerts for Meridian. They expect the jobs of prometheus.yml; docs/runbooks.md says what to do about each.
# critical: clients suffer, or will before morning. warning: look today. info: good to know.
groups:
  - name: meridian-services
    rules:
      - alert: MeridianServiceDown
        expr: max by (service) (meridian_gtm_site_up) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.service }} is up in no region"
          runbook: runbooks.md#meridianservicedown

      - alert: MeridianRegionDown
        expr: min by (service, region) (meridian_gtm_site_up + meridian_gtm_site_drained) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.service }} is down in {{ $labels.region }}, and nobody has drained it"
          runbook: runbooks.md#meridianregiondown

      - alert: MeridianRegionFull
        expr: max by (service, region) (meridian_gtm_site_load_ratio) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.service }} in {{ $labels.region }} is at {{ $value | humanizePercentage }} of its capacity"
          runbook: runbooks.md#meridianregionfull

      - alert: MeridianProbesFail
        expr: meridian_probe_targets_failing > 0 unless on () min(meridian_gtm_site_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach regions that count as up"
          runbook: runbooks.md#meridianprobesfail

      - alert: MeridianAddressDown
        expr: max(meridian_gtm_addresses{state="unreachable"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} addresses fail their probes and are left out of DNS"
          runbook: runbooks.md#meridianaddressdown

      - alert: MeridianClientsMovedForErrors
        expr: max by (service, region) (meridian_gtm_site_error_shed_ratio) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "requests for {{ $labels.service }} fail in {{ $labels.region }}, and its clients are sent elsewhere"
          runbook: runbooks.md#meridianclientsmovedforerrors

      - alert: MeridianReportsStale
        expr: max(meridian_cluster_members_stale) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "the control threads of {{ $value }} members have stalled"
          runbook: runbooks.md#meridianreportsstale

      - alert: MeridianErrors
        expr: |
          sum by (service, region) (rate(meridian_edge_responses_total{class="5xx"}[5m]))
            / sum by (service, region) (rate(meridian_edge_responses_total[5m])) > 0.05
          and sum by (service, region) (rate(meridian_edge_responses_total[5m])) > 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the responses of {{ $labels.service }} in {{ $labels.region }} are 5xx"
          runbook: runbooks.md#meridianerrors

      - alert: MeridianSlow
        expr: |
          histogram_quantile(0.95, sum by (service, region, le) (rate(meridian_edge_request_duration_seconds_bucket[5m]))) > 2
          and sum by (service, region) (rate(meridian_edge_request_duration_seconds_count[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One request of 20 to {{ $labels.service }} in {{ $labels.region }} takes more than {{ $value | humanizeDuration }}"
          runbook: runbooks.md#meridianslow

      - alert: MeridianDrillActive
        expr: meridian_drill_fault_active == 1
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} carries out a fault of a drill"
          runbook: runbooks.md#meridiandrillactive

  - name: meridian-edges
    rules:
      - alert: MeridianPoolShort
        expr: meridian_edge_pool_origins_up / meridian_edge_pool_origins <= 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "At {{ $labels.instance }} no more than half of the pool {{ $labels.pool }} is up"
          runbook: runbooks.md#meridianpoolshort

      - alert: MeridianDiscoveryStale
        expr: meridian_edge_pools_old > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not learn of changes to its pools"
          runbook: runbooks.md#meridiandiscoverystale

      - alert: MeridianRescuing
        expr: sum by (region) (rate(meridian_edge_rescued_total{cause!="drained"}[5m])) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.region }} keeps carrying requests to other regions"
          runbook: runbooks.md#meridianrescuing

      - alert: MeridianEdgeOverloaded
        expr: |
          rate(meridian_edge_ended_total{reason=~"overloaded|memory"}[2m]) > 0.1
          or rate(meridian_edge_connections_refused_total[2m]) > 0.1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} turns clients away for want of processors, memory or connections"
          runbook: runbooks.md#meridianedgeoverloaded

      - alert: MeridianCacheDiskOff
        expr: meridian_cache_disk_on == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk of the store {{ $labels.store }} at {{ $labels.instance }} is not in use"
          runbook: runbooks.md#meridiancachediskoff

      - alert: MeridianAccessLogLost
        expr: rate(meridian_edge_access_log_dropped_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} loses lines of its access log"
          runbook: runbooks.md#meridianaccessloglost

      - alert: MeridianSpansLost
        expr: rate(meridian_edge_spans_dropped_total[5m]) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} drops spans ({{ $labels.cause }})"
          runbook: runbooks.md#meridianspanslost

  - name: meridian-dns
    rules:
      - alert: MeridianNoNameServer
        expr: absent(up{job="meridian-gtm"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No GTM answers Prometheus"
          runbook: runbooks.md#meridiannonameserver

      - alert: MeridianGtmCutOff
        expr: meridian_gtm_fail_static == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not hear most regions, and answers as they last were"
          runbook: runbooks.md#meridiangtmcutoff

      - alert: MeridianDnsErrors
        expr: |
          sum by (instance) (rate(meridian_gtm_answers_total{rcode="SERVFAIL"}[5m]))
            / sum by (instance) (rate(meridian_gtm_answers_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the answers of {{ $labels.instance }} are SERVFAIL"
          runbook: runbooks.md#meridiandnserrors

      - alert: MeridianFallback
        expr: rate(meridian_gtm_fallback_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} answers with fallback addresses"
          runbook: runbooks.md#meridianfallback

      - alert: MeridianZoneDown
        expr: meridian_gtm_zone_up == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no valid copy of {{ $labels.zone }}"
          runbook: runbooks.md#meridianzonedown

      - alert: MeridianSignaturesExpiring
        expr: |
          meridian_gtm_zone_signature_expiry_timestamp_seconds - time()
            < meridian_gtm_zone_signature_validity_seconds / 4
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Signatures of {{ $labels.zone }} at {{ $labels.instance }} end in {{ $value | humanizeDuration }}"
          runbook: runbooks.md#meridiansignaturesexpiring

  - name: meridian-certificates
    rules:
      # The thresholds are capped at a part of the lifetime, or a 6-day certificate would always fire.
      - alert: MeridianCertificateExpiring
        expr: >
          min by (name) (meridian_certificate_expiry_timestamp_seconds - time() < 14 * 86400
          unless meridian_certificate_expiry_timestamp_seconds - time() > meridian_certificate_lifetime_seconds / 4)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.name }} ends in {{ $value | humanizeDuration }}"
          runbook: runbooks.md#meridiancertificateexpiring

      - alert: MeridianCertificateEnding
        expr: >
          min by (name) (meridian_certificate_expiry_timestamp_seconds - time() < 2 * 86400
          unless meridian_certificate_expiry_timestamp_seconds - time() > meridian_certificate_lifetime_seconds / 8)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The certificate of {{ $labels.name }} ends in {{ $value | humanizeDuration }}"
          runbook: runbooks.md#meridiancertificateending

      - alert: MeridianAcmeFailing
        expr: max by (name) (meridian_acme_failing) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "No new certificate can be had for {{ $labels.name }}"
          runbook: runbooks.md#meridianacmefailing

      - alert: MeridianAcmeOverdue
        expr: max by (name) (meridian_acme_overdue) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "An edge has no certificate for {{ $labels.name }}, or one in the last quarter of its life"
          runbook: runbooks.md#meridianacmeoverdue

      - alert: MeridianMemberCertificateExpiring
        expr: meridian_cluster_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The cluster stops listening to {{ $labels.instance }} in {{ $value | humanizeDuration }}"
          runbook: runbooks.md#meridianmembercertificateexpiring

  - name: meridian-members
    rules:
      - alert: MeridianMemberDown
        expr: up{job=~"meridian-(edge|gtm)"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
          runbook: runbooks.md#meridianmemberdown

      - alert: MeridianMemberRestarting
        expr: changes(process_start_time_seconds{job=~"meridian-(edge|gtm)"}[30m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has started {{ $value }} times in half an hour"
          runbook: runbooks.md#meridianmemberrestarting

      - alert: MeridianMemberAlone
        expr: meridian_cluster_members{state="alive"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} hears no other member"
          runbook: runbooks.md#meridianmemberalone

      - alert: MeridianClusterRejects
        expr: rate(meridian_cluster_rejected_total{reason=~"other_version|no_secret|certificate|evicted|forged|fact|twin"}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps refusing somebody ({{ $labels.reason }})"
          runbook: runbooks.md#meridianclusterrejects

      - alert: MeridianDescriptorsShort
        expr: process_open_fds{job=~"meridian-(edge|gtm)"} / process_max_fds > 0.7
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its descriptors"
          runbook: runbooks.md#meridiandescriptorsshort

      - alert: MeridianReloadFailed
        expr: meridian_config_last_reload_successful == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has refused its configuration"
          runbook: runbooks.md#meridianreloadfailed

      - alert: MeridianRestartNeeded
        expr: meridian_config_restart_needed > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} has changes that wait for a restart"
          runbook: runbooks.md#meridianrestartneeded

      - alert: MeridianAuditFailing
        expr: increase(meridian_audit_failures_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not write to its audit log"
          runbook: runbooks.md#meridianauditfailing

      - alert: MeridianSandboxRefused
        expr: increase(meridian_process_refused_calls_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The sandbox of {{ $labels.instance }} has refused a system call"
          runbook: runbooks.md#meridiansandboxrefused
