apiVersion: 1
providers:
  - {name: gatehouse, folder: Gatehouse, type: file, options: {path: /usr/share/gatehouse/grafana}}
