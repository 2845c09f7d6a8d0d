# gatehouse-setup --bundles. DIR/pki and DIR/state are the source; the bundles and DIR/ctl are derived from them on each run.
# shellcheck disable=SC2154  # gatehouse-setup sets the options

recall() { # NAME
  if [ -e "$dir/state/$1" ]; then cat "$dir/state/$1"; fi
}

remember() { # NAME VALUE
  [ "$(recall "$1")" = "$2" ] || write "$dir/state/$1" >/dev/null <<END
$2
END
}

check_addresses() {
  octet='(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])' addresses=
  for address in "$@"; do
    case $address in 0.* | *[!0-9.]*) false ;; *) echo "$address" | grep -Eqx "($octet\.){3}$octet" ;; esac ||
      fail "\"$address\" is not the IPv4 address of a host"
    case " $addresses " in *" $address "*) fail "$address is listed twice" ;; esac
    addresses=${addresses:+$addresses }$address
  done
  known=$(recall addresses)
  addresses=${addresses:-$known}
  [ -n "$addresses" ] || fail "--bundles needs the addresses of the hosts; see --help"
  case "$addresses " in
    "${known:+$known }"*) ;;
    *) fail "$dir belongs to the cluster $known. List these first to add a host, pass --retire to drop one, or use a new directory" ;;
  esac
  # Every address that was ever listed. Its position names its member.
  numbered=$(recall numbered)
  [ -n "$known" ] || numbered=
  remaining=
  for address in $addresses; do
    contains "$numbered" "$address" || numbered=${numbered:+$numbered }$address
    contains "$retire" "$address" || remaining=${remaining:+$remaining }$address
  done
  for address in $retire; do contains "$numbered" "$address" || fail "--retire: $address is not one of $addresses"; done
  addresses=$remaining
  [ -n "$addresses" ] || fail "--retire would leave no host"
  # Bundles with different lists could each start a cluster.
  if [ -e "$dir/state/started" ]; then
    cluster_state=existing
  elif [ "${known:-$addresses}" != "$addresses" ]; then
    fail "run --init $dir before you change the hosts. If the cluster has never started, use a new directory"
  fi
}

name_of() { # ADDRESS
  echo "member-$(echo "$numbered" | tr ' ' '\n' | grep -nxF "$1" | cut -d : -f 1)"
}

