# The part of --install that decides who is admitted: revocation lists, the token key and the proxy's account.
# shellcheck disable=SC2154  # install.sh sets the paths

# A bundle from an old copy of the directory can be newer than the installed one. See print_withdrawals in keys.sh.
check_no_withdrawal_is_lost() {
  [ -e "$tls/withdrawals" ] || return 0
  read -r steps <"$work/withdrawals"
  [ "$steps" -ge "$(head -n 1 "$tls/withdrawals")" ] ||
    fail "this bundle would undo a step of --rotate. Use the current directory of --bundles.
A copy from before the rotation lacks the current keys; if only that remains, see \"Regain root\" in docs/credentials.md."
  # Revocations no longer matter once their CA is not trusted.
  if awk -v oldest=$((steps / 3)) 'NR > 1 && $1 >= oldest' "$tls/withdrawals" | grep -qvxFf "$work/withdrawals"; then
    fail "this bundle would undo a revocation. Use the current directory of --bundles.
If only an old copy remains, copy $tls/*ca.crl into its pki, and repeat the --retire and cert revoke commands that it lacks."
  fi
}

install_access_files() {
  write "$tls/withdrawals" <"$work/withdrawals" >/dev/null
  for name in peer-ca.crl ca.crl; do
    if [ -e "$work/$name" ]; then for_group gatehouse replace "$tls/$name"; fi
  done
  if [ -e "$work/ca.crl" ]; then
    cp "$work/ca.crl" "$work/proxy.crl"
    for_group gatehouse-proxy replace "$tls/proxy.crl"
  fi
  [ -e "$work/token.key" ] || return 0
  for pair in member:gatehouse proxy:gatehouse-proxy; do
    cp "$work/token.key" "$work/${pair%:*}.token.key"
    for_group "${pair#*:}" replace "$tls/${pair%:*}.token.key"
  done
}

# put_lines FILE PREFIX VALUE...: replaces the lines that begin with each PREFIX, in one rename.
put_lines() {
  target=$(readlink -f "$1")
  shift
  if [ -e "$target" ]; then cat "$target"; fi >"$work/lines"
  while [ $# -gt 0 ]; do
    { awk -v prefix="$1" 'index($0, prefix) != 1' "$work/lines" && printf '%s%s\n' "$1" "$2"; } >"$work/more-lines"
    cp "$work/more-lines" "$work/lines"
    shift 2
  done
  if [ "$target" = "$(readlink -f "$proxy_file")" ]; then for_group gatehouse-proxy write "$target"; else write "$target"; fi <"$work/lines" >/dev/null
}

# Never overrides the operator's value.
add_setting() { # FILE NAME VALUE
  case $(setting "$2" "$1") in
    "$3" | "$3",*) ;;
    '')
      put_lines "$1" "$2=" "$3"
      [ ! -e "$id_file" ] || warn "added $2 to $1. It has no effect until you run: systemctl restart ${1##*/}"
      ;;
    *) warn "$1 has your own $2, which was kept, so the bundle's has no effect: $3" ;;
  esac
}

add_access_settings() {
  if [ -e "$work/peer-ca.crl" ]; then add_setting "$current" ETCD_PEER_CRL_FILE "$tls/peer-ca.crl"; fi
  if [ -e "$work/ca.crl" ]; then
    add_setting "$current" ETCD_CLIENT_CRL_FILE "$tls/ca.crl"
    add_setting "$proxy" GATEHOUSE_PROXY_CLIENT_CRL_FILE "$tls/proxy.crl"
  fi
  [ -e "$work/token.key" ] || return 0
  add_setting "$current" ETCD_AUTH_TOKEN "jwt,sign-method=ES256,priv-key=$tls/member.token.key"
  setting ETCD_AUTH_TOKEN "$current" | grep -qF "$tls/member.token.key" || return 0
  add_setting "$proxy" GATEHOUSE_PROXY_USER_TOKEN_METHOD ES256
  add_setting "$proxy" GATEHOUSE_PROXY_USER_TOKEN_KEY "$tls/proxy.token.key"
}

bundled() { setting "GATEHOUSE_PROXY_$1" "$work/gatehouse-proxy"; }

# Whether the proxy takes this setting from $proxy_file. Unlike its environment, that can change without a restart.
is_in_proxy_file() { [ -e "$proxy_file" ] && [ -z "$(setting "GATEHOUSE_PROXY_$1" "$proxy")" ]; }

install_proxy_settings() {
  put_lines "$proxy_file" 'endpoints: ' "$(bundled ENDPOINTS)" 'user: ' "$(bundled USER)" 'password: ' "'$(bundled PASSWORD)'"
  { grep -Ev '^GATEHOUSE_PROXY_(ENDPOINTS|USER|PASSWORD)=' "$work/gatehouse-proxy" && echo "GATEHOUSE_PROXY_CONFIG_FILE=$proxy_file"; } | write "$proxy"
}

# A rotation changes the user's name with its password. The marker makes an interrupted run apply the change.
update_proxy_account() {
  has_settings "$proxy" || return 0
  marker=$tls/proxy.account.pending
  user=$(setting GATEHOUSE_PROXY_USER "$proxy")
  if is_in_proxy_file USER; then user=$(sed -En "s/^user: *[\"']?([^\"'[:space:]]*).*/\\1/p" "$proxy_file"); fi
  if [ "$user" != "$(bundled USER)" ]; then
    if ! echo "$user" | grep -Eqx 'proxy(-[0-9a-f]{8})?'; then
      warn "the proxy has your own user, which was kept. gatehouse-setup does not replace its password"
      return
    fi
    touch "$marker"
    if is_in_proxy_file USER; then
      put_lines "$proxy_file" 'user: ' "$(bundled USER)" 'password: ' "'$(bundled PASSWORD)'"
    else
      put_lines "$proxy" GATEHOUSE_PROXY_USER= "$(bundled USER)" GATEHOUSE_PROXY_PASSWORD= "$(bundled PASSWORD)"
    fi
  fi
  apply_pending_account
}

apply_pending_account() {
  [ -e "$marker" ] || return 0
  apply_proxy_account || fail "the proxy did not take its new user; read its log, and install this bundle again"
  [ -z "$start" ] || rm "$marker"
}

apply_proxy_account() {
  if [ -z "$start" ]; then
    if is_in_proxy_file USER; then how='gatehouse-proxy upgrade'; else how='systemctl try-restart gatehouse-proxy'; fi
    warn "the proxy has a new user. Before the next step, run: $how"
  elif ! is_in_proxy_file USER; then
    echo "Restarting the proxy with its new user."
    "$systemctl" try-restart gatehouse-proxy
  elif "$systemctl" --quiet is-active gatehouse-proxy; then
    gatehouse-proxy upgrade "$("$systemctl" show --value --property=MainPID gatehouse-proxy)"
  fi
}
