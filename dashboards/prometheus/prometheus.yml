# A start: the jobs the rules and dashboards expect. Rules find members by a job whose name contains "etcd" or
# "gatehouse-member", and proxies by one that contains "gatehouse-proxy".
global:
  scrape_interval: 15s  # at most 1m
rule_files: [recording.rules.yml, etcd.rules.yml, proxy.rules.yml, tls.rules.yml, backup.rules.yml, autopilot.rules.yml,
             integrity.rules.yml]
scrape_configs:
  - job_name: etcd  # one job for each cluster: etcd-orders, etcd-kube, …
    static_configs:
      - targets: ["10.0.0.1:2379", "10.0.0.2:2379", "10.0.0.3:2379"]
  - job_name: gatehouse-proxy
    metrics_path: /proxy/metrics  # /metrics on a proxy is a member's page, passed on
    static_configs:
      - targets: ["127.0.0.1:23790"]
    # The proxies with --services-group. With authentication, add basic_auth for a user who may read /skydns-hosts/.
    # http_sd_configs: [{url: "http://127.0.0.1:23790/cluster/hosts"}]
