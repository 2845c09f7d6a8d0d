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
            - {name: ETCD_LISTEN_CLIENT_URLS, value: "http://[::]:2379"}
            - {name: ETCD_LISTEN_PEER_URLS, value: "http://[::]:2380"}
            - {name: ETCD_ADVERTISE_CLIENT_URLS, value: "http://$(ETCD_NAME).gatehouse-member.$(NAMESPACE).svc:2379"}
            - {name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: "http://$(ETCD_NAME).gatehouse-member:2380"}
            - name: ETCD_JOIN
              value: >-
                http://gatehouse-member-0.gatehouse-member:2380,http://gatehouse-member-1.gatehouse-member:2380,http://gatehouse-member-2.gatehouse-member:2380
            - name: ETCD_INITIAL_CLUSTER
              value: >-
                gatehouse-member-0=http://gatehouse-member-0.gatehouse-member:2380,gatehouse-member-1=http://gatehouse-member-1.gatehouse-member:2380,gatehouse-member-2=http://gatehouse-member-2.gatehouse-member:2380
            - {name: ETCD_CERT_FILE, $patch: delete}
            - {name: ETCD_KEY_FILE, $patch: delete}
            - {name: ETCD_TRUSTED_CA_FILE, $patch: delete}
            - {name: ETCD_CLIENT_CERT_AUTH, $patch: delete}
            - {name: ETCD_PEER_CERT_FILE, $patch: delete}
            - {name: ETCD_PEER_KEY_FILE, $patch: delete}
            - {name: ETCD_PEER_TRUSTED_CA_FILE, $patch: delete}
            - {name: ETCD_PEER_CLIENT_CERT_AUTH, $patch: delete}
            - {name: ETCDCTL_CERT, $patch: delete}
            - {name: ETCDCTL_KEY, $patch: delete}
            - {name: ETCDCTL_CACERT, $patch: delete}
          volumeMounts:
            - {mountPath: /etc/gatehouse/member, $patch: delete}
            - {mountPath: /etc/gatehouse/peer, $patch: delete}
      volumes:
        - {name: member-tls, $patch: delete}
        - {name: peer-tls, $patch: delete}
