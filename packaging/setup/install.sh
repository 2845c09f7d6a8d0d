# gatehouse-setup --install. /etc/gatehouse/bundle-id names the installed bundle's host and cluster. It is called bundle-id.pending
# until the installation is complete, so that an interrupted one is resumed instead of being taken for a renewal.
# With GATEHOUSE_SETUP_ETC, only files below that directory are written, and groups and services are left alone.
# GATEHOUSE_SETUP_SYSTEMCTL then names a program that stands in for systemctl.
# shellcheck disable=SC2154  # gatehouse-setup sets the options

. "$steps/restart.sh"

# Only known names are extracted, and only their content.
unpack() { # BUNDLE
  [ "$1" != - ] || [ ! -t 0 ] || fail "--install - reads the bundle from standard input, which is a terminal"
  cat -- "$1" >"$work/bundle.tar"
  damaged="the bundle is damaged or incomplete; copy ADDRESS.tar from the directory of --bundles again"
  for name in SHA256SUMS bundle-id addresses gatehouse-member gatehouse-proxy ca.crt peer-ca.crt \
    member.crt member.key peer.crt peer.key proxy.crt proxy.key prometheus.crt prometheus.key; do
    tar -xOf "$work/bundle.tar" "$name" >"$work/$name" 2>/dev/null || fail "$damaged"
  done
  (cd "$work" && sha256sum --check --strict --status SHA256SUMS) || fail "$damaged"
  gatehousectl cert inspect --dir "$work" >"$work/report" || fail "the bundle's certificates are not valid; check this host's clock, or renew them:
$(grep ^problem "$work/report")"
  read -r address token serial <"$work/bundle-id"
  read -r addresses <"$work/addresses"
}

check_host() {
  is_own "$address" || fail "this bundle is for $address, which is not an address of this host ($(hostname -I 2>/dev/null))"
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
  for file in "$id_file" "$id_file.pending"; do
    if is_same_member "$file" && read -r _ _ installed <"$file" && [ "${serial:-0}" -lt "${installed:-0}" ]; then
      fail "this bundle is older than the installed one. Run --bundles again, and install the bundle that it writes"
    fi
  done
}

# Completes the bundle's settings for this host, and sets $data. Only a first installation chooses where the data is.
adapt_settings() {
  if has_settings "$current" || [ -e "$state/default/member" ]; then
    for name in ETCD_DATA_DIR ETCD_WAL_DIR; do
      case $(setting "$name") in
        '' | "$(setting "$name" "$current")") ;;
        *) warn "the bundle's $name is ignored on this host. To move the data, stop the member, move it and edit $current" ;;
      esac
      sed -i "/^$name=/d" "$work/gatehouse-member"
    done
  fi
  for name in gatehouse-member gatehouse-proxy; do
    sed "s|=/etc/gatehouse/tls/|=$tls/|" "$work/$name" | with_data_settings "$etc/default/$name" >"$work/adapted"
    cat "$work/adapted" >"$work/$name"
  done
  data=$(setting ETCD_DATA_DIR)
  data=${data:-$state/default}
  if has_settings "$current" || [ -e "$data/member" ]; then return; fi
  for found in "$state"/*/member; do
    [ ! -e "$found" ] || fail "${found%/*} has a member's data. Set ETCD_DATA_DIR to it in $current and pass --force, or move it elsewhere"
  done
}

check_unclaimed() {
  if [ -e "$tls/member.key" ]; then
    fail "$tls has the keys of another cluster or member; check that this is the right bundle. --force replaces them"
  fi
  check_free "$current"
  check_free "$etc/default/gatehouse-proxy"
  if [ -e "$data/member" ]; then
    fail "$data already has a member's data. Stop that member and move it aside, or pass --force if it belongs to this cluster"
  fi
}

# For a bundle other than the installed one. Not even --force gives data to another cluster.
check_no_foreign_data() {
  case $(setting ETCD_INITIAL_CLUSTER_TOKEN "$current") in '' | "$token") [ -e "$id_file" ] || return 0 ;; esac
  [ ! -e "$data/member" ] ||
    fail "$data has the data of another cluster or member. Check that this is the right bundle; if so, stop the member and move it aside"
  ! data_settings "$current" | grep -Eq '_CONFIG_FILE=.|-(config-file|data-dir)' ||
    fail "$current belongs to another cluster or member, and may name its data in ETCD_CONFIG_FILE or DAEMON_ARGS; remove these first"
}

# A copy of a one-host bundle from before --init has no peer to wait for. Only the backup shows that its cluster exists.
check_cluster_is_new() {
  [ "$addresses $(setting ETCD_INITIAL_CLUSTER_STATE)" = "$address new" ] && [ ! -e "$data/member" ] || return 0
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
  mkdir -p "$1"
  if [ "$(stat -Lc %u "$1")" = 0 ] && [ -z "$(find "$1/" -mindepth 1 -maxdepth 1 ! -name lost+found)" ]; then
    chown gatehouse: "$1" || true # a share may refuse this and still be writable
  fi
  runuser -u gatehouse -- test -w "$1" ||
    fail "the user gatehouse (ID $(id -u gatehouse)) cannot write to $1. Make it the owner; for a share, it needs the same ID on all hosts"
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

refresh() {
  changed=
  install_certificates >"$work/written"
  if [ -n "$changed" ]; then
    grep -hv '^ ' "$work/written" "$work/report"
    echo "Running services load the certificates within five seconds."
  else
    echo "The certificates are unchanged. To renew them, run gatehousectl cert renew and --bundles first."
  fi
  update_peers
  write "$id_file" <"$work/bundle-id" >/dev/null
  echo "Your settings were kept; --force replaces them."
}

install_certificates() {
  replace "$tls/ca.crt" 644
  replace "$tls/peer-ca.crt" 644
  for pair in member:gatehouse peer:gatehouse proxy:gatehouse-proxy prometheus:prometheus; do
    name=${pair%:*} group=${pair#*:}
    if on_real_host && getent group "$group" >/dev/null; then
      replace "$tls/$name.key" 640 "$group"
    else
      replace "$tls/$name.key" 600
    fi
    replace "$tls/$name.crt" 644
  done
}

install_settings() {
  for name in gatehouse-member gatehouse-proxy; do replace "$etc/default/$name" 600; done
  paths=$(outside_directories | sed 's/%/%%/g; s/.* .*/"&"/' | paste -sd ' ')
  if [ -n "$paths" ]; then
    printf '[Unit]\nRequiresMountsFor=%s\n\n[Service]\nReadWritePaths=%s\n' "$paths" "$paths" | write "$drop_in" 644
  else
    rm -f "$drop_in"
  fi
  members='' proxies=''
  for host in $addresses; do
    members=$(add "$members" "$host:2379") proxies=$(add "$proxies" "$host:23791")
  done
  write_prometheus "$members" "$proxies" "
    scheme: https
    tls_config: {ca_file: $tls/ca.crt, cert_file: $tls/prometheus.crt, key_file: $tls/prometheus.key}"
}

