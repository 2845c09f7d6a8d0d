# Prometheus on host3. It finds the servers through its proxy's /services.
global:
  scrape_interval: 2s

scrape_configs:
  - job_name: web
    http_sd_configs:
      - url: http://127.0.0.1:23790/services?tag=metrics
        refresh_interval: 1s
        basic_auth: {username: reader, password: reader-password}

  - job_name: proxies
    metrics_path: /proxy/metrics
    static_configs:
      - targets: [10.78.0.1:23790, 10.78.0.2:23790, 10.78.0.3:23790]
