# Prometheus alerting rules for Meridian. They expect the job names of prometheus.yml. Each alert has a runbook in docs/runbooks.md.
# Severities: critical (clients are affected, or soon will be: page), warning (investigate today), info (no action is urgent).
groups:
  - name: meridian-status
    rules:
      - alert: MeridianCriticalProblem
        expr: max(meridian_problems{severity="critical"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "meridianctl status lists {{ $value }} critical problems"
          description: "Clients fail, or soon will. meridianctl status names the cause and the members."
          runbook: runbooks.md#meridiancriticalproblem

      - alert: MeridianProblem
        expr: max(meridian_problems{severity="warning"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "meridianctl status lists {{ $value }} warnings"
          description: "Something has failed or will expire. Drains, overrides and drills are not counted."
          runbook: runbooks.md#meridianproblem

  - name: meridian-services
    rules:
      - alert: MeridianServiceDown
        expr: max by (service) (meridian_gtm_site_up) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Service {{ $labels.service }} is down or drained in every region"
          description: "DNS still returns addresses, so clients probably receive errors."
          runbook: runbooks.md#meridianservicedown

      - alert: MeridianRegionDown
        expr: min by (service, region) (meridian_gtm_site_up + meridian_gtm_site_drained) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Service {{ $labels.service }} is down in region {{ $labels.region }}"
          description: "At least one GTM has failed over to other regions. The region was not drained by an operator."
          runbook: runbooks.md#meridianregiondown

      - alert: MeridianRegionFull
        expr: max by (service, region) (meridian_gtm_site_load_ratio) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Service {{ $labels.service }} in region {{ $labels.region }} is at {{ $value | humanizePercentage }} of its capacity"
          description: "Spillover has not brought utilization below 90%. Other regions may have no spare capacity."
          runbook: runbooks.md#meridianregionfull

      - alert: MeridianProbesFail
        expr: meridian_probe_targets_failing > 0 unless on () min(meridian_gtm_site_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Probes from {{ $labels.instance }} fail for regions that are up"
          description: "Either this vantage point has a network problem, or the probe is misconfigured."
          runbook: runbooks.md#meridianprobesfail

      - alert: MeridianAddressDown
        expr: max(meridian_gtm_addresses{state="unreachable"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} edge addresses fail their probes and were removed from DNS"
          description: "Clients use the region's other addresses, or the next region."
          runbook: runbooks.md#meridianaddressdown

      - alert: MeridianClientsMovedForErrors
        expr: max by (service, region) (meridian_gtm_site_error_shed_ratio) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Clients of service {{ $labels.service }} are steered away from region {{ $labels.region }} because requests fail"
          description: "The origins pass their health checks, but real requests fail or hang."
          runbook: runbooks.md#meridianclientsmovedforerrors

      - alert: MeridianReportsStale
        expr: max(meridian_cluster_members_stale) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The control thread has stalled on {{ $value }} members"
          description: "These members run no health checks or purges, and their health reports are out of date."
          runbook: runbooks.md#meridianreportsstale

      # The members' own evidence decides whether clients fail. The counters name the service and the region.
      - alert: MeridianErrors
        expr: |
          sum by (service, region) (rate(meridian_edge_responses_total{class="5xx"}[5m]))
            / sum by (service, region) (rate(meridian_edge_responses_total[5m])) > 0.05
          and sum by (service, region) (rate(meridian_edge_responses_total[5m])) > 1
          and on () max(meridian_problems_by_kind{kind="errors",severity="critical"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Service {{ $labels.service }} in region {{ $labels.region }} has a 5xx error rate of {{ $value | humanizePercentage }}"
          description: "Clients receive errors that retries and cross-region forwarding did not prevent."
          runbook: runbooks.md#meridianerrors

      - alert: MeridianSlow
        expr: |
          histogram_quantile(0.95, sum by (service, region, le) (rate(meridian_edge_request_duration_seconds_bucket[5m]))) > 2
          and sum by (service, region) (rate(meridian_edge_request_duration_seconds_count[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Service {{ $labels.service }} in region {{ $labels.region }} has a p95 latency of {{ $value | humanizeDuration }}"
          description: "Latency is measured to the last byte of the response, so downloads and streams raise it."
          runbook: runbooks.md#meridianslow

      - alert: MeridianDrillActive
        expr: meridian_drill_fault_active == 1
        labels: {severity: info}
        annotations:
          summary: "A drill is injecting a fault on {{ $labels.instance }}"
          description: "Other alerts for this member may be caused by the drill."
          runbook: runbooks.md#meridiandrillactive

  - name: meridian-edges
    rules:
      - alert: MeridianPoolShort
        expr: meridian_edge_pool_origins_up / meridian_edge_pool_origins <= 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Half or more of the origins in pool {{ $labels.pool }} are down on {{ $labels.instance }}"
          description: "The remaining origins carry at least twice their usual load."
          runbook: runbooks.md#meridianpoolshort

      - alert: MeridianDiscoveryStale
        expr: meridian_edge_pools_old > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Service discovery is failing on {{ $labels.instance }}"
          description: "The edge keeps its last known server lists, which may be out of date."
          runbook: runbooks.md#meridiandiscoverystale

      - alert: MeridianRescuing
        expr: sum by (region) (rate(meridian_edge_rescued_total{cause!="drained"}[5m])) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Region {{ $labels.region }} keeps forwarding requests to other regions (rescue)"
          description: "Forwarding should end once DNS has moved the clients. It adds a round trip between regions."
          runbook: runbooks.md#meridianrescuing

      - alert: MeridianEdgeOverloaded
        expr: |
          rate(meridian_edge_ended_total{reason=~"overloaded|memory"}[2m]) > 0.1
          or rate(meridian_edge_connections_refused_total[2m]) > 0.1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Edge {{ $labels.instance }} is overloaded and rejects requests or connections"
          description: "The edge has run out of CPU, memory, file descriptors or connections."
          runbook: runbooks.md#meridianedgeoverloaded

      - alert: MeridianCacheDiskOff
        expr: meridian_cache_disk_on == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk cache of store {{ $labels.store }} is disabled on {{ $labels.instance }}"
          description: "The store caches in memory only, so origins receive more requests."
          runbook: runbooks.md#meridiancachediskoff

      - alert: MeridianCacheSpoolFailing
        expr: rate(meridian_cache_spool_failures_total[15m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Store {{ $labels.store }} cannot write temporary files on {{ $labels.instance }}"
          description: "Large responses are not cached, so origins receive more requests."
          runbook: runbooks.md#meridiancachespoolfailing

      - alert: MeridianAccessLogLost
        expr: rate(meridian_edge_access_log_dropped_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Edge {{ $labels.instance }} is dropping access log lines"
          description: "Requests are served, but the dropped lines cannot be recovered."
          runbook: runbooks.md#meridianaccessloglost

      - alert: MeridianSpansLost
        expr: rate(meridian_edge_spans_dropped_total[5m]) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "Edge {{ $labels.instance }} is dropping trace spans (cause: {{ $labels.cause }})"
          description: "Traces are incomplete. Clients are not affected."
          runbook: runbooks.md#meridianspanslost

  - name: meridian-dns
    rules:
      - alert: MeridianNoNameServer
        expr: absent(up{job="meridian-gtm"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape any GTM"
          description: "If all GTMs are down, names stop resolving as their TTLs expire."
          runbook: runbooks.md#meridiannonameserver

      - alert: MeridianGtmCutOff
        expr: meridian_gtm_fail_static == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "GTM {{ $labels.instance }} has lost contact with most regions"
          description: "It answers from their last known state and cannot detect new failures there."
          runbook: runbooks.md#meridiangtmcutoff

      - alert: MeridianDnsErrors
        expr: |
          sum by (instance) (rate(meridian_gtm_answers_total{rcode="SERVFAIL"}[5m]))
            / sum by (instance) (rate(meridian_gtm_answers_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "GTM {{ $labels.instance }} answers {{ $value | humanizePercentage }} of queries with SERVFAIL"
          description: "Resolvers retry at another GTM. If all GTMs fail, names do not resolve."
          runbook: runbooks.md#meridiandnserrors

      - alert: MeridianGeofenceDown
        expr: rate(meridian_gtm_geofence_refused_total[2m]) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "GTM {{ $labels.instance }} has no working region for the clients of a geofence"
          description: "They get a region that is down, or the null address."
          runbook: runbooks.md#meridiangeofencedown

      - alert: MeridianFallback
        expr: rate(meridian_gtm_fallback_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "GTM {{ $labels.instance }} is answering with fallback addresses"
          description: "It knows no edge for a steered name, so clients of that name are not steered."
          runbook: runbooks.md#meridianfallback

      - alert: MeridianXdpDown
        expr: meridian_gtm_xdp_up == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "GTM {{ $labels.instance }} uses sockets instead of AF_XDP on {{ $labels.interface }}"
          description: "Each UDP query costs more CPU, so the GTM has less capacity for a flood."
          runbook: runbooks.md#meridianxdpdown

      - alert: MeridianZoneDown
        expr: meridian_gtm_zone_up == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "GTM {{ $labels.instance }} has no valid copy of zone {{ $labels.zone }}"
          description: "The secondary zone was never transferred, or has expired."
          runbook: runbooks.md#meridianzonedown

      - alert: MeridianUpdateReplicationDown
        expr: meridian_gtm_update_peer_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "GTM {{ $labels.instance }} cannot replicate zone {{ $labels.zone }} with {{ $labels.gtm }}"
          description: "Dynamic updates fail if the primary is unreachable, and a follower serves old records."
          runbook: runbooks.md#meridianupdatereplicationdown

      - alert: MeridianUpdateJournalFailing
        expr: meridian_gtm_update_journal_up == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "GTM {{ $labels.instance }} cannot store dynamic updates of zone {{ $labels.zone }}"
          description: "Queries are still answered, but the zone's records cannot change."
          runbook: runbooks.md#meridianupdatejournalfailing

      - alert: MeridianUpdatesLost
        expr: meridian_gtm_update_lost == 1
        labels: {severity: warning}
        annotations:
          summary: "GTM {{ $labels.instance }} had updates of zone {{ $labels.zone }} that the primary lacks"
          description: "They are no longer served, and were saved to a file."
          runbook: runbooks.md#meridianupdateslost

      - alert: MeridianSignaturesExpiring
        expr: |
          meridian_gtm_zone_signature_expiry_timestamp_seconds - time()
            < meridian_gtm_zone_signature_validity_seconds / 4
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "DNSSEC signatures of zone {{ $labels.zone }} on {{ $labels.instance }} expire in {{ $value | humanizeDuration }}"
          description: "Re-signing is overdue. Validating resolvers reject the zone when its signatures expire."
          runbook: runbooks.md#meridiansignaturesexpiring

  - name: meridian-certificates
    rules:
      # The thresholds are capped at a fraction of the lifetime. Otherwise these alerts would always fire for a 6-day certificate.
      - alert: MeridianCertificateExpiring
        expr: >
          min by (name) (meridian_certificate_expiry_timestamp_seconds - time() < 14 * 86400
          unless meridian_certificate_expiry_timestamp_seconds - time() > meridian_certificate_lifetime_seconds / 4)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The TLS certificate for {{ $labels.name }} expires in {{ $value | humanizeDuration }}"
          description: "At least one edge has not loaded a renewed certificate."
          runbook: runbooks.md#meridiancertificateexpiring

      - alert: MeridianCertificateEnding
        expr: >
          min by (name) (meridian_certificate_expiry_timestamp_seconds - time() < 2 * 86400
          unless meridian_certificate_expiry_timestamp_seconds - time() > meridian_certificate_lifetime_seconds / 8)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The TLS certificate for {{ $labels.name }} expires in {{ $value | humanizeDuration }}"
          description: "Renew it now. Clients reject the certificate when it expires."
          runbook: runbooks.md#meridiancertificateending

      - alert: MeridianAcmeFailing
        expr: max by (name) (meridian_acme_failing) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "ACME cannot obtain a certificate for {{ $labels.name }}"
          description: "The current certificate stays in use until it expires. The edges retry automatically."
          runbook: runbooks.md#meridianacmefailing

      - alert: MeridianAcmeOverdue
        expr: max by (name) (meridian_acme_overdue) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The ACME certificate for {{ $labels.name }} is missing or overdue for renewal"
          description: "At least one edge has no certificate, or one with less than a quarter of its lifetime left."
          runbook: runbooks.md#meridianacmeoverdue

      - alert: MeridianMemberCertificateExpiring
        expr: >
          meridian_cluster_certificate_expiry_timestamp_seconds - time() < 14 * 86400
          unless meridian_cluster_certificate_renewal_timestamp_seconds > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The cluster certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "A certificate from `cluster admit` is not renewed automatically. The cluster rejects a member whose certificate has expired."
          runbook: runbooks.md#meridianmembercertificateexpiring

      - alert: MeridianMemberCertificateNotRenewed
        expr: time() - (meridian_cluster_certificate_renewal_timestamp_seconds > 0) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The renewal of the cluster certificate of {{ $labels.instance }} is {{ $value | humanizeDuration }} overdue"
          description: "No GTM renews the certificate. Once it expires, the member must join again with a new token."
          runbook: runbooks.md#meridianmembercertificatenotrenewed

  - name: meridian-members
    rules:
      - alert: MeridianMemberDown
        expr: up{job=~"meridian-(edge|gtm)"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}"
          description: "The process is down, or Prometheus cannot reach its admin endpoint."
          runbook: runbooks.md#meridianmemberdown

      - alert: MeridianMemberRestarting
        expr: changes(process_start_time_seconds{job=~"meridian-(edge|gtm)"}[30m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.instance }} has restarted {{ $value }} times in 30 minutes"
          description: "The process may be in a crash loop. Each crash interrupts the requests in flight."
          runbook: runbooks.md#meridianmemberrestarting

      - alert: MeridianMemberAlone
        expr: meridian_cluster_members{state="alive"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.instance }} has no contact with any other member"
          description: "An isolated edge misses purges, and an isolated GTM misses failures."
          runbook: runbooks.md#meridianmemberalone

      - alert: MeridianClusterRejects
        expr: rate(meridian_cluster_rejected_total{reason=~"other_version|no_secret|certificate|evicted|forged|fact|twin"}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.instance }} keeps rejecting cluster traffic (reason: {{ $labels.reason }})"
          description: "The sender has outdated credentials, an incompatible version or a cloned identity, or is not a member."
          runbook: runbooks.md#meridianclusterrejects

      - alert: MeridianDescriptorsShort
        expr: process_open_fds{job=~"meridian-(edge|gtm)"} / process_max_fds > 0.7
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptor limit"
          description: "Near the limit, idle connections are closed and then new connections are refused."
          runbook: runbooks.md#meridiandescriptorsshort

      - alert: MeridianReloadFailed
        expr: meridian_config_last_reload_successful == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The configuration reload failed on {{ $labels.instance }}"
          description: "The previous configuration stays in use. Do not restart the member until the file is fixed."
          runbook: runbooks.md#meridianreloadfailed

      - alert: MeridianRestartNeeded
        expr: meridian_config_restart_needed > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "Member {{ $labels.instance }} has configuration changes that need a restart"
          description: "The changed keys take effect at the next restart or binary upgrade."
          runbook: runbooks.md#meridianrestartneeded

      - alert: MeridianConfigDrift
        expr: max by (kind) (meridian_cluster_drifted_members) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} members differ from their peers (kind: {{ $labels.kind }})"
          description: "Clients get different answers from different members. meridianctl status names the members and what differs."
          runbook: runbooks.md#meridianconfigdrift

      - alert: MeridianRolloutFailed
        expr: min(meridian_rollout_last_successful) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The latest rollout was rolled back or abandoned"
          description: "The cluster runs the previous revision. meridianctl rollout status gives the reason."
          runbook: runbooks.md#meridianrolloutfailed

      - alert: MeridianRolloutConflict
        expr: max(meridian_rollout_conflicts) > 0
        labels: {severity: warning}
        annotations:
          summary: "Two rollouts completed on different sides of a partition"
          description: "All members have chosen one revision, and the changes of the other are lost."
          runbook: runbooks.md#meridianrolloutconflict

      - alert: MeridianAuditFailing
        expr: increase(meridian_audit_failures_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.instance }} could not write to its audit log"
          description: "At least one admin API change is missing from the audit log."
          runbook: runbooks.md#meridianauditfailing

      - alert: MeridianSandboxRefused
        expr: increase(meridian_process_refused_calls_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The seccomp sandbox on {{ $labels.instance }} blocked a system call"
          description: "The cause may be a library update or a compromise. The log event process.refused names the call."
          runbook: runbooks.md#meridiansandboxrefused
