# Scrapes one Althing server, and sends the example alerts to Alertmanager. Paths are relative to this file.
global:
  # A waiting stop reaches Alertmanager after at most one of each. Both are a minute by default.
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

alerting:
  alertmanagers:
    - static_configs:
        - targets: ["127.0.0.1:9093"]

scrape_configs:
  # The example alerts select this name.
  - job_name: althing
    # The file holds the secret from `althing token create prometheus --scope read`.
    authorization: {credentials_file: althing-token}
    # Add `scheme: https` if the server has --tls-cert.
    static_configs:
      - targets: ["127.0.0.1:8460"]