start_units() {
  set -- gatehouse-member gatehouse-proxy
  if [ "$address" = "${addresses%% *}" ]; then set -- "$@" gatehouse-backup-verify.timer; fi
  if on_real_host && [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
  if [ -z "$start" ]; then
    echo "Nothing was started. To start: systemctl enable --now --no-block $*"
    return
  fi
  "$systemctl" --quiet enable "$@"
  if [ -n "$was_serving" ]; then
    restarted=1
    restart_member || fail "the member does not serve with the new settings; read journalctl -u gatehouse-member"
    shift
    "$systemctl" --no-block restart "$@"
    echo "The member is serving with the new settings. Restarting $*."
    return
  fi
  # A member is not ready until the other hosts are installed too.
  "$systemctl" --no-block restart "$@"
  case $(setting ETCD_INITIAL_CLUSTER_STATE) in
    new) echo "Starting $*. A new cluster is ready once all of its hosts are installed." ;;
    *) echo "Starting $*. A member without data waits for the existing cluster; if all hosts are lost, restore the backup." ;;
  esac
}

run_install() { # BUNDLE
  allow_flags --install --no-start --force
  ! on_real_host || [ "$(id -u)" = 0 ] || fail "--install must run as root"
  tls=$etc/gatehouse/tls id_file=$etc/gatehouse/bundle-id
  current=$etc/default/gatehouse-member drop_in=$etc/systemd/system/gatehouse-member.service.d/gatehouse-setup.conf
  state=/var/lib/gatehouse systemctl=systemctl was_serving='' restarted=''
  on_real_host || state=$etc$state systemctl=${GATEHOUSE_SETUP_SYSTEMCTL-}
  [ -n "$systemctl" ] || start=
  unpack "$1"
  check_host
  check_not_older
  if [ -z "$force" ] && is_same_member "$id_file" && [ ! -e "$id_file.pending" ] && has_settings "$current"; then
    refresh
    return
  fi
  adapt_settings
  if ! is_same_member "$id_file" && ! is_same_member "$id_file.pending"; then
    check_no_foreign_data
    [ -n "$force" ] || check_unclaimed
  fi
  if on_real_host; then outside_directories | while read -r path; do prepare_directory "$path" </dev/null; done; fi
  check_settings
  [ -z "$start" ] || check_cluster_is_new
  # The unit is active once the member has been ready.
  if [ -n "$start" ] && "$systemctl" --quiet is-active gatehouse-member; then
    check_majority_remains
    each_installed_file save_file
    was_serving=1
    trap 'roll_back; rm -rf "$work"' EXIT
  fi
  write "$id_file.pending" <"$work/bundle-id" >/dev/null
  rm -f "$id_file"
  install_certificates
  install_settings
  start_units
  trap 'rm -rf "$work"' EXIT
  mv "$id_file.pending" "$id_file"
  sync "$etc/gatehouse"
}
