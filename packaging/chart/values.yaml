# See docs/kubernetes.md. Sizes are whole numbers of Mi or Gi.

# Neither can be changed after installation. Two aliases in one parent chart need different values.
nameOverride: ""  # objects are named RELEASE-NAME; default: gatehouse
fullnameOverride: ""  # replaces RELEASE-NAME

image:
  repository: gatehouse
  tag: ""  # default: VERSION-nonroot
  pullPolicy: IfNotPresent
  pullSecrets: []  # names of Secrets

clusterDomain: cluster.local

# Applies to all pods, including the Jobs'. In spec and container, a list is appended to the chart's, and any other field replaces it.
podOverlay:
  labels: {}
  annotations: {}
  spec: {}  # such as securityContext, affinity or volumes
  container: {}  # such as securityContext, env or volumeMounts

member:
  replicas: 3  # 1, or 3 to 9
  quota: 2Gi  # the maximum database size
  memory: ""  # the limit, of which half is requested; default: four times the quota, and at least 512Mi
  cpu: 500m  # the request
  storage: 8Gi  # at least three times the quota plus 2Gi
  storageClass: ""
  compactionRetention: 1h
  initialClusterState: new  # only where no hooks run, as with `helm template`: set "existing" after the first rollout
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
  memory: 512Mi  # the limit; mirrors may use a quarter of it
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
  passwordClients: []  # the same, but the certificate names no user, as REST requires
  extraNames: []  # further DNS names of the members and proxies
  days: 365
  renewal: 0  # with the source helm, change this number to renew the certificates
  issuers: {}  # with cert-manager: {client: ISSUER_REF, peer: ISSUER_REF}; default: two new CAs
  secrets: {}  # with the source secrets: {peer: NAME, member: NAME, root: NAME, proxy: NAME}

auth:
  enabled: true  # creates the users root and proxy; requires TLS
  proxyPasswordSecret: ""  # your own Secret with the key "password"; default: generated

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
  enabled: false  # fills the first volume from a backup or a snapshot, and runs no members
  from: ""  # default: backup.to
  snapshot: ""  # instead of a backup: "-" to upload a file with kubectl attach, or its path in a volume of podOverlay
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
