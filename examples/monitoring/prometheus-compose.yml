global: {scrape_interval: 15s, evaluation_interval: 15s}
rule_files: [/etc/gatehouse/rules/*.rules.yml]
scrape_configs:
  - job_name: etcd
    static_configs: [{targets: ["etcd1:2379", "etcd2:2379", "etcd3:2379"]}]
  - job_name: gatehouse-proxy
    metrics_path: /proxy/metrics
    static_configs: [{targets: ["proxy:23790"]}]
