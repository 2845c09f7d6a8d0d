# gatehouse-setup --bundles DIR --group NAME. Creates, changes or removes a group of application hosts in the running cluster.
# DIR/state/groups/NAME says that the group exists. Its role says which services it has, and a key repeats that for listings.
# shellcheck disable=SC2154  # gatehouse-setup sets the options

domain=local/cluster

try_admin() { sh "$dir/ctl" --command-timeout=30s "$@" >"$work/output" 2>&1; }

admin() {
  try_admin "$@" || grep -Eq 'already exists|role name not found|not granted' "$work/output" ||
    fail "$* failed; repeat this command. $(cat "$work/output")"
}

is_label() { # WORD MAX-LENGTH
  case $1 in '' | any | [-_]* | *[!abcdefghijklmnopqrstuvwxyz0-9_-]*) false ;; *) [ ${#1} -le "$2" ] ;; esac
}

# DNS answers for a name with all records below it, and reads ns.dns and _tcp for other names. Only distinct single labels are independent.
check_names() {
  rule="lowercase letters, digits, - and _, beginning with a letter or digit"
  is_label "$group" 32 || fail "--group takes up to 32 $rule; \"any\" is reserved"
  wanted='' rest=${services:+$services,}
  while [ -n "$rest" ]; do
    service=${rest%%,*} rest=${rest#*,}
    case $service in
      *.*) fail "--services: \"$service\" has a dot. Name a single label, such as web, which also covers admin.web" ;;
      any | dns) fail "--services: \"$service\" is reserved in DNS" ;;
    esac
    is_label "$service" 63 || fail "--services: \"$service\" is not a name of up to 63 $rule"
    wanted="$wanted $service"
  done
}

# Sets $granted.
find_services() { # GROUP
  admin role get "group-$1"
  granted=$(sed -En "/^KV Write:/,\$s|.*\\(prefix /skydns/$domain/([a-z0-9_-]+)/\\)\$|\\1|p" "$work/output" | paste -sd ' ')
}

check_unused() { # SERVICE
  advice="To let the hosts of $group change its DNS answers too, add --share"
  admin role list
  others=$(sed -n 's/^group-//p' "$work/output")
  for other in $others; do
    find_services "$other"
    ! contains "$granted" "$1" || fail "the service $1 belongs to the group $other. $advice"
  done
  admin get "/skydns/$domain/$1" --keys-only
  for prefix in /skydns /skydns-status; do
    [ -s "$work/output" ] || admin get --prefix "$prefix/$domain/$1/" --keys-only --limit 1
  done
  [ ! -s "$work/output" ] || fail "the service $1 has records already. $advice"
}

grant() { admin role grant-permission "group-$group" "$1" --prefix "$2"; } # ACCESS PREFIX

# Writes the keys that the group's hosts have registered to $work/keys.
find_leased_records() { # SERVICE
  : >"$work/keys"
  admin get --prefix "/skydns-hosts/alive/$group:" -w fields
  grep '^"Lease" : [^0]' "$work/output" >"$work/leases" || return 0
  admin get --prefix "/skydns/$domain/$1/" -w fields
  grep -E '^"(Key|Lease)" : ' "$work/output" | grep -B 1 -xFf "$work/leases" | sed -En 's|^"Key" : "([A-Za-z0-9/_-]*)"$|\1|p' >"$work/keys"
}

# --services is easily mistaken for a flag that adds a service.
check_not_serving() { # SERVICE
  find_leased_records "$1"
  [ ! -s "$work/keys" ] ||
    fail "--services omits $1, which has healthy instances in the group $group. List it too, or add --force to remove them from DNS"
}

withdraw() { # SERVICE
  for prefix in /skydns-status /skydns; do admin role revoke-permission "group-$group" --prefix "$prefix/$domain/$1/"; done
  # A host cannot renew a lease that has a key which it may not write, and would lose its other services too.
  find_leased_records "$1"
  while read -r key; do admin del "$key" </dev/null; done <"$work/keys"
  # Otherwise keep-if-lost would take those deletions for expiries. Other groups write theirs again.
  admin get --prefix "/skydns-status/$domain/$1/" --keys-only
  grep -E '^[A-Za-z0-9/_-]*#keep$' "$work/output" >"$work/keys" || true
  while read -r key; do admin del "$key" </dev/null; done <"$work/keys"
  echo "withdrew the service $1 from the group $group"
  admin get --prefix "/skydns/$domain/$1/" --keys-only --limit 1
  [ ! -s "$work/output" ] || warn "$1 has other records, which were kept. To see them: $dir/ctl get --prefix /skydns/$domain/$1/"
}

