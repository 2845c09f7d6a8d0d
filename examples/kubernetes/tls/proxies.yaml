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
            # Toward the members.
            - {name: GATEHOUSE_PROXY_CERT, value: /etc/gatehouse/proxy/tls.crt}
            - {name: GATEHOUSE_PROXY_KEY, value: /etc/gatehouse/proxy/tls.key}
            - {name: GATEHOUSE_PROXY_CACERT, value: /etc/gatehouse/proxy/ca.crt}
            # Toward the clients, which need a certificate here as they do at a member.
            - {name: GATEHOUSE_PROXY_CERT_FILE, value: /etc/gatehouse/proxy/tls.crt}
            - {name: GATEHOUSE_PROXY_KEY_FILE, value: /etc/gatehouse/proxy/tls.key}
            - {name: GATEHOUSE_PROXY_TRUSTED_CA_FILE, value: /etc/gatehouse/proxy/ca.crt}
            # The certificate names the Service, not the nodes.
            - name: NAMESPACE  # repeated because patched variables come first
            - {name: GATEHOUSE_PROXY_ADVERTISE_CLIENT_URL, value: "https://gatehouse-proxy.$(NAMESPACE).svc:23790"}
          volumeMounts:
            - {name: proxy-tls, mountPath: /etc/gatehouse/proxy, readOnly: true}
      volumes:
        - name: proxy-tls
          secret: {secretName: gatehouse-proxy-tls}
