# Scrape every peer and every edge, because each reports only its own metrics.
rule_files: [alerts.yml]
scrape_configs:
  - job_name: srsx
    static_configs:
      - targets: ["peer1:12025", "peer2:12025", "peer3:12025"]
