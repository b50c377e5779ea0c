# Sends a waiting stop to your pager at once. Replace the address with the one that your pager gives you.
route:
  receiver: other-alerts
  routes:
    - matchers: [alertname="AlthingStopWaiting"]
      receiver: pager
      # Each subject is a page of its own, without the default wait of 30 seconds.
      group_by: [alertname, subject]
      group_wait: 0s
      group_interval: 1m
      repeat_interval: 15m

receivers:
  - name: pager
    webhook_configs:
      - url: http://127.0.0.1:9200/page
  # Add the channel that you read by day. Until then, the other alerts appear only on Alertmanager's page.
  - name: other-alerts
