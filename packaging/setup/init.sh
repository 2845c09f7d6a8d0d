# gatehouse-setup --init. Authentication is enabled after the users exist, so an interrupted run can be repeated.
# shellcheck disable=SC2154  # gatehouse-setup sets $work

ctl() { sh "$dir/ctl" "$@" >"$work/output" 2>&1; }

admin() {
  ctl --command-timeout=30s "$@" || grep -q 'already exists' "$work/output" ||
    fail "$* failed; run --init again. $(cat "$work/output")"
}

wait_until() { # SECONDS WHAT COMMAND...
  deadline=$(($(date +%s) + $1))
  echo "waiting up to $1 s for $2"
  shift 2
  until "$@"; do
    [ "$(date +%s)" -lt "$deadline" ] || return 1
    sleep 0.5
  done
}

has_backup() {
  ctl doctor --skip-hashes || true
  grep -q '^ok  *backup' "$work/output" && ! grep -Eq '^(note|problem) +(history|lag)' "$work/output"
}

create_users() {
  [ ! -e "$dir/state/host-discovery" ] || create_discovery_user "$dir/state/proxy-password"
  GATEHOUSE_PROXY_PASSWORD=$(cat "$dir/state/proxy-password") sh "$dir/ctl" --command-timeout=30s auth init "$user" ||
    fail "auth init failed; run --init again."
}

run_init() { # DIR
  allow_flags --init
  dir=${1%/}
  user=$(proxy_user "$dir/pki")
  for file in ctl state/proxy-password pki/client-root.key; do
    [ -s "$dir/$file" ] || fail "cannot read $dir/$file; --init takes the directory that --bundles wrote"
  done
  wait_until 120 "the members at $(cat "$dir/state/addresses")" ctl auth status || fail "$(cat "$work/output")
The cluster has not started. Install the bundle on every host, open ports 2379 and 2380, and read journalctl -u gatehouse-member.
Then run --init again."
  if grep -q 'Status: true' "$work/output"; then
    echo "authentication is already enabled; users and roles were not changed"
    if ! ctl user get "$user" && grep -q 'not found' "$work/output"; then
      warn "the user $user is missing, so the proxies cannot log in. To create it again:
$dir/ctl user add $user --interactive=false < $dir/state/proxy-password && $dir/ctl user grant-role $user proxy"
    fi
  else
    create_users
  fi
  # An empty host that started a second cluster would serve it without authentication.
  write "$dir/state/started" </dev/null >/dev/null
  sh "$0" --bundles "$dir" >/dev/null
  echo "the bundles in $dir now only join this cluster; replace any copies of them"
  wait_until 60 "the backup" has_backup || fail "authentication is enabled, but the cluster is not ready:
$(grep -v ^ok "$work/output")"
  echo "The cluster is ready. Check it with: $dir/ctl doctor"
}
