# See docs/helm.md. Sizes are whole numbers of Mi or Gi.

image:
  repository: gatehouse
  tag: ""  # default: VERSION-nonroot
  pullPolicy: IfNotPresent
  pullSecrets: []  # names of Secrets

clusterDomain: cluster.local

member:
  replicas: 3
  quota: 2Gi  # the maximum database size
  memory: ""  # the limit, of which half is requested; default: four times the quota, and at least 512Mi
  cpu: 500m  # the request
  storage: 8Gi  # at least three times the quota plus 2Gi
  storageClass: ""
  compactionRetention: 1h
  initialClusterState: new  # with "existing", pods that have all lost their volumes never form an empty cluster
  spread:  # DoNotSchedule or ScheduleAnyway
    nodes: DoNotSchedule
    zones: ScheduleAnyway  # DoNotSchedule excludes nodes without a zone label
  env: {}  # further ETCD_* variables
  podAnnotations: {}
  # These also apply to the Jobs.
  serviceAccountName: ""
  priorityClassName: ""
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: []

proxy:
  enabled: false  # one on each node
  memory: 512Mi  # the limit; mirrors may use half of it
  cpu: 100m
  env: {}  # further GATEHOUSE_PROXY_* variables
  podAnnotations: {}
  priorityClassName: ""
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: [{operator: Exists}]

tls:
  enabled: true  # cannot be changed after installation
  source: helm  # helm, cert-manager or secrets
  clients: []  # user names; each gets a certificate in the Secret NAME-client-USER-tls
  extraNames: []  # further DNS names of the members and proxies
  days: 365
  renewal: 0  # with the source helm, change this number to renew the certificates
  issuers: {}  # with cert-manager: {client: ISSUER_REF, peer: ISSUER_REF}; default: two new CAs
  secrets: {}  # with the source secrets: {peer: NAME, member: NAME, root: NAME, proxy: NAME}

auth:
  enabled: true  # creates the users root and proxy; requires TLS
  proxyPasswordSecret: ""  # your own Secret with the key "password"; default: generated
  shellImage: busybox:1.37.0-musl  # provides a static /bin/busybox to the Job that creates the users

networkPolicy:
  enabled: true
  clients: []  # NetworkPolicy peers, in addition to this namespace's pods with the label NAME-client=true
  monitoring: [{namespaceSelector: {}}]  # peers that may read metrics

disruptionBudget:
  enabled: true

backup:
  to: ""  # s3://BUCKET/PREFIX
  secret: ""  # a Secret with the AWS_* variables
  retention: 24h
  verifySchedule: "17 3 * * *"  # empty: never

restore:
  enabled: false  # fills the first volume from a backup, and runs no members
  from: ""  # default: backup.to
  flags: []  # such as --to-time=2026-03-01T12:00:00Z

serviceMonitor:
  enabled: false
  labels: {}
  interval: 15s

alerts:
  enabled: false  # a PrometheusRule
  labels: {}

dashboards:
  enabled: false  # ConfigMaps for Grafana's sidecar
  labels: {grafana_dashboard: "1"}
