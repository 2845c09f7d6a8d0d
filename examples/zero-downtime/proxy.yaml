# The proxy of every host.
endpoints: [10.78.0.1:2379, 10.78.0.2:2379, 10.78.0.3:2379]
listen-addr: 0.0.0.0:23790
data-dir: proxy-data

# This user may read and write the service records, and nothing else.
user: proxy:proxy-password

# DNS queries carry no credentials, so the records are published to this host's programs.
dns-addr: 127.0.0.1:53
dns-zones: [cluster.local]
dns-public: true

services-dir: services.d
services:
  # HAProxy divides SRV weights by 256, so this is its weight 100. For 5, declare 1280.
  - {name: web, instance: $name, port: 8080, weight: 25600, tags: [metrics], check: {http: /, interval: 1s}}
