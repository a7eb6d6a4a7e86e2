# Scrapes the cluster that deploy/quickstart starts. For your own cluster, change the URLs to those of your GTMs.
# Keep the job names, because the alerts and dashboards depend on them.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: meridian-edge
    http_sd_configs: # Prometheus merges equal targets, so either GTM may fail
      - {url: "http://127.0.53.1:9101/targets?role=edge", refresh_interval: 15s}
      - {url: "http://127.0.53.2:9101/targets?role=edge", refresh_interval: 15s}
  - job_name: meridian-gtm
    honor_labels: true # in GTM metrics, `region` is the region being described, not the GTM's own
    static_configs:
      - {targets: ["127.0.53.1:9101", "127.0.53.2:9101"]}
