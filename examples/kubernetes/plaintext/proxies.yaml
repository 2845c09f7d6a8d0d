apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: gatehouse-proxy
spec:
  template:
    spec:
      containers:
        - name: proxy
          env:
            - name: NAMESPACE  # repeated because patched variables come first
            - {name: GATEHOUSE_PROXY_ADVERTISE_CLIENT_URL, value: "gatehouse-proxy.$(NAMESPACE).svc:23790"}
            - {name: GATEHOUSE_PROXY_CERT, $patch: delete}
            - {name: GATEHOUSE_PROXY_KEY, $patch: delete}
            - {name: GATEHOUSE_PROXY_CACERT, $patch: delete}
            - {name: GATEHOUSE_PROXY_CERT_FILE, $patch: delete}
            - {name: GATEHOUSE_PROXY_KEY_FILE, $patch: delete}
            - {name: GATEHOUSE_PROXY_TRUSTED_CA_FILE, $patch: delete}
          volumeMounts:
            - {mountPath: /etc/gatehouse/proxy, $patch: delete}
      volumes:
        - {name: proxy-tls, $patch: delete}
