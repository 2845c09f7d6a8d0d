# Alerts on the TLS files of members and proxies.
groups:
  - name: gatehouse-tls
    rules:
      - alert: GatehouseCertificateExpiring
        expr: min without (use) (gatehouse_tls_expiry_timestamp_seconds{kind!="crl"}) - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A certificate expires within 14 days.
          description: "{{ $labels.file }} on {{ $labels.instance }} has {{ $value | humanizeDuration }} left."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#certificates'
          action: Renew the certificate, or remove it if it is a retired CA. No restart is needed.
      - alert: GatehouseCertificateExpiring
        expr: min without (use) (gatehouse_tls_expiry_timestamp_seconds{kind!="crl"}) - time() < 86400
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A certificate expires within a day, or has expired.
          description: "{{ $labels.file }} on {{ $labels.instance }} has {{ $value | humanizeDuration }} left."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#certificates'
          action: Renew the certificate now. New connections fail once it has expired.
      - alert: GatehouseRevocationListStale
        expr: time() - min without (use) (gatehouse_tls_expiry_timestamp_seconds{kind="crl"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A CRL is past its next update.
          description: "{{ $labels.file }} on {{ $labels.instance }} is overdue by {{ $value | humanizeDuration }}."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#certificates'
          action: Install the CA's current CRL. The old one is still enforced, but lacks newer revocations.
      - alert: GatehouseTLSReloadFailed
        expr: min without (use) (gatehouse_tls_last_reload_successful) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A changed certificate, key, CA or CRL file cannot be loaded.
          description: "{{ $labels.instance }} still uses the previous content of {{ $labels.file }}, and would fail to restart."
          runbook_url: '{{ or $externalLabels.gatehouse_docs "file:///usr/share/doc/gatehouse-tools/docs" }}/alerts.md#certificates'
          action: Repair the file. The log gives the reason.
