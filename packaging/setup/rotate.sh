# gatehouse-setup --rotate. Replaces both CAs, all keys and the proxies' account. The bundles are installed after each step:
#
#   trust    creates pki.next                             hosts accept the old and the new credentials
#   switch   renames pki to pki.old and pki.next to pki   hosts present the new ones
#   finish   deletes pki.old                              hosts refuse the old ones
#
# The directories are the only record of progress, so each step can be repeated. No step needs an old key.
# shellcheck disable=SC2154  # gatehouse-setup sets the options

# as_root PKI CA-FILE HOST WORD...
as_root() (
  for name in $(env | sed -n 's/^\(ETCDCTL_[A-Z0-9_]*\)=.*/\1/p'); do unset "$name"; done
  export ETCDCTL_CERT="$1/client-root.crt" ETCDCTL_KEY="$1/client-root.key" ETCDCTL_CACERT="$2" ETCDCTL_ENDPOINTS="https://$3:2379"
  shift 3
  gatehousectl --command-timeout=10s "$@" >"$work/output" 2>&1
)

administer() { # PKI WORD...
  pki=$1
  shift
  as_root "$pki" "$dir/trust.crt" "${hosts%% *}" "$@" || grep -Eq 'already exists|user name not found' "$work/output" ||
    fail "$* failed; repeat this step. $(cat "$work/output")"
}

admin() { if [ -d "$dir/pki.next" ]; then administer "$dir/pki.next" "$@"; else administer "$dir/pki" "$@"; fi; }

# --install replaces the member's files last, so a member that has loaded them stands for its whole host.
require_installed() { # STEP PKI CA-FILE
  echo "checking that all hosts have the bundles of the step $1"
  sleep 6 # every listener reloads its files within five seconds
  for host in $hosts; do
    as_root "$2" "$3" "$host" endpoint status || fail "$host is down or lacks the bundle of the step $1.
Repeat that step and install $dir/$host.tar there, or retire the host. $(cat "$work/output")"
  done
}

rotate_trust() {
  [ ! -d "$dir/pki.old" ] || fail "a rotation is in progress; complete it with --step switch and --step finish"
  draft=$dir/.pki.draft
  rm -rf "$draft"
  if [ -d "$dir/pki.next" ]; then draft=$dir/pki.next; fi
  gatehousectl cert create-ca --dir "$draft" ${ca_cert:+"--ca-cert=$ca_cert"} ${ca_key:+"--ca-key=$ca_key"} >/dev/null
  [ ! -d "$dir/pki.next" ] || return 0
  if cmp -s "$draft/ca.key" "$dir/pki/ca.key" || cmp -s "$draft/ca.crt" "$dir/pki/ca.crt"; then fail "--ca-key is the key of the current CA"; fi
  if [ -e "$dir/pki/ca-chain.crt" ] && [ -z "$ca_cert" ]; then
    fail "this cluster uses your own CA; pass its replacement with --ca-cert and --ca-key"
  fi
  gatehousectl cert issue client root --dir "$draft" >/dev/null
  ensure_lists "$draft"
  touch "$draft/.has-all-serials"
  echo $(($(number_of "$dir/pki") + 1)) | write "$draft/number" >/dev/null
  if [ -e "$dir/state/certificate-users" ]; then ensure_token_key "$draft"; fi
  # A user has one password, so the old and the new one need different users while both are in use.
  echo "proxy-$(random_hex 4)" | write "$draft/proxy-user" >/dev/null
  printf '%s\n' "$(random_hex 24)" | write "$draft/proxy-password" >/dev/null
  mv "$draft" "$dir/pki.next"
}