update_group() {
  if [ ! -e "$marker" ]; then
    [ ! -e "$dir/pki/client-group-$group.crt" ] || fail "$dir/pki/client-group-$group.crt exists already; choose another name for the group"
    ! try_admin role get "group-$group" || fail "the role group-$group exists already. Use the current directory of --bundles, or another name"
  fi
  contains "$flags" --services || contains "$flags" --no-services || wanted=$before
  for service in $wanted; do contains "$before" "$service" || contains "$flags" --share || check_unused "$service"; done
  if contains "$flags" --services && ! contains "$flags" --force; then
    for service in $before; do contains "$wanted" "$service" || check_not_serving "$service"; done
  fi

  mkdir -p "${marker%/*}"
  touch "$marker"
  # A name in the certificate would be the user of the proxy's anonymous clients.
  has_group_key "$dir/pki" "$group" || gatehousectl cert issue client "group-$group" --no-user --dir "$dir/pki" >/dev/null
  create_group_user "$dir/pki" "$group"
  find_former_users "$group"
  for user in $users; do copy_roles "$user" "$(group_user "$dir/pki" "$group")"; done
  for prefix in /skydns/ /skydns-status/ /skydns-hosts/; do grant read "$prefix"; done
  for kind in alive known lost drained; do grant readwrite "/skydns-hosts/$kind/$group:"; done
  for service in $wanted; do
    for prefix in /skydns /skydns-status; do grant readwrite "$prefix/$domain/$service/"; done
  done
  for service in $before; do contains "$wanted" "$service" || withdraw "$service"; done
  create_discovery_user "$dir/state/proxy-password"

  find_services "$group"
  admin put "/skydns-hosts/groups/$group" "$granted"
  next="wrote $dir/group-$group.tar. Its hosts may register: ${granted:-no service}
On each host, or in their image:   gatehouse-setup --install group-$group.tar"
  if [ ! -e "$dir/state/host-discovery" ]; then
    touch "$dir/state/host-discovery"
    echo "For Prometheus to find the hosts, install the member's bundle again on the host where it runs."
  fi
  find_former_users "$group"
  for user in $users; do
    warn "the password of an earlier bundle still works. Once the hosts have this one, run: $dir/ctl user delete $user"
  done
}

remove_group() {
  [ -e "$marker" ] || fail "$dir has no group $group"
  for each in $(generations); do
    [ ! -e "$dir/$each/client-group-$group.crt" ] || gatehousectl cert revoke "client-group-$group" --dir "$dir/$each" >/dev/null
  done
  find_former_users "$group"
  for user in $users; do admin user delete "$user"; done
  for service in $before; do withdraw "$service"; done
  admin role delete "group-$group"
  for kind in known lost alive drained; do admin del --prefix "/skydns-hosts/$kind/$group:"; done
  admin del "/skydns-hosts/groups/$group"
  rm -f "$dir/group-$group.tar" "$marker"
  next="removed the group $group. Install the members' bundles to apply the revocation of its certificate"
}

run_group() { # DIR
  if contains "$flags" --remove; then
    allow_flags --bundles --group --remove
  else
    allow_flags --bundles --group --services --no-services --share --force
  fi
  [ -z "$services" ] || ! contains "$flags" --no-services || fail "--services and --no-services are mutually exclusive"
  check_names
  dir=${1%/}
  marker=$dir/state/groups/$group
  [ -d "$dir" ] || fail "--bundles: the directory $dir does not exist"
  [ -e "$dir/state/started" ] || fail "--group takes the directory of --bundles, after --init"
  lock_directory
  admin auth status
  grep -q 'Status: true' "$work/output" || fail "authentication is disabled, so the hosts would have full access; run --init $dir"
  find_services "$group"
  before=$granted
  if contains "$flags" --remove; then remove_group; else update_group; fi
  exec 9>&-
  sh "$0" --bundles "$dir" >/dev/null
  echo "$next"
}
