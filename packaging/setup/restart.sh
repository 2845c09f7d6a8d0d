# For --install: checks new settings, and restarts a serving member with them or else puts its files back. A loop over the hosts may
# ignore the exit status, so each run must protect the majority by itself.
# shellcheck disable=SC2154  # install.sh sets the variables

check_settings() {
  command -v gatehouse-member >/dev/null || fail "gatehouse-member is not in PATH; install its package"
  # The bundle's certificates are not in place yet.
  sed -E "s#=$tls/((member|peer|ca|peer-ca)\.(crt|key))\$#=$work/\1#" "$work/gatehouse-member" >"$work/staged"
  (
    for name in $(env | sed -n 's/^\(ETCD_[A-Z0-9_]*\)=.*/\1/p'); do unset "$name"; done
    names=$(sed -En 's/^[[:space:]]*((ETCD|AWS)_[A-Z0-9_]*)[[:space:]]*=.*/\1/p' "$work/staged")
    for name in $names; do export "$name=$(setting "$name" "$work/staged")"; done
    cd "$work" && setting DAEMON_ARGS | xargs gatehouse-member --check-config
  ) >"$work/errors" 2>&1 || fail "nothing was changed, because the member refuses the bundle's settings:
$(cat "$work/errors")
Correct them with --bundles DIR --settings FILE."
}

# A member checks permissions after a quorum has confirmed the read, so a certificate without a user is enough.
is_serving() { # ADDRESS
  env -i PATH="$PATH" gatehousectl --endpoints "https://$1:2379" --cacert "$work/ca.crt" --cert "$work/prometheus.crt" \
    --key "$work/prometheus.key" --dial-timeout 3s --command-timeout 3s get health >"$work/answer" 2>&1 ||
    grep -Eq 'user name is empty|permission denied' "$work/answer"
}

check_majority_remains() {
  all=0 others=0 down=''
  for host in $addresses; do
    all=$((all + 1))
    if [ "$host" = "$address" ]; then continue; fi
    if is_serving "$host"; then others=$((others + 1)); else down="$down $host"; fi
  done
  [ -z "$down" ] || [ "$others" -gt $((all / 2)) ] ||
    fail "nothing was changed, because a restart could stop the cluster while these hosts are not serving:$down.
Start them first, or pass --no-start and restart the services yourself."
}

restart_member() {
  "$systemctl" daemon-reload && "$systemctl" stop gatehouse-member && "$systemctl" --no-block start gatehouse-member || return 1
  deadline=$(($(date +%s) + 300))
  echo "waiting up to 300 s for the member to serve"
  while [ "$(date +%s)" -lt "$deadline" ]; do
    case $("$systemctl" show --property=SubState --value gatehouse-member) in
      failed | auto-restart*) return 1 ;;
      dead | start) ;;
      *) if is_serving "$address"; then return 0; fi ;;
    esac
    sleep 0.2
  done
  return 1
}

each_installed_file() { # FUNCTION
  for file in "$etc/default/gatehouse-member" "$etc/default/gatehouse-proxy" "$drop_in" "$etc/gatehouse/prometheus.yml" "$id_file" \
    "$id_file.pending" "$tls/ca.crt" "$tls/peer-ca.crt"; do "$1" "$file"; done
  for name in member peer proxy prometheus; do
    "$1" "$tls/$name.key"
    "$1" "$tls/$name.crt"
  done
}

save_file() { [ ! -e "$1" ] || cp -a "$1" "$work/saved-${1##*/}"; }

restore_file() {
  if [ -e "$work/saved-${1##*/}" ]; then
    cp -a "$work/saved-${1##*/}" "$1.new" && sync "$1.new" && mv "$1.new" "$1" && sync "${1%/*}"
  else
    rm -f "$1"
  fi
}

# Runs on exit, and so also after an interruption or a lost connection.
roll_back() {
  set +e
  trap '' HUP PIPE
  each_installed_file restore_file
  echo "gatehouse-setup: the previous settings and certificates were put back" >&2
  [ -z "$restarted" ] || restart_member ||
    echo "gatehouse-setup: the member is still not serving; repair it before you change another host" >&2
}
