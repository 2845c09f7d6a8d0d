apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gatehouse-member
spec:
  template:
    spec:
      containers:
        - name: member
          env:
            - name: ETCD_NAME  # repeated because patched variables come first, and $(ETCD_NAME) must follow it
            - name: NAMESPACE
            - {name: ETCD_LISTEN_CLIENT_URLS, value: "https://[::]:2379"}
            - {name: ETCD_LISTEN_PEER_URLS, value: "https://[::]:2380"}
            - {name: ETCD_ADVERTISE_CLIENT_URLS, value: "https://$(ETCD_NAME).gatehouse-member.$(NAMESPACE).svc:2379"}
            - {name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: "https://$(ETCD_NAME).gatehouse-member:2380"}
            - name: ETCD_JOIN
              value: >-
                https://gatehouse-member-0.gatehouse-member:2380,https://gatehouse-member-1.gatehouse-member:2380,https://gatehouse-member-2.gatehouse-member:2380
            - name: ETCD_INITIAL_CLUSTER
              value: >-
                gatehouse-member-0=https://gatehouse-member-0.gatehouse-member:2380,gatehouse-member-1=https://gatehouse-member-1.gatehouse-member:2380,gatehouse-member-2=https://gatehouse-member-2.gatehouse-member:2380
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
          volumeMounts:
            - {name: member-tls, mountPath: /etc/gatehouse/member, readOnly: true}
            - {name: peer-tls, mountPath: /etc/gatehouse/peer, readOnly: true}
      volumes:
        - name: member-tls
          secret: {secretName: gatehouse-member-tls}
        - name: peer-tls
          secret: {secretName: gatehouse-peer-tls}
