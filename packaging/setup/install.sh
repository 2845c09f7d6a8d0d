# gatehouse-setup --install. /etc/gatehouse/bundle-id names the installed bundle's host and cluster. It is called bundle-id.pending
# until the installation is complete, so that an interrupted one is resumed instead of being taken for a renewal.
# Settings are written once and then belong to the operator. A running member is never restarted.
# With GATEHOUSE_SETUP_ETC, only files below that directory are written, and groups and services are left alone.
# GATEHOUSE_SETUP_SYSTEMCTL then names a program that stands in for systemctl.
# shellcheck disable=SC2154  # gatehouse-setup sets the options

read_bundle() { # BUNDLE
  [ "$1" != - ] || [ ! -t 0 ] || fail "--install - reads the bundle from standard input, which is a terminal"
  cat -- "$1" >"$work/bundle.tar"
  damaged="the bundle is damaged or incomplete; copy it from the directory of --bundles again"
  tar -tf "$work/bundle.tar" >"$work/names" 2>/dev/null || fail "$damaged"
}

# Only known names are extracted, and only their content.
extract() { # NAME...
  for name in SHA256SUMS bundle-id "$@"; do
    tar -xOf "$work/bundle.tar" "$name" >"$work/$name" 2>/dev/null || fail "$damaged"
  done
  # Stored bundles of 0.3.0 to 0.7.0 have a second list.
  tar -xOf "$work/bundle.tar" SHA256SUMS.optional >>"$work/SHA256SUMS" 2>/dev/null || true
  (cd "$work" && sha256sum --check --strict --status SHA256SUMS) || fail "$damaged"
  gatehousectl cert inspect --dir "$work" >"$work/report" || fail "the bundle's certificates are not valid; check this host's clock, or renew them:
$(grep ^problem "$work/report")"
  read -r address token serial <"$work/bundle-id"
}

unpack() {
  echo 0 >"$work/withdrawals"
  # shellcheck disable=SC2046  # the names have no spaces
  extract addresses gatehouse-member gatehouse-proxy ca.crt peer-ca.crt \
    member.crt member.key peer.crt peer.key proxy.crt proxy.key prometheus.crt prometheus.key \
    $(grep -xF -e ca.crl -e peer-ca.crl -e token.key -e withdrawals -e host-discovery "$work/names")
  read -r addresses <"$work/addresses"
}

check_host() {
  is_own "$address" || fail "this bundle is for $address, which is not an address of this host ($(hostname -I 2>/dev/null))"
  for name in gatehouse-member gatehouse-proxy; do
    command -v "$name" >/dev/null || fail "$name is not in PATH; install its package"
  done
  on_real_host || return 0
  for group in gatehouse gatehouse-proxy; do
    getent group "$group" >/dev/null || fail "the group $group does not exist; install the packages gatehouse-member and gatehouse-proxy"
  done
  [ -z "$start" ] || [ -d /run/systemd/system ] || fail "systemd is not running; pass --no-start to write only the files"
}

is_same_member() { # ID-FILE
  [ "$(cut -d ' ' -f 1,2 "$1" 2>/dev/null)" = "$address $token" ]
}

check_not_older() {
  older="this bundle is older than the installed one. Use the current directory of --bundles.
If only an old copy remains, run gatehousectl cert renew and --init on it, then --bundles to correct its hosts."
  for file in "$id_file" "$id_file.pending"; do
    if is_same_member "$file" && read -r _ _ installed <"$file" && [ "${serial:-0}" -lt "${installed:-0}" ]; then fail "$older"; fi
  done
  [ "$(setting ETCD_INITIAL_CLUSTER_STATE "$current") $(setting ETCD_INITIAL_CLUSTER_STATE)" != "existing new" ] || fail "$older"
}

check_unclaimed() { # [SETTINGS-FILE...]
  advice="Check that this is the right bundle. If so, stop the services and move it aside"
  [ ! -e "$tls/member.key" ] || fail "$tls has the keys of another cluster or member. $advice"
  ! grep -qs '^group-' "$id_file" "$id_file.pending" ||
    fail "this host belongs to another group or cluster. Check that this is the right bundle. If so, purge gatehouse-proxy first"
  for file in "$current" "$proxy" "$@"; do
    ! has_settings "$file" || fail "$file has settings already. $advice"
  done
}

# The bundle must be the host's first, or follow the installed one.
# shellcheck disable=SC2120  # group_install.sh passes a file
check_successor() { # [SETTINGS-FILE...]
  if is_same_member "$id_file" || is_same_member "$id_file.pending"; then
    check_not_older
    check_no_withdrawal_is_lost
  else
    check_unclaimed "$@"
  fi
}

