# gatehouse-setup --install. /etc/gatehouse/bundle-id names the installed bundle's host and cluster. It is called bundle-id.pending
# until the installation is complete, so that an interrupted one is resumed instead of being taken for a renewal.
# With GATEHOUSE_SETUP_ETC, only files below that directory are written, and groups and services are left alone.
# shellcheck disable=SC2154  # gatehouse-setup sets the options

on_real_host() { [ "$etc" = /etc ]; }

setting() { # NAME: of the bundle's member
  sed -n "s/^$1=//p" "$work/gatehouse-member" | tail -n 1 | tr -d "\"'"
}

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
  read -r address _ <"$work/bundle-id"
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

check_unclaimed() {
  if [ -e "$tls/member.key" ]; then
    fail "$tls has the keys of another cluster or member; check that this is the right bundle. --force replaces them"
  fi
  check_free "$etc/default/gatehouse-member"
  check_free "$etc/default/gatehouse-proxy"
  data=$(setting ETCD_DATA_DIR)
  data=${data:-/var/lib/gatehouse/default}
  if on_real_host && [ -e "$data/member" ]; then
    fail "$data already has a member's data. Stop that member and move it aside, or pass --force if it belongs to this cluster"
  fi
}

prepare_backup_directory() {
  case $backup_to/ in /tmp/* | /var/tmp/*) fail "$backup_to is a temporary directory; make the bundles with another --backup-to" ;; esac
  (umask 022 && mkdir -p "$backup_to")
  if [ "$(stat -Lc %u "$backup_to")" = 0 ] && [ -z "$(find "$backup_to/" -mindepth 1 -maxdepth 1 ! -name lost+found)" ]; then
    chown gatehouse: "$backup_to" || true # a share may refuse this and still be writable
  fi
  runuser -u gatehouse -- test -w "$backup_to" ||
    fail "the user gatehouse (ID $(id -u gatehouse)) cannot write to $backup_to. Make it the owner; it needs the same ID on all hosts"
  if [ "$(stat -Lc %d "$backup_to")" = "$(stat -Lc %d /var/lib/gatehouse 2>/dev/null)" ]; then
    echo "gatehouse-setup: warning: $backup_to is on the data's file system and would be lost with it; mount a share there" >&2
  fi
}

# replace FILE MODE [GROUP]: with the bundle's file of that name. Keys and settings that differ are saved first.
replace() {
  if [ "$2" != 644 ] && grep -qs '^[^#]' "$1" && ! cmp -s "$1" "$work/${1##*/}"; then write "$1.old" <"$1"; fi
  write "$@" <"$work/${1##*/}"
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
  for name in gatehouse-member gatehouse-proxy; do
    sed -i "s|=/etc/gatehouse/tls/|=$tls/|" "$work/$name"
    replace "$etc/default/$name" 600
  done
  drop_in=$etc/systemd/system/gatehouse-member.service.d/gatehouse-setup.conf
  case $backup_to in
    /*) printf '[Unit]\nRequiresMountsFor=%s\n\n[Service]\nReadWritePaths=%s\n' "$backup_to" "$backup_to" | write "$drop_in" 644 ;;
    *) rm -f "$drop_in" ;;
  esac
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
  if [ -z "$start" ] || ! on_real_host; then
    echo "Nothing was started. To start: systemctl enable --now --no-block $*"
    return
  fi
  systemctl --quiet enable "$@"
  # A member is not ready until the other hosts are installed too.
  systemctl --no-block restart "$@"
  echo "Starting $*. A new cluster is ready once all of its hosts are installed."
}

run_install() { # BUNDLE
  allow_flags --install --no-start --force
  ! on_real_host || [ "$(id -u)" = 0 ] || fail "--install must run as root"
  tls=$etc/gatehouse/tls id_file=$etc/gatehouse/bundle-id
  unpack "$1"
  check_host
  if [ -z "$force" ] && ! cmp -s "$work/bundle-id" "$id_file.pending"; then
    if ! cmp -s "$work/bundle-id" "$id_file"; then
      check_unclaimed
    elif grep -qs '^[^#]' "$etc/default/gatehouse-member"; then
      install_certificates
      grep -v '^ ' "$work/report"
      echo "Running services load the certificates within five seconds. The settings were kept; --force replaces them."
      return
    fi
  fi
  backup_to=$(setting ETCD_BACKUP_TO)
  case $backup_to in /*) if on_real_host; then prepare_backup_directory; fi ;; esac
  write "$id_file.pending" <"$work/bundle-id" >/dev/null
  rm -f "$id_file"
  install_certificates
  install_settings
  start_units
  mv "$id_file.pending" "$id_file"
  sync "$etc/gatehouse"
}
