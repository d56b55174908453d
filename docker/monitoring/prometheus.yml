# Scrapes the three nodes of docker-compose.yml. For your own cluster, keep the job name and list your nodes' client addresses.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: everdesk
    static_configs:
      - targets: ["everdesk-1:8080", "everdesk-2:8080", "everdesk-3:8080"]
