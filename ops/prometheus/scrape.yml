# Example: how Prometheus finds the nodes of a fabric. Put this into prometheus.yml, or run as it is:
#
#     prometheus --config.file=ops/prometheus/scrape.yml
#
# A node whose monitoring listens beyond its own machine needs a reader's token as a bearer token.

global:
  scrape_interval: 15s

rule_files:
  - mpreg-alerts.yml

scrape_configs:
  - job_name: mpreg
    metrics_path: /metrics/prometheus
    # authorization:
    #   credentials_file: /etc/prometheus/mpreg-monitoring-token
    static_configs:
      - targets:
          - 127.0.0.1:50000
          - 127.0.0.1:50001
    # To let one node list the nodes of its cluster, replace static_configs with this:
    # http_sd_configs:
    #   - url: http://127.0.0.1:50000/metrics/targets
    #     authorization:
    #       credentials_file: /etc/prometheus/mpreg-monitoring-token
