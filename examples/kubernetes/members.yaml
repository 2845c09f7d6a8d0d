# The members. Each keeps its name, volume and DNS name, whichever node it runs on. make-certificates prepares
# their Secrets. See docs/kubernetes.md.
apiVersion: v1
kind: Service
metadata:
  name: gatehouse-member
  labels: {app.kubernetes.io/name: gatehouse-member}
spec:
  clusterIP: None  # a DNS name for each member
  publishNotReadyAddresses: true  # members find each other before there is a quorum to be ready with
  selector: {app.kubernetes.io/name: gatehouse-member}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: gatehouse-member
spec:
  maxUnavailable: 1  # two of three are a quorum
  selector:
    matchLabels: {app.kubernetes.io/name: gatehouse-member}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gatehouse-member
  labels: {app.kubernetes.io/name: gatehouse-member}
spec:
  serviceName: gatehouse-member
  replicas: 3
  podManagementPolicy: Parallel  # one alone is never ready: it waits for a quorum
  selector:
    matchLabels: {app.kubernetes.io/name: gatehouse-member}
  template:
    metadata:
      labels: {app.kubernetes.io/name: gatehouse-member}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "2381"
    spec:
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      enableServiceLinks: false  # a Service named etcd would add ETCD_* variables
      securityContext:
        runAsNonRoot: true
        runAsUser: 2379
        runAsGroup: 2379
        fsGroup: 2379
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app.kubernetes.io/name: gatehouse-member}
      containers:
        - name: member
          image: gatehouse:0.7.0-nonroot
          imagePullPolicy: IfNotPresent
          command: [gatehouse-member]
          env:
            - name: ETCD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - {name: ETCD_DATA_DIR, value: /var/lib/etcd/data}
            - {name: ETCD_LISTEN_CLIENT_URLS, value: "https://[::]:2379"}
            - {name: ETCD_LISTEN_PEER_URLS, value: "https://[::]:2380"}
            - {name: ETCD_LISTEN_METRICS_URLS, value: "http://[::]:2381"}  # probes have no client certificate
            - {name: ETCD_ADVERTISE_CLIENT_URLS, value: "https://$(ETCD_NAME).gatehouse-member.$(NAMESPACE).svc:2379"}
            - {name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: "https://$(ETCD_NAME).gatehouse-member:2380"}
            # The first three pods create the cluster. Further pods, and pods that lost their volume, join it.
            # Neither list changes with the number of replicas.
            - {name: ETCD_AUTOPILOT, value: "true"}
            - name: ETCD_JOIN
              value: >-
                https://gatehouse-member-0.gatehouse-member:2380,https://gatehouse-member-1.gatehouse-member:2380,https://gatehouse-member-2.gatehouse-member:2380
            - name: ETCD_INITIAL_CLUSTER
              value: >-
                gatehouse-member-0=https://gatehouse-member-0.gatehouse-member:2380,gatehouse-member-1=https://gatehouse-member-1.gatehouse-member:2380,gatehouse-member-2=https://gatehouse-member-2.gatehouse-member:2380
            - {name: ETCD_INITIAL_CLUSTER_TOKEN, value: gatehouse}
            - {name: ETCD_INITIAL_CLUSTER_STATE, value: new}
            - {name: ETCD_AUTO_COMPACTION_MODE, value: periodic}
            - {name: ETCD_AUTO_COMPACTION_RETENTION, value: 1h}
            - {name: ETCD_CERT_FILE, value: /etc/gatehouse/member/tls.crt}
            - {name: ETCD_KEY_FILE, value: /etc/gatehouse/member/tls.key}
            - {name: ETCD_TRUSTED_CA_FILE, value: /etc/gatehouse/member/ca.crt}
            - {name: ETCD_CLIENT_CERT_AUTH, value: "true"}
            - {name: ETCD_PEER_CERT_FILE, value: /etc/gatehouse/peer/tls.crt}
            - {name: ETCD_PEER_KEY_FILE, value: /etc/gatehouse/peer/tls.key}
            - {name: ETCD_PEER_TRUSTED_CA_FILE, value: /etc/gatehouse/peer/ca.crt}
            - {name: ETCD_PEER_CLIENT_CERT_AUTH, value: "true"}
            # For `kubectl exec POD -- gatehousectl`.
            - {name: ETCDCTL_CERT, value: /etc/gatehouse/member/tls.crt}
            - {name: ETCDCTL_KEY, value: /etc/gatehouse/member/tls.key}
            - {name: ETCDCTL_CACERT, value: /etc/gatehouse/member/ca.crt}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          startupProbe:  # 30 minutes to find the other members and to load the data
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            # DNS may give some peers the pod's old address for 30 s, so the next member must not stop sooner.
            # minReadySeconds would not do: evictions ignore it, and so may rollouts of Parallel pods.
            initialDelaySeconds: 30
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 500m, memory: 512Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/etcd}
            - {name: member-tls, mountPath: /etc/gatehouse/member, readOnly: true}
            - {name: peer-tls, mountPath: /etc/gatehouse/peer, readOnly: true}
      volumes:
        - name: member-tls
          secret: {secretName: gatehouse-member-tls}
        - name: peer-tls
          secret: {secretName: gatehouse-peer-tls}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]  # of a class with local, fast fsync: see docs/production.md
        resources:
          requests: {storage: 8Gi}