# The unit hides home directories, and temporary ones do not last.
check_directory() { # WHAT PATH
  case $2 in /*) ;; *) fail "$1 must be an absolute path" ;; esac
  case $(realpath -ms "$2")/ in
    /home/* | /root/* | /tmp/* | /var/tmp/* | /run/* | /dev/*)
      ! on_real_host || fail "$1 must be outside /home, /root, /tmp, /var/tmp, /run and /dev" ;;
  esac
}

check_backup_target() {
  backup_to=${backup_to:-$(recall backup-to)}
  case $backup_to/ in
    *[!0-9A-Za-z/:._+=@-]*) fail "--backup-to may contain only letters, digits and /:._+=@-" ;;
    /home/* | /root/* | /var/lib/gatehouse/*) fail "--backup-to must be outside /home, /root and /var/lib/gatehouse" ;;
    s3://[!/]*) ;;
    /[!/]*) check_directory --backup-to "$backup_to" ;;
    *) fail "--backup-to must be s3://bucket/prefix or the absolute path of a directory that all hosts mount" ;;
  esac
}

# Accepts a byte-order mark, CRLF or CR, and "export", with which systemd would ignore or misread a line.
read_more_settings() {
  extra=$(recall settings)
  [ -n "$more_settings" ] || return 0
  LC_ALL=C sed -E '1s/^\xef\xbb\xbf//; s/\r$//; s/\r/\n/g' -- "$more_settings" >"$work/lines"
  [ "$(tr -cd '\000' <"$work/lines" | wc -c)" = 0 ] || fail "$more_settings has zero bytes, as in UTF-16; save it as UTF-8"
  LC_ALL=C sed -E 's/^[[:space:]]*(export[[:space:]]+)?//; s/[[:space:]]+$//' "$work/lines" >"$work/settings"
  # Only the number is reported, because the line may hold a secret.
  line=$(grep -anEv '^(#|$|[A-Z_][A-Z0-9_]*=)' "$work/settings" | head -n 1 | cut -d : -f 1)
  [ -z "$line" ] || fail "$more_settings, line $line: expected NAME=value"
  line=$(grep -anE "^[A-Z0-9_]*=(\"[^\"]*|'[^']*)\$" "$work/settings" | head -n 1 | cut -d : -f 1)
  [ -z "$line" ] || fail "$more_settings, line $line: the quotation mark is not closed"
  # A shell would drop it and systemd would keep it, so either guess could change a secret.
  line=$(LC_ALL=C grep -anE "^[A-Z0-9_]*=(\"([^\"\\\\]|\\\\.)*\"|'[^']*'|[^\"'].*)?[[:space:]]+#" "$work/settings" | head -n 1 | cut -d : -f 1)
  [ -z "$line" ] || fail "$more_settings, line $line: put the comment on its own line, or quote a value that contains \" #\""
  owned='NAME|BACKUP_TO|JOIN|INITIAL_CLUSTER[A-Z_]*|[A-Z_]*(CLIENT|PEER)_URLS|(PEER_)?(CERT_FILE|KEY_FILE|TRUSTED_CA_FILE|CLIENT_CERT_AUTH)'
  line=$(grep -aE "^ETCD_($owned)=" "$work/settings" | head -n 1 | cut -d = -f 1)
  [ -z "$line" ] || fail "$more_settings: remove $line, which gatehouse-setup sets"
  ! grep -Eq '^(ETCD_CONFIG_FILE|ETCD_FORCE_NEW_CLUSTER|DAEMON_ARGS)=' "$work/settings" ||
    fail "$more_settings: remove ETCD_CONFIG_FILE, ETCD_FORCE_NEW_CLUSTER and DAEMON_ARGS, which override the cluster's settings"
  ! grep -q '^ETCD_PEER_CERT_ALLOWED_' "$work/settings" ||
    fail "$more_settings: remove ETCD_PEER_CERT_ALLOWED_*, which would refuse peers. The peer CA already admits only this cluster's members"
  ! grep -q '^GATEHOUSE_PROXY_' "$work/settings" ||
    fail "$more_settings is for members only; put GATEHOUSE_PROXY_* in /etc/default/gatehouse-proxy on each host after --install"
  line=$(grep -aEv '^(#|$|ETCD_|AWS_)|^[^=]*=$' "$work/settings" | cut -d = -f 1 | paste -sd ' ')
  [ -z "$line" ] || warn "$more_settings: check the spelling of $line; the member's settings begin with ETCD_ or AWS_"
  # The last line for a name wins, and an empty value removes it.
  extra=$({ recall settings && cat "$work/settings"; } |
    awk -F = '/^[A-Z_]/ { last[$1] = $0 } END { for (name in last) if (last[name] != name "=") print last[name] }' | sort)
  printf '%s\n' "$extra" >"$work/settings"
  # Only names are judged here, because values can refer to a host's files.
  member_accepts "$work/settings" || true
  for name in ETCD_DATA_DIR ETCD_WAL_DIR; do
    if grep -q "^$name=" "$work/settings"; then check_directory "$more_settings: $name" "$(setting "$name" "$work/settings")"; fi
  done
}

secret() { # NAME: generated on first use
  if [ ! -s "$dir/state/$1" ]; then
    [ -z "$known" ] || fail "$dir/state/$1 is missing; restore $dir from your copy"
    remember "$1" "$(random_hex 24)"
  fi
  cat "$dir/state/$1"
}

issue() { # KIND NAME [FLAG...]
  [ -e "$dir/pki/$1-$2.crt" ] || gatehousectl cert issue --dir "$dir/pki" "$@" >/dev/null
  # No bundle needs root's key.
  [ "$2" = root ] || [ -e "$dir/pki/$1-$2.key" ] || fail "$dir/pki/$1-$2.key is missing; restore it, or delete $1-$2.crt to get a new pair"
}

# Of the inspected certificates. Peers, proxies and probes connect by address.
check_covers() { # KIND ADDRESS...
  file=$1-$address
  shift
  covered=$(sed -En "s/^[a-z]+ +$file .*; hosts ([^;]*);.*/\1/p" "$work/report")
  for needed in "$@"; do
    case ,$covered, in
      *",$needed,"*) ;;
      *) fail "$dir/pki/$file.crt is not valid for $needed. Delete it, and issue it again with that address in --hosts" ;;
    esac
  done
}

