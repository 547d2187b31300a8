# Prometheus scrape configuration for Granary. Each cluster needs a job of its own, because the alerts compare the members of a job.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: granary
    static_configs:
      - targets: ["member-1:2379", "member-2:2379", "member-3:2379"]

  # The members of the compose profile "postgres". They are found by DNS, so that they do not count as down when the profile is off.
  # In production, list members under static_configs, so that a stopped one raises an alert.
  - job_name: granary-members
    dns_sd_configs:
      - names: [granary-1, granary-2, granary-3]
        type: A
        port: 2379
        refresh_interval: 15s
    relabel_configs:
      - source_labels: [__meta_dns_name]
        target_label: instance
