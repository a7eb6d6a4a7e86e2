# Scrapes the cluster that deploy/quickstart starts. For your own cluster, change the targets.
# Keep the job names and the `region` label, because the alerts and dashboards depend on them.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: meridian-edge
    static_configs:
      - {targets: ["127.1.0.1:9101", "127.1.0.2:9101"], labels: {region: eu-west}}
      - {targets: ["127.2.0.1:9101", "127.2.0.2:9101"], labels: {region: us-east}}
      - {targets: ["127.3.0.1:9101", "127.3.0.2:9101"], labels: {region: ap-southeast}}
  - job_name: meridian-gtm
    honor_labels: true # in GTM metrics, `region` is the region being described, not the GTM's own
    static_configs:
      - {targets: ["127.0.53.1:9101", "127.0.53.2:9101"]}