member_settings() {
  settings "$(name_of "$address")" "$address" 2379 2380 "$more_urls"
  peer_urls=
  for host in $addresses; do [ "$host" = "$address" ] || peer_urls=$(add "$peer_urls" "https://$host:2380"); done
  if [ "$cluster_state" = existing ] && [ -n "$peer_urls" ]; then echo "ETCD_JOIN=$peer_urls"; fi
  cat <<END
ETCD_CERT_FILE=$tls/member.crt
ETCD_KEY_FILE=$tls/member.key
ETCD_TRUSTED_CA_FILE=$tls/ca.crt
ETCD_CLIENT_CERT_AUTH=true
ETCD_PEER_CERT_FILE=$tls/peer.crt
ETCD_PEER_KEY_FILE=$tls/peer.key
ETCD_PEER_TRUSTED_CA_FILE=$tls/peer-ca.crt
ETCD_PEER_CLIENT_CERT_AUTH=true
ETCD_BACKUP_TO=$backup_to
END
  # Peers check the source address against the certificate, and a host may have several addresses.
  gate=SetMemberLocalAddr
  printf '%s\n' "$extra" | grep -q '^ETCD_FEATURE_GATES=' || echo "ETCD_FEATURE_GATES=$gate=true"
  printf '%s\n' "$extra" | sed -E "/$gate/!s/^ETCD_FEATURE_GATES=[\"']?/&$gate=true,/"
}

# The proxy requires certificates even on loopback. Otherwise any local user would administer the cluster until --init has run.
proxy_settings() {
  cat <<END
# Written by gatehouse-setup. Each flag has a GATEHOUSE_PROXY_* variable.
GATEHOUSE_PROXY_ENDPOINTS=$endpoints
GATEHOUSE_PROXY_LISTEN_ADDR=$loopback:23790
GATEHOUSE_PROXY_ADVERTISE_CLIENT_URL=https://$loopback:23790
GATEHOUSE_PROXY_METRICS_ADDR=https://$address:23791
GATEHOUSE_PROXY_SERVICES_ADDRESS=$address
GATEHOUSE_PROXY_CERT_FILE=$tls/proxy.crt
GATEHOUSE_PROXY_KEY_FILE=$tls/proxy.key
GATEHOUSE_PROXY_TRUSTED_CA_FILE=$tls/ca.crt
GATEHOUSE_PROXY_CERT=$tls/proxy.crt
GATEHOUSE_PROXY_KEY=$tls/proxy.key
GATEHOUSE_PROXY_CACERT=$tls/ca.crt
GATEHOUSE_PROXY_USER=$(proxy_user "$dir/pki")
GATEHOUSE_PROXY_PASSWORD=$proxy_password
END
}