# Gives each certificate a successor with the same user and hosts, and a new key.
reissue_all() {
  # An interrupted run may have reissued one that has been revoked since.
  for file in "$dir"/pki.next/*-*.crt; do
    case ${file##*/} in peer-ca.crt | ca-chain.crt | client-root.crt) ;; *) rm -f "${file%.crt}.key" "$file" ;; esac
  done
  for file in "$dir"/pki/*.crt; do
    name=$(basename "$file" .crt)
    case $name in
      ca | peer-ca | ca-chain | client-root) continue ;;
      member-* | peer-* | proxy-* | client-*) ;;
      *) warn "$file gets no successor, because gatehousectl cert issue did not name it" && continue ;;
    esac
    # It fails for an expired certificate, but still describes it.
    text=$(gatehousectl cert inspect --dir "$dir/pki" "$name" | head -n 1)
    case $text in
      *'; hosts '*) text=${text#*; hosts } && set -- "--hosts=${text%%;*}" ;;
      *' no user; serial '*) set -- --no-user ;;
      *" user ${name#*-}; serial "*) set -- ;;
      *) fail "$file is unreadable or names another user; move it elsewhere and repeat this step" ;;
    esac
    gatehousectl cert issue --dir "$dir/pki.next" "$@" -- "${name%%-*}" "${name#*-}" >/dev/null
    echo "reissued $name with a new key"
  done
}

create_proxy_user() {
  user=$(cat "$dir/pki.next/proxy-user")
  administer "$dir/pki.next" user get "$(proxy_user "$dir/pki")"
  roles=$(sed -n 's/^Roles: *//p' "$work/output")
  administer "$dir/pki.next" user add "$user" --interactive=false <"$dir/pki.next/proxy-password"
  for role in ${roles:-proxy}; do administer "$dir/pki.next" user grant-role "$user" "$role"; done
  echo "created the user $user for the proxies, with the roles: ${roles:-proxy}"
}

create_group_users() {
  for group in $(group_names); do
    has_group_key "$dir/pki.next" "$group" || continue
    create_group_user "$dir/pki.next" "$group"
    if has_group_key "$dir/pki" "$group"; then copy_roles "$(group_user "$dir/pki" "$group")" "$(group_user "$dir/pki.next" "$group")"; fi
  done
}

rotate_switch() {
  if [ ! -d "$dir/pki.old" ]; then
    [ -d "$dir/pki.next" ] || fail "no rotation is in progress; begin with --step trust"
    require_installed trust "$dir/pki.next" "$dir/pki/ca.crt"
    reissue_all
    create_proxy_user
    create_group_users
    # Prometheus keeps its targets until it has the new password.
    [ ! -e "$dir/state/host-discovery" ] || create_discovery_user "$dir/pki.next/proxy-password"
    mv "$dir/pki" "$dir/pki.old"
  fi
  [ -d "$dir/pki.next" ] || return 0
  write "$dir/state/proxy-password" <"$dir/pki.next/proxy-password" >/dev/null
  mv -T "$dir/pki.next" "$dir/pki"
}

rotate_finish() {
  [ ! -d "$dir/pki.next" ] || fail "run --step switch first"
  [ -e "$dir/pki/proxy-user" ] || fail "no rotation is in progress; begin with --step trust"
  if [ -d "$dir/pki.old" ]; then
    require_installed switch "$dir/pki" "$dir/pki/ca.crt"
    administer "$dir/pki" user delete "$(proxy_user "$dir/pki.old")"
    for group in $(group_names); do
      find_former_users "$group"
      for user in $users; do admin user delete "$user"; done
    done
    rm -rf "$dir/.pki.deleted"
    mv "$dir/pki.old" "$dir/.pki.deleted"
  else
    echo "the last rotation is already finished in $dir; a new one begins with --step trust"
  fi
  rm -rf "$dir/.pki.deleted"
}

run_rotate() { # DIR
  dir=${1%/}
  case $rotation_step in
    trust)
      allow_flags --rotate --step --ca-cert --ca-key
      next="Give every application $dir/trust.crt as its CA file.
  3. gatehouse-setup --rotate $dir --step switch" ;;
    switch)
      allow_flags --rotate --step
      next="Give every application its new certificate and key from $dir/pki.
  3. gatehouse-setup --rotate $dir --step finish" ;;
    finish)
      allow_flags --rotate --step
      next="Discard the old tokens, one host at a time: systemctl restart gatehouse-member && gatehouse-proxy upgrade
  3. Give every application $dir/trust.crt again, and replace your copy of $dir." ;;
    *) fail "--rotate needs --step trust, switch or finish, in that order" ;;
  esac
  [ -e "$dir/state/started" ] || fail "--rotate takes the directory of --bundles, after --init"
  lock_directory
  hosts=$(cat "$dir/state/addresses")
  "rotate_$rotation_step"
  sync "$dir"
  exec 9>&-
  sh "$0" --bundles "$dir" >/dev/null
  cat <<END
Wrote the bundles of the step $rotation_step. Next:
  1. for host in $hosts; do ssh \$host sudo gatehouse-setup --install - < $dir/\$host.tar; done
END
  for group in $(group_names); do
    echo "     Install $dir/group-$group.tar on every host of that group, and in its image. No step checks that you did."
  done
  echo "  2. $next"
}