check_no_data() {
  data=$(setting ETCD_DATA_DIR)
  for found in "${data:-$state/default}/member" "$state"/*/member; do
    [ ! -e "$found" ] || fail "${found%/*} already has a member's data. Stop that member and move it elsewhere.
If it is this member's, pass --no-start, and set ETCD_DATA_DIR to it in $current before you start the services."
  done
}

check_settings() {
  # The bundle's certificates are not in place yet.
  sed -E "s#=$tls/((member|peer|ca|peer-ca)\.(crt|key))\$#=$work/\1#" "$work/gatehouse-member" >"$work/staged"
  member_accepts "$work/staged" || fail "nothing was installed, because the member refuses the bundle's settings:
$(grep -v "'data-dir' was empty" "$work/errors")
Correct them with --bundles DIR --settings FILE; a line NAME= removes a setting."
}

# A copy of a one-host bundle from before --init has no peer to wait for. Only the backup shows that its cluster exists.
check_cluster_is_new() {
  [ "$addresses $(setting ETCD_INITIAL_CLUSTER_STATE)" = "$address new" ] || return 0
  target=$(setting ETCD_BACKUP_TO)
  [ ! -d "$target" ] || [ -z "$(find "$target/" -name '*.snapshot' -print -quit 2>/dev/null)" ] ||
    fail "this bundle starts a new cluster, but $target already has a backup. Install the current bundle, or use another --backup-to"
}

# The directories that the member writes outside its unit's state directory, one per line.
outside_directories() {
  {
    for name in ETCD_BACKUP_TO ETCD_DATA_DIR ETCD_WAL_DIR; do setting "$name"; done
    for name in ETCD_AUDIT_LOG ETCD_LOG_OUTPUTS; do setting "$name"; done | tr , '\n' | sed 's|/[^/]*$||'
  } | sed -En '\#^(/var/lib/gatehouse|/dev)(/|$)#d; \#^/#p'
}

prepare_directory() { # PATH
  (umask 022 && mkdir -p "$(dirname "$1")")
  # Any other existing directory may have another use, even if it is empty.
  if [ ! -e "$1" ] ||
    { mountpoint -q "$1" && [ "$(stat -Lc %u "$1")" = 0 ] && [ -z "$(find "$1/" -mindepth 1 -maxdepth 1 ! -name lost+found)" ]; }; then
    mkdir -p "$1"
    # A share may refuse this and still be writable.
    if chown gatehouse: "$1"; then echo "made gatehouse the owner of $1"; fi
  fi
  runuser -u gatehouse -- test -w "$1" ||
    fail "the user gatehouse (ID $(id -u gatehouse)) cannot write to $1. Make it the owner, or name a new subdirectory.
For a share, it needs the same ID on all hosts"
  if [ "$1" = "$(setting ETCD_BACKUP_TO)" ] && [ "$(stat -Lc %d "$1")" = "$(stat -Lc %d "$state" 2>/dev/null)" ]; then
    warn "$1 is on the data's file system and would be lost with it; mount a share there"
  fi
}

# replace FILE MODE [GROUP]: with the bundle's file of that name. One that differs is saved first.
replace() {
  if ! cmp -s "$1" "$work/${1##*/}"; then
    changed=1
    if has_settings "$1"; then write "$1.old" <"$1"; fi
  fi
  write "$@" <"$work/${1##*/}"
}

# These settings matter only to a member that has lost its data, so they need no restart.
update_peers() {
  pattern='^ETCD_(INITIAL_CLUSTER|INITIAL_CLUSTER_STATE|JOIN)='
  peers=$(grep -E "$pattern" "$work/gatehouse-member")
  [ "$peers" != "$(grep -E "$pattern" "$current")" ] || return 0
  { grep -Ev "$pattern" "$current" && echo "$peers"; } >"$work/updated"
  write "$current" <"$work/updated" >/dev/null
  echo "Updated the list of peers in $current."
}

host_list() { # ADDRESSES PREFIX PORT
  for host in $1; do echo "$2$host:$3"; done | paste -sd ,
}

ending_pattern() { printf '%s$' "$1" | sed 's/[].[]/\\&/g'; }

# Replaces a line's ending only if it is still what gatehouse-setup wrote.
update_list() { # FILE OLD NEW
  sed -i --follow-symlinks "s|$(ending_pattern "$2")|$3|" "$1" || fail "cannot update $1"
  sync "$1"
  if grep -q "$(ending_pattern "$3")" "$1"; then return; fi
  warn "$1 has your own list of hosts, which was kept. The bundle's is $3"
  return 1
}