stage_bundle() {
  case $address in
    # Several members share this host, and their connections come from 127.0.0.1.
    127.*) loopback=$address more_urls='' peer_hosts=$address,127.0.0.1 ;;
    *) loopback=127.0.0.1 more_urls=,https://127.0.0.1:2379 peer_hosts=$address ;;
  esac
  issue member "$address" --hosts "$address,127.0.0.1,localhost"
  issue proxy "$address" --hosts "$address,127.0.0.1,localhost"
  issue peer "$address" --hosts "$peer_hosts"
  stage=$work/$address
  mkdir "$stage"
  cp "$work"/trust/* "$stage"
  for suffix in crt key; do
    for kind in member peer proxy; do cp "$dir/pki/$kind-$address.$suffix" "$stage/$kind.$suffix"; done
    cp "$dir/pki/client-prometheus.$suffix" "$stage/prometheus.$suffix"
  done
  gatehousectl cert inspect --dir "$dir/pki" "member-$address" "peer-$address" "proxy-$address" client-prometheus >"$work/report" ||
    fail "the certificates for $address are not usable. If they have expired, run gatehousectl cert renew --dir $dir/pki
$(grep -v ^ok "$work/report")"
  check_covers member "$address"
  check_covers peer "$address"
  check_covers proxy "$address" "$loopback"
  member_settings >"$stage/gatehouse-member"
  proxy_settings >"$stage/gatehouse-proxy"
  echo "$addresses" >"$stage/addresses"
}

optional_checksums() { (cd "$work/optional" && find . -type f -exec sha256sum {} +); }

# Sets $serial, which orders the bundles. It advances only with what --install updates, so an old copy of DIR keeps writing old bundles.
choose_serial() {
  content=$({ echo "$cluster $cluster_state" && optional_checksums && for host in $addresses $staged_groups; do cat "$work/$host"/*.crt; done; } | LC_ALL=C sort | sha256sum)
  serial=$(recall serial)
  [ "$content" != "$(recall content)" ] || return 0
  serial=$((${serial:-0} + 1))
  if [ "$serial" -lt "$(date +%s)" ]; then serial=$(date +%s); fi
  remember serial "$serial"
  remember content "$content"
}

write_bundle() {
  stage=$work/$address
  echo "$address $token $serial" >"$stage/bundle-id"
  cp -R "$work/optional/." "$stage"
  [ ! -e "$dir/state/host-discovery" ] || touch "$stage/host-discovery"
  (cd "$stage" && sha256sum -- * >../SHA256SUMS && mv ../SHA256SUMS .)
  (cd "$stage" && tar -cf ../bundle.tar -- *)
  write "$dir/$address.tar" <"$work/bundle.tar"
}

write_ctl() {
  write "$dir/trust.crt" 644 <"$work/trust/ca.crt"
  if is_rotating; then trusted="\${pki%/pki}/trust.crt"; else trusted="\$pki/ca.crt"; fi
  write "$dir/ctl" 700 <<END
#!/bin/sh
# Written by gatehouse-setup. Runs gatehousectl as the root user of this cluster.
pki=\$(dirname "\$(readlink -f "\$0")")/pki
unset ETCDCTL_USER ETCDCTL_PASSWORD ETCDCTL_AUTH_JWT_TOKEN ETCDCTL_DISCOVERY_SRV ETCDCTL_INSECURE_SKIP_TLS_VERIFY
export ETCDCTL_CACERT="$trusted" ETCDCTL_CERT="\$pki/client-root.crt" ETCDCTL_KEY="\$pki/client-root.key"
export ETCDCTL_ENDPOINTS=$endpoints
for word; do
  case \$word in --) break ;; --endpoints | --endpoints=*) unset ETCDCTL_ENDPOINTS ;; esac
done
PATH=\$PATH:"$here"
exec gatehousectl "\$@"
END
}

run_bundles() { # DIR ADDRESS...
  allow_flags --bundles --backup-to --settings --ca-cert --ca-key --retire --certificate-users
  dir=${1%/} scheme=https tls=/etc/gatehouse/tls
  shift
  case $dir in *[!0-9.]*) ;; '' | *.*.*.*) fail "--bundles takes a directory before the addresses; see --help" ;; esac
  check_addresses "$@"
  check_backup_target
  read_more_settings
  mkdir -p "$dir/state"
  lock_directory
  [ "$known" = "$(recall addresses)" ] || fail "another gatehouse-setup is using $dir; try again"
  [ -d "$dir/pki" ] || [ ! -d "$dir/pki.old" ] || fail "a rotation was interrupted; repeat --rotate $dir --step switch"

  for name in ca peer-ca; do
    [ -z "$known" ] || [ -e "$dir/pki/$name.crt" ] || fail "$dir/pki/$name.crt is missing; restore $dir from your copy"
  done
  for address in $retire; do
    for each in $(generations); do require_keys_to_revoke "$dir/$each" "$address"; done
  done
  gatehousectl cert create-ca --dir "$dir/pki" ${ca_cert:+"--ca-cert=$ca_cert"} ${ca_key:+"--ca-key=$ca_key"}
  token=$(secret token)
  proxy_password=$(secret proxy-password)
  [ -n "$known" ] || touch "$dir/pki/.has-all-serials" "$dir/state/host-discovery"
  for address in $retire; do
    for each in $(generations); do revoke_host "$dir/$each" "$address"; done
  done
  stage_trust
  issue client root
  issue client prometheus --no-user

  cluster='' endpoints=''
  for address in $addresses; do
    cluster=$(add "$cluster" "$(name_of "$address")=https://$address:2380")
    endpoints=$(add "$endpoints" "https://$address:2379")
  done
  for address in $addresses; do stage_bundle; done
  stage_group_bundles
  choose_serial
  remember numbered "$numbered"
  remember backup-to "$backup_to"
  remember settings "$extra"
  remember addresses "$addresses" # last: it marks the state as complete
  for address in $addresses; do write_bundle; done
  write_group_bundles
  write_ctl
  for address in $retire; do
    rm -f "$dir/$address.tar"
    echo "retired $address. If $dir/ctl member list still shows $(name_of "$address"), run member remove with its ID. Then erase the host"
    echo "Install the other bundles to apply the revocation. If the host was stolen, also run --rotate: it has secrets that all hosts share"
  done
  cat <<END

$dir holds the CA keys and the root user's key. Keep it private, and keep a copy.
For each host:             ssh ADDRESS sudo gatehouse-setup --install - < $dir/ADDRESS.tar
END
  [ -z "$staged_groups" ] || echo "For application hosts:     ssh ADDRESS sudo gatehouse-setup --install - < $dir/group-NAME.tar"
  [ "$cluster_state" = existing ] || echo "Then, for a new cluster:   gatehouse-setup --init $dir"
}
