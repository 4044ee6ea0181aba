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
    http_sd_configs:
      # Any node lists all nodes. Add ?cluster=NAME to keep the token from other clusters.
      - url: http://127.0.0.1:50000/metrics/targets
        refresh_interval: 15s
        # authorization:
        #   credentials_file: /etc/prometheus/mpreg-monitoring-token