update_hosts() {
  before=$(setting ETCD_INITIAL_CLUSTER "$current" | sed -E 's|[^,]*//([^:,]*)[^,]*|\1|g; s/,/ /g')
  if [ "$before" != "$addresses" ]; then
    name=GATEHOUSE_PROXY_ENDPOINTS file=$etc/gatehouse/prometheus.yml
    old=$(host_list "$before" https:// 2379) new=$(host_list "$addresses" https:// 2379)
    if is_in_proxy_file ENDPOINTS; then
      update_list "$proxy_file" "endpoints: $old" "endpoints: $new" && echo "Updated the endpoints in $proxy_file, which the proxy reloads."
    else
      update_list "$proxy" "$name=$old" "$name=$new" &&
        echo "Updated the endpoints in $proxy. To apply them: systemctl try-restart gatehouse-proxy"
    fi
    for port in 2379 23791; do
      [ -e "$file" ] && update_list "$file" "$(targets "$(host_list "$before" '' $port)")" "$(targets "$(host_list "$addresses" '' $port)")" &&
        echo "Updated the targets on port $port in $file. Reload Prometheus if it runs here."
    done
    if [ -n "$timer" ] && [ "$address" != "${before%% *}" ]; then start_units "$timer"; fi
  fi
  update_peers # last: it records the list
}

# Prints only names, because values may be secret.
report_kept_settings() {
  names=$(grep -vxFf "$current" "$work/gatehouse-member" | sed -n 's/^\([A-Z0-9_]*\)=.*/\1/p' | paste -sd ' ')
  [ -n "$names" ] || return 0
  warn "not applied from the bundle: $names. To change an installed host, edit $current and restart the member"
  warn "a new or replaced host gets the bundle's values. If they are outdated, run gatehouse-setup --bundles DIR --settings FILE"
}

# for_group GROUP write|replace FILE: only that group may read the file.
for_group() {
  if on_real_host && getent group "$1" >/dev/null; then "$2" "$3" 640 "$1"; else "$2" "$3" 600; fi
}

# ca.crt is the last of the trusted files, and the member's is the last pair: --rotate takes them as evidence of the rest.
install_certificates() {
  {
    install_access_files
    replace "$tls/peer-ca.crt" 644
    replace "$tls/ca.crt" 644
  } >"$work/written"
  update_proxy_account
  for pair in prometheus:prometheus proxy:gatehouse-proxy peer:gatehouse member:gatehouse; do
    for_group "${pair#*:}" replace "$tls/${pair%:*}.key"
    replace "$tls/${pair%:*}.crt" 644
  done >>"$work/written"
}

unit_settings() {
  paths=$(outside_directories | sed 's/%/%%/g; s/.* .*/"&"/' | paste -sd ' ')
  [ -z "$paths" ] || printf '[Unit]\nRequiresMountsFor=%s\n\n[Service]\nReadWritePaths=%s\n' "$paths" "$paths"
  # ExecStartPost runs when the member is ready, and "+" runs it as root.
  forced='^ *ETCD_FORCE_NEW_CLUSTER='
  cat <<END
[Service]
# Once the cluster has grown, the member would refuse to restart with this setting.
ExecStartPost=-+/bin/sh -c '! grep -q "$forced" $current || sed -i --follow-symlinks "/$forced/s/^/#/" $current'
END
  # --init cannot reach the hosts' settings.
  [ "$(setting ETCD_INITIAL_CLUSTER_STATE)" != new ] || cat <<END
# Once the member has been in a cluster, it never starts a new one, even if all hosts lose their data.
EnvironmentFile=-$started
ExecStartPost=-+/bin/sh -c 'test -s $started || echo ETCD_INITIAL_CLUSTER_STATE=existing >$started'
END
}

install_member_settings() {
  started=${drop_in%/*}/started.env
  rm -f "$started"
  unit_settings | write "$drop_in" 644
  write "$current" <"$work/gatehouse-member"
}

# Prints the line with which Prometheus asks this host's proxy for the application hosts, if the cluster has the user for that.
discovery_line() {
  grep -qx host-discovery "$work/names" || return 0
  echo "    http_sd_configs: [{url: '$(bundled ADVERTISE_CLIENT_URL)/cluster/hosts', refresh_interval: 15s," \
    "basic_auth: {username: host-discovery, password_file: $tls/prometheus.password}," \
    "tls_config: {ca_file: $tls/ca.crt, cert_file: $tls/prometheus.crt, key_file: $tls/prometheus.key}}]"
}

# A configuration from an earlier release gets the line once, with the password.
install_discovery() {
  line=$(discovery_line) file=$etc/gatehouse/prometheus.yml
  [ -n "$line" ] || return 0
  if [ ! -e "$tls/prometheus.password" ] && [ -e "$file" ] && ! grep -q /cluster/hosts "$file"; then
    if grep -qx '  - job_name: gatehouse-proxy' "$file" && ! grep -q http_sd_configs "$file"; then
      sed -i --follow-symlinks "s|^  - job_name: gatehouse-proxy\$|&\\n$line|" "$file"
      echo "Added the application hosts to $file. Reload Prometheus if it runs here."
    else
      warn "$file has your own jobs, which were kept. To scrape the application hosts, add this to the proxies' job:
$line"
    fi
  fi
  bundled PASSWORD | derive host-discovery | for_group prometheus write "$tls/prometheus.password" >/dev/null
}

install_settings() {
  if ! has_settings "$current" || [ ! -e "$etc/gatehouse/prometheus.yml" ]; then
    write_prometheus "$(host_list "$addresses" '' 2379)" "$(host_list "$addresses" '' 23791)" "
    scheme: https
    tls_config: {ca_file: $tls/ca.crt, cert_file: $tls/prometheus.crt, key_file: $tls/prometheus.key}" "$(discovery_line)"
  fi
  install_discovery
  has_settings "$current" || install_member_settings
  has_settings "$proxy" || install_proxy_settings
  add_access_settings
  if on_real_host && [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
}

start_units() { # UNIT...
  for unit in "$@"; do
    shift
    if [ -n "$systemctl" ] && "$systemctl" --quiet is-active "$unit" 2>/dev/null; then
      [ -z "$start" ] || "$systemctl" --quiet enable "$unit"
      warn "$unit is already running. To apply new settings: systemctl restart $unit"
    else
      set -- "$@" "$unit"
    fi
  done
  [ $# -gt 0 ] || return 0
  if [ -z "$start" ]; then
    echo "Nothing was started. To start: systemctl enable --now --no-block $*"
    return
  fi
  "$systemctl" --quiet enable "$@"
  # A member is not ready until the other hosts are installed too.
  "$systemctl" --no-block start "$@"
  case $1:$(setting ETCD_INITIAL_CLUSTER_STATE) in
    gatehouse-member:new) echo "Starting $*. A new cluster is ready once all of its hosts are installed." ;;
    gatehouse-member:*) echo "Starting $*. A member without data waits for the existing cluster; if all hosts are lost, restore the backup." ;;
    *) echo "Starting $*." ;;
  esac
}

refresh() {
  changed=
  install_certificates
  if [ -n "$changed" ]; then
    grep -hv '^ ' "$work/written" "$work/report"
    echo "Running services load the certificates within five seconds."
  else
    echo "The certificates are unchanged. To renew them, run gatehousectl cert renew and --bundles first."
  fi
  add_access_settings
  install_discovery
  update_hosts
  report_kept_settings
  write "$id_file" <"$work/bundle-id" >/dev/null
}

# Also completes an interrupted installation, or one that lost a settings file when its package was purged.
install_missing() {
  if ! has_settings "$current"; then
    if [ -n "$start" ]; then check_no_data && check_cluster_is_new; fi
    if on_real_host; then outside_directories | while read -r path; do prepare_directory "$path" </dev/null; done; fi
    check_settings
  fi
  write "$id_file.pending" <"$work/bundle-id" >/dev/null
  rm -f "$id_file"
  install_certificates
  cat "$work/written"
  install_settings
  update_hosts
  report_kept_settings
  start_units gatehouse-member gatehouse-proxy ${timer:+"$timer"}
  mv "$id_file.pending" "$id_file"
  sync "$etc/gatehouse"
}

run_install() { # BUNDLE
  allow_flags --install --no-start
  ! on_real_host || [ "$(id -u)" = 0 ] || fail "--install must run as root"
  tls=$etc/gatehouse/tls id_file=$etc/gatehouse/bundle-id proxy=$etc/default/gatehouse-proxy proxy_file=$etc/gatehouse/proxy.yaml
  current=$etc/default/gatehouse-member drop_in=$etc/systemd/system/gatehouse-member.service.d/gatehouse-setup.conf
  state=/var/lib/gatehouse systemctl=systemctl timer=''
  on_real_host || state=$etc$state systemctl=${GATEHOUSE_SETUP_SYSTEMCTL-}
  [ -n "$systemctl" ] || start=
  read_bundle "$1"
  if grep -qx group "$work/names"; then
    install_group
    return
  fi
  unpack
  sed -i "s|=/etc/gatehouse/tls/|=$tls/|" "$work/gatehouse-member" "$work/gatehouse-proxy"
  if [ "$address" = "${addresses%% *}" ]; then timer=gatehouse-backup-verify.timer; fi
  check_host
  check_successor
  if [ ! -e "$id_file.pending" ] && has_settings "$current" && has_settings "$proxy"; then refresh; else install_missing; fi
}
