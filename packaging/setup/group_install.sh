# --install with a group's bundle. It contacts no member and writes nothing that depends on this host, so the result can be cloned.
# shellcheck disable=SC2154  # install.sh sets the paths

group_proxy_settings() {
  cat <<END
# Written by gatehouse-setup, which updates the lines endpoints, user and password. The rest is yours.
listen-addr: 127.0.0.1:23790
metrics-addr: http://0.0.0.0:23791
dns-addr: 127.0.0.1:1053
dns-zones: [cluster.local]
dns-public: true
mirror-dir: $state-proxy/mirrors
cacert: $tls/ca.crt
cert: $tls/proxy.crt
key: $tls/proxy.key
endpoints-auto-sync-interval: 1m
services-group: '${address#group-}'
mirror-borrow-for-watches: true
# For a large fleet: fewer probes and connections, and as long a wait for a TLS handshake as a busy member allows.
connect-timeout: 10s
health-check-interval: 10s
threads: 1
END
}

# The marker makes a later run apply a new account, if this one is interrupted or has --no-start.
install_group_files() {
  marker=$tls/proxy.account.pending
  write "$tls/withdrawals" <"$work/withdrawals" >/dev/null
  replace "$tls/ca.crt" 644
  for_group gatehouse-proxy replace "$tls/proxy.key"
  replace "$tls/proxy.crt" 644
  (umask 022 && mkdir -p "$etc/gatehouse/services.d")
  has_settings "$proxy_file" || group_proxy_settings | for_group gatehouse-proxy write "$proxy_file"
  [ ! -e "$id_file" ] || grep -qxF "user: $(bundled USER)" "$proxy_file" || touch "$marker"
  put_lines "$proxy_file" 'endpoints: ' "$(bundled ENDPOINTS)" 'user: ' "$(bundled USER)" 'password: ' "'$(bundled PASSWORD)'"
  has_settings "$proxy" || write "$proxy" <<END
# Written by gatehouse-setup. The other settings are in the configuration file.
GATEHOUSE_PROXY_CONFIG_FILE=$proxy_file
END
}

start_group_proxy() {
  [ -z "$systemctl" ] || "$systemctl" --quiet enable gatehouse-proxy
  if [ -z "$start" ]; then
    echo "Nothing was started. The proxy starts at the next boot, or with: systemctl restart gatehouse-proxy"
  else
    "$systemctl" restart gatehouse-proxy || fail "the proxy did not start; read its log, and install this bundle again"
    echo "Started gatehouse-proxy. Check it with: gatehousectl service hosts"
  fi
}

install_group() {
  extract gatehouse-proxy group withdrawals ca.crt proxy.crt proxy.key
  command -v gatehouse-proxy >/dev/null || fail "gatehouse-proxy is not in PATH; install its package"
  if on_real_host; then
    getent group gatehouse-proxy >/dev/null || fail "the group gatehouse-proxy does not exist; install the package gatehouse-proxy"
    command -v systemctl >/dev/null || fail "systemctl is not in PATH; install systemd first"
    if [ ! -d /run/systemd/system ] || systemd-detect-virt --quiet --chroot; then start=; fi
  fi
  check_successor "$proxy_file"
  if [ ! -e "$id_file" ] || ! has_settings "$proxy"; then
    write "$id_file.pending" <"$work/bundle-id" >/dev/null
    rm -f "$id_file"
  fi
  install_group_files
  if [ -e "$id_file" ]; then apply_pending_account; else start_group_proxy; fi
  write "$id_file" <"$work/bundle-id" >/dev/null
  rm -f "$id_file.pending"
}
