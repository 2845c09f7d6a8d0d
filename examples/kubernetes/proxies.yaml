# One proxy on every node. Pods reach the proxy of their own node at https://gatehouse-proxy:23790.
apiVersion: v1
kind: Service
metadata:
  name: gatehouse-proxy
  labels: {app.kubernetes.io/name: gatehouse-proxy}
spec:
  internalTrafficPolicy: Local
  selector: {app.kubernetes.io/name: gatehouse-proxy}
  ports:
    - {name: client, port: 23790}
---
# GKE admits pods of this priority only to namespaces that have a quota for it.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: gatehouse-proxy
spec:
  hard: {pods: 100k}
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: [system-node-critical]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: gatehouse-proxy
  labels: {app.kubernetes.io/name: gatehouse-proxy}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: gatehouse-proxy}
  updateStrategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 10%}  # a node keeps its proxy until the new one is ready
  template:
    metadata:
      labels: {app.kubernetes.io/name: gatehouse-proxy}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "23791"
        prometheus.io/path: /proxy/metrics
    spec:
      terminationGracePeriodSeconds: 30  # more than the 10 s in which running requests may end
      automountServiceAccountToken: false
      enableServiceLinks: false  # the Service would add GATEHOUSE_PROXY_* variables
      priorityClassName: system-node-critical
      nodeSelector: {kubernetes.io/os: linux}
      tolerations:
        - operator: Exists
      securityContext:
        runAsNonRoot: true
        runAsUser: 2379
        runAsGroup: 2379
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: proxy
          image: gatehouse:0.7.0-nonroot
          imagePullPolicy: IfNotPresent
          command: [gatehouse-proxy]
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: GATEHOUSE_PROXY_ENDPOINTS
              value: >-
                gatehouse-member-0.gatehouse-member.$(NAMESPACE).svc:2379,gatehouse-member-1.gatehouse-member.$(NAMESPACE).svc:2379,gatehouse-member-2.gatehouse-member.$(NAMESPACE).svc:2379
            - {name: GATEHOUSE_PROXY_LISTEN_ADDR, value: "[::]:23790"}
            - {name: GATEHOUSE_PROXY_METRICS_ADDR, value: "http://[::]:23791"}  # probes have no client certificate
            - {name: GATEHOUSE_PROXY_ENDPOINTS_AUTO_SYNC_INTERVAL, value: 15s}  # finds added members
            - {name: GATEHOUSE_PROXY_MIRROR_MAX_BYTES, value: 128MiB}  # at most a quarter of the memory limit
            - {name: GATEHOUSE_PROXY_DATA_DIR, value: /var/lib/gatehouse-proxy}
            - {name: GATEHOUSE_PROXY_ADVERTISE_CLIENT_URL, value: "https://gatehouse-proxy.$(NAMESPACE).svc:23790"}
            # Toward the members.
            - {name: GATEHOUSE_PROXY_CERT, value: /etc/gatehouse/proxy/tls.crt}
            - {name: GATEHOUSE_PROXY_KEY, value: /etc/gatehouse/proxy/tls.key}
            - {name: GATEHOUSE_PROXY_CACERT, value: /etc/gatehouse/proxy/ca.crt}
            # Toward the clients, which need a certificate here as they do at a member.
            - {name: GATEHOUSE_PROXY_CERT_FILE, value: /etc/gatehouse/proxy/tls.crt}
            - {name: GATEHOUSE_PROXY_KEY_FILE, value: /etc/gatehouse/proxy/tls.key}
            - {name: GATEHOUSE_PROXY_TRUSTED_CA_FILE, value: /etc/gatehouse/proxy/ca.crt}
          ports:
            - {name: client, containerPort: 23790}
            - {name: metrics, containerPort: 23791}
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          startupProbe:  # a new pod gets clients, and replaces the old one, only once it has reached the members
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1800
          readinessProbe:  # it keeps them in an outage: there is no other proxy to use, and mirrors can serve reads
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /var/lib/gatehouse-proxy}
            - {name: proxy-tls, mountPath: /etc/gatehouse/proxy, readOnly: true}
      volumes:
        - {name: state, emptyDir: {}}
        - name: proxy-tls
          secret: {secretName: gatehouse-proxy-tls}
