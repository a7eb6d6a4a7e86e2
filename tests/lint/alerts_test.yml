# For `promtool test rules`: each alert fires for what is bad, and not for what is good. A value a minute.
rule_files: [../../deploy/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'meridian_problems{severity="info"}', values: 3+0x90}
      - {series: 'meridian_problems{severity="warning"}', values: 0+0x30 1+0x59}
      - {series: 'meridian_problems{severity="critical"}', values: 0+0x60 1+0x29}
    promql_expr_test:
      - expr: ALERTS{alertname=~"Meridian.*Problem"}
        eval_time: 25m
        exp_samples: []
      - expr: ALERTS{alertname="MeridianCriticalProblem"}
        eval_time: 55m
        exp_samples: []
      - expr: count(ALERTS{alertname="MeridianProblem",alertstate="firing"})
        eval_time: 55m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="MeridianCriticalProblem",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_gtm_site_up{service="bad",region="a"}', values: 0+0x90}
      - {series: 'meridian_gtm_site_up{service="good",region="a"}', values: 1+0x90}
      - {series: 'meridian_gtm_site_up{service="bad",region="b"}', values: 0+0x90}
      - {series: 'meridian_gtm_site_up{service="good",region="b"}', values: 0+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianServiceDown",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{service="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_gtm_site_up{region="bad",service="web"}', values: 0+0x90}
      - {series: 'meridian_gtm_site_up{region="good",service="web"}', values: 0+0x90}
      - {series: 'meridian_gtm_site_drained{region="bad",service="web"}', values: 0+0x90}
      - {series: 'meridian_gtm_site_drained{region="good",service="web"}', values: 1+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianRegionDown",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{region="bad",service="web"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_gtm_site_load_ratio{region="bad",service="web"}', values: 0.95+0x90}
      - {series: 'meridian_gtm_site_load_ratio{region="good",service="web"}', values: 0.8+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianRegionFull",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{region="bad",service="web"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_probe_targets_failing{instance="bad"}', values: 2+0x90}
      - {series: 'meridian_probe_targets_failing{instance="good"}', values: 0+0x90}
      - {series: 'meridian_gtm_site_up{region="a",service="web"}', values: 0+0x40 1+0x49}
    promql_expr_test:
      - expr: ALERTS{alertname="MeridianProbesFail"}
        eval_time: 30m
        exp_samples: []
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianProbesFail",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_gtm_addresses{state="unreachable"}', values: 0+0x40 1+0x49}
      - {series: 'meridian_gtm_addresses{state="unverified"}', values: 3+0x90}
      - {series: 'meridian_cluster_members_stale', values: 0+0x40 1+0x49}
      - {series: 'meridian_gtm_site_error_shed_ratio{region="bad",service="web"}', values: 0+0x40 0.6+0x49}
      - {series: 'meridian_gtm_site_error_shed_ratio{region="good",service="web"}', values: 0+0x90}
    promql_expr_test:
      - expr: ALERTS{severity="warning"}
        eval_time: 30m
        exp_samples: []
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianAddressDown",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianReportsStale",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianClientsMovedForErrors",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{region="bad",service="web"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_edge_responses_total{region="bad",service="web",class="5xx"}', values: 0+60x90}
      - {series: 'meridian_edge_responses_total{region="good",service="web",class="5xx"}', values: 0+6x90}
      - {series: 'meridian_edge_responses_total{region="bad",service="web",class="2xx"}', values: 0+600x90}
      - {series: 'meridian_edge_responses_total{region="good",service="web",class="2xx"}', values: 0+600x90}
      - {series: 'meridian_edge_responses_total{region="quiet",service="web",class="5xx"}', values: 0+1x90}
      # At first, only a scanner gets the errors.
      - {series: 'meridian_problems_by_kind{kind="errors",severity="warning"}', values: 1+0x40}
      - {series: 'meridian_problems_by_kind{kind="errors",severity="critical"}', values: _x40 1+0x50}
    promql_expr_test:
      - expr: ALERTS{alertname="MeridianErrors"}
        eval_time: 35m
        exp_samples: []
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianErrors",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{region="bad",service="web"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_edge_request_duration_seconds_bucket{region="bad",service="web",le="2"}', values: 0+500x90}
      - {series: 'meridian_edge_request_duration_seconds_bucket{region="good",service="web",le="2"}', values: 0+590x90}
      - {series: 'meridian_edge_request_duration_seconds_bucket{region="bad",service="web",le="5"}', values: 0+600x90}
      - {series: 'meridian_edge_request_duration_seconds_bucket{region="good",service="web",le="5"}', values: 0+600x90}
      - {series: 'meridian_edge_request_duration_seconds_bucket{region="bad",service="web",le="+Inf"}', values: 0+600x90}
      - {series: 'meridian_edge_request_duration_seconds_bucket{region="good",service="web",le="+Inf"}', values: 0+600x90}
      - {series: 'meridian_edge_request_duration_seconds_count{region="bad",service="web"}', values: 0+600x90}
      - {series: 'meridian_edge_request_duration_seconds_count{region="good",service="web"}', values: 0+600x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianSlow",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{region="bad",service="web"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_drill_fault_active{instance="bad"}', values: 1+0x90}
      - {series: 'meridian_drill_fault_active{instance="good"}', values: 0+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianDrillActive",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_edge_pool_origins_up{instance="bad"}', values: 2+0x90}
      - {series: 'meridian_edge_pool_origins_up{instance="good"}', values: 3+0x90}
      - {series: 'meridian_edge_pool_origins{instance="bad"}', values: 4+0x90}
      - {series: 'meridian_edge_pool_origins{instance="good"}', values: 4+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianPoolShort",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_edge_pools_old{instance="bad"}', values: 1+0x90}
      - {series: 'meridian_edge_pools_old{instance="good"}', values: 0+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianDiscoveryStale",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_edge_rescued_total{region="bad",cause="no-origin"}', values: 0+600x90}
      - {series: 'meridian_edge_rescued_total{region="good",cause="no-origin"}', values: 0+0x90}
      - {series: 'meridian_edge_rescued_total{region="good",cause="drained"}', values: 0+600x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianRescuing",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{region="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_edge_connections_refused_total{instance="bad"}', values: 0+60x90}
      - {series: 'meridian_edge_connections_refused_total{instance="good"}', values: 0 9+0x89}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianEdgeOverloaded",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_cache_disk_on{instance="bad"}', values: 0+0x90}
      - {series: 'meridian_cache_disk_on{instance="good"}', values: 1+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianCacheDiskOff",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_cache_spool_failures_total{instance="bad"}', values: 0+1x90}
      - {series: 'meridian_cache_spool_failures_total{instance="good"}', values: 0+0x60 9+0x29}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianCacheSpoolFailing",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_edge_access_log_dropped_total{instance="bad"}', values: 0+60x90}
      - {series: 'meridian_edge_access_log_dropped_total{instance="good"}', values: 0 9+0x89}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianAccessLogLost",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_edge_spans_dropped_total{instance="bad"}', values: 0+60x90}
      - {series: 'meridian_edge_spans_dropped_total{instance="good"}', values: 0 9+0x89}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianSpansLost",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'up{job="meridian-gtm"}', values: 0+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianNoNameServer",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_gtm_fail_static{instance="bad"}', values: 1+0x90}
      - {series: 'meridian_gtm_fail_static{instance="good"}', values: 0+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianGtmCutOff",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_gtm_answers_total{instance="bad",rcode="SERVFAIL"}', values: 0+60x90}
      - {series: 'meridian_gtm_answers_total{instance="good",rcode="SERVFAIL"}', values: 0 9+0x89}
      - {series: 'meridian_gtm_answers_total{instance="bad",rcode="NOERROR"}', values: 0+600x90}
      - {series: 'meridian_gtm_answers_total{instance="good",rcode="NOERROR"}', values: 0+600x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianDnsErrors",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_gtm_geofence_refused_total{instance="bad"}', values: 0+60x90}
      - {series: 'meridian_gtm_geofence_refused_total{instance="good"}', values: 0 9+0x89}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianGeofenceDown",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_gtm_fallback_total{instance="bad"}', values: 0+60x90}
      - {series: 'meridian_gtm_fallback_total{instance="good"}', values: 0 9+0x89}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianFallback",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_gtm_zone_up{instance="bad"}', values: 0+0x90}
      - {series: 'meridian_gtm_zone_up{instance="good"}', values: 1+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianZoneDown",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_gtm_update_peer_up{instance="bad"}', values: 0+0x90}
      - {series: 'meridian_gtm_update_peer_up{instance="good"}', values: 1+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianUpdateReplicationDown",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_gtm_update_journal_up{instance="bad"}', values: 0+0x90}
      - {series: 'meridian_gtm_update_journal_up{instance="good"}', values: 1+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianUpdateJournalFailing",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_gtm_update_lost{instance="bad"}', values: 1+0x90}
      - {series: 'meridian_gtm_update_lost{instance="good"}', values: 0+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianUpdatesLost",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_gtm_zone_signature_expiry_timestamp_seconds{instance="bad"}', values: 259200+0x90}
      - {series: 'meridian_gtm_zone_signature_expiry_timestamp_seconds{instance="good"}', values: 518400+0x90}
      - {series: 'meridian_gtm_zone_signature_validity_seconds{instance="bad"}', values: 1209600+0x90}
      - {series: 'meridian_gtm_zone_signature_validity_seconds{instance="good"}', values: 1209600+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianSignaturesExpiring",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_certificate_expiry_timestamp_seconds{name="bad"}', values: 1123200+0x90}
      - {series: 'meridian_certificate_expiry_timestamp_seconds{name="good"}', values: 1296000+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianCertificateExpiring",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{name="bad"}', value: 1}]

  # Certificates of 160 hours, with 70, 30 and 10 hours left, and one of 90 days with 13 days left.
  - interval: 1m
    input_series:
      - {series: 'meridian_certificate_expiry_timestamp_seconds{name="good"}', values: 252000+0x90}
      - {series: 'meridian_certificate_expiry_timestamp_seconds{name="late"}', values: 108000+0x90}
      - {series: 'meridian_certificate_expiry_timestamp_seconds{name="bad"}', values: 36000+0x90}
      - {series: 'meridian_certificate_expiry_timestamp_seconds{name="long"}', values: 1123200+0x90}
      - {series: 'meridian_certificate_lifetime_seconds{name="good"}', values: 576000+0x90}
      - {series: 'meridian_certificate_lifetime_seconds{name="late"}', values: 576000+0x90}
      - {series: 'meridian_certificate_lifetime_seconds{name="bad"}', values: 576000+0x90}
      - {series: 'meridian_certificate_lifetime_seconds{name="long"}', values: 7776000+0x90}
    promql_expr_test:
      - expr: sum by (name) (ALERTS{alertname=~"MeridianCertificate(Expiring|Ending)",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{name="late"}', value: 1}, {labels: '{name="bad"}', value: 2}, {labels: '{name="long"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_certificate_expiry_timestamp_seconds{name="bad"}', values: 86400+0x90}
      - {series: 'meridian_certificate_expiry_timestamp_seconds{name="good"}', values: 259200+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianCertificateEnding",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{name="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_acme_failing{name="bad"}', values: 1+0x90}
      - {series: 'meridian_acme_failing{name="good"}', values: 1+0x30 0+0x59}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianAcmeFailing",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{name="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_acme_overdue{name="bad"}', values: 1+0x90}
      - {series: 'meridian_acme_overdue{name="good"}', values: 0+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianAcmeOverdue",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{name="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_cluster_certificate_expiry_timestamp_seconds{instance="bad"}', values: 1123200+0x90}
      - {series: 'meridian_cluster_certificate_expiry_timestamp_seconds{instance="good"}', values: 1296000+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianMemberCertificateExpiring",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_cluster_certificate_renewal_timestamp_seconds{instance="bad"}', values: 60+0x90}
      - {series: 'meridian_cluster_certificate_renewal_timestamp_seconds{instance="good"}', values: 86400+0x90}
      - {series: 'meridian_cluster_certificate_renewal_timestamp_seconds{instance="manual"}', values: 0+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianMemberCertificateNotRenewed",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'up{instance="bad",job="meridian-edge"}', values: 0+0x90}
      - {series: 'up{instance="good",job="meridian-edge"}', values: 1+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianMemberDown",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad",job="meridian-edge"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{instance="bad",job="meridian-edge"}', values: 0+60x90}
      - {series: 'process_start_time_seconds{instance="good",job="meridian-edge"}', values: 0+0x70 4200+0x20}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianMemberRestarting",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad",job="meridian-edge"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_cluster_members{instance="bad",state="alive"}', values: 1+0x90}
      - {series: 'meridian_cluster_members{instance="good",state="alive"}', values: 8+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianMemberAlone",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad",state="alive"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_cluster_rejected_total{instance="bad",reason="forged"}', values: 0+60x90}
      - {series: 'meridian_cluster_rejected_total{instance="good",reason="forged"}', values: 0 9+0x89}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianClusterRejects",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad",reason="forged"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'process_open_fds{instance="bad",job="meridian-edge"}', values: 800+0x90}
      - {series: 'process_open_fds{instance="good",job="meridian-edge"}', values: 600+0x90}
      - {series: 'process_max_fds{instance="bad",job="meridian-edge"}', values: 1024+0x90}
      - {series: 'process_max_fds{instance="good",job="meridian-edge"}', values: 1024+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianDescriptorsShort",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad",job="meridian-edge"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_config_last_reload_successful{instance="bad"}', values: 0+0x90}
      - {series: 'meridian_config_last_reload_successful{instance="good"}', values: 1+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianReloadFailed",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_config_restart_needed{instance="bad"}', values: 1+0x90}
      - {series: 'meridian_config_restart_needed{instance="good"}', values: 0+0x90}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianRestartNeeded",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_audit_failures_total{instance="bad"}', values: 0+60x90}
      - {series: 'meridian_audit_failures_total{instance="good"}', values: 0 9+0x89}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianAuditFailing",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_process_refused_calls_total{instance="bad"}', values: 0+60x90}
      - {series: 'meridian_process_refused_calls_total{instance="good"}', values: 0 9+0x89}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianSandboxRefused",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{instance="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_cluster_drifted_members{instance="gtm-1",kind="zone"}', values: 2+0x90}
      - {series: 'meridian_cluster_drifted_members{instance="edge-1",kind="zone"}', values: 0+0x90}
      - {series: 'meridian_cluster_drifted_members{instance="gtm-1",kind="section"}', values: 0+0x70 3+0x19}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianConfigDrift",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{kind="zone"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_rollout_last_successful{instance="gtm-1"}', values: 1+0x70 0+0x19}
      - {series: 'meridian_rollout_conflicts{instance="gtm-1"}', values: 0+0x70 1+0x19}
    promql_expr_test:
      - expr: count(ALERTS{alertname=~"MeridianRolloutFailed|MeridianRolloutConflict",alertstate="firing"})
        eval_time: 60m
        exp_samples: []
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianRolloutFailed",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianRolloutConflict",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'meridian_gtm_xdp_up{interface="bad"}', values: 0+0x90}
      - {series: 'meridian_gtm_xdp_up{interface="good"}', values: 1+0x90}
      - {series: 'meridian_gtm_xdp_up{interface="upgrading"}', values: 1+0x78 0 0 1+0x9}
    promql_expr_test:
      - expr: sum without (alertname, alertstate, severity) (ALERTS{alertname="MeridianXdpDown",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{interface="bad"}', value: 1}]
