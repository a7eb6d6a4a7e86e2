# Scrapes the cluster of deploy/quickstart. For yours change the targets, and keep the names of the jobs and
# the label `region`: alerts and dashboards go by them.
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
    honor_labels: true # in a GTM's metrics `region` is the one that it speaks of, not its own
    static_configs:
      - {targets: ["127.0.53.1:9101", "127.0.53.2:9101"]}
