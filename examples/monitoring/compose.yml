# Adds Prometheus and Grafana, with all rules and dashboards, to the example cluster:
#
#   docker compose -f examples/docker-compose.yml -f examples/monitoring/compose.yml up --build
#
# Compose resolves paths from the directory of the first file.
services:
  prometheus:
    image: prom/prometheus:v2.53.0
    volumes:
      - ./monitoring/prometheus-compose.yml:/etc/prometheus/prometheus.yml:ro
      - ../dashboards/prometheus:/etc/gatehouse/rules:ro
    ports: ["127.0.0.1:9090:9090"]
  grafana:
    image: grafana/grafana:11.6.0
    volumes:
      - ./monitoring/grafana-datasource.yml:/etc/grafana/provisioning/datasources/gatehouse.yml:ro
      - ./monitoring/grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/gatehouse.yml:ro
      - ../dashboards/grafana:/usr/share/gatehouse/grafana:ro
    ports: ["127.0.0.1:3000:3000"]
