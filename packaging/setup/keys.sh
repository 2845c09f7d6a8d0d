# The CAs, revocation lists and token keys of DIR, for --bundles and --rotate. DIR/pki signs. During a rotation, the hosts also trust
# DIR/pki.next (before the switch) or DIR/pki.old (after it).
# shellcheck disable=SC2154  # the caller sets $dir

lock_directory() {
  exec 9>"$dir/state/lock"
  flock -n 9 || fail "another gatehouse-setup is using $dir; try again"
}

# Prints the names of the trusted directories, the signing one first.
generations() {
  for generation in pki pki.next pki.old; do
    if [ -d "$dir/$generation" ]; then echo "$generation"; fi
  done
}

is_rotating() { [ "$(generations)" != pki ]; }

concatenate() { # FILE: of each generation
  for generation in $(generations); do cat "$dir/$generation/$1"; done
}

# An empty list in place of a lost one would admit the revoked certificates again.
ensure_lists() { # PKI
  if [ -e "$1/.has-lists" ]; then
    for list in ca.crl peer-ca.crl; do [ -s "$1/$list" ] || fail "$1/$list is missing; restore it from your copy of $dir"; done
  elif gatehousectl cert revoke --dir "$1" --create-lists >"$work/output" 2>&1; then
    chmod 600 "$1/ca.crl" "$1/peer-ca.crl"
    touch "$1/.has-lists"
  else
    warn "cannot create the revocation lists yet. $(cat "$work/output")"
  fi
}

# One list stays in DER, which etcd can read too. Several need PEM.
print_lists() { # FILE
  for generation in $(generations); do
    [ -e "$dir/$generation/$1" ] || continue
    if is_rotating; then
      printf -- '-----BEGIN X509 CRL-----\n%s\n-----END X509 CRL-----\n' "$(base64 -w 64 "$dir/$generation/$1")"
    else
      cat "$dir/$generation/$1"
    fi
  done
}

# The key of a discarded CA is a P-256 key like any other, and needs no openssl program.
ensure_token_key() { # PKI
  [ ! -s "$1/token-key.pem" ] || return 0
  gatehousectl cert create-ca --dir "$work/discarded" >/dev/null
  write "$1/token-key.pem" <"$work/discarded/ca.key" >/dev/null
  rm -r "$work/discarded"
}

# How many rotations led to this PKI.
number_of() { if [ -e "$1/number" ]; then cat "$1/number"; else echo 0; fi; }

# What no later bundle may undo: the count of rotation steps, three per rotation, and then a line "PKI-NUMBER CA SERIAL" per revocation.
print_withdrawals() {
  steps=$(($(number_of "$dir/pki") * 3))
  if [ -d "$dir/pki.next" ]; then steps=$((steps + 1)); elif [ -d "$dir/pki.old" ]; then steps=$((steps - 1)); fi
  echo "$steps"
  for generation in $(generations); do
    [ -e "$dir/$generation/.has-lists" ] || continue
    gatehousectl cert revoke --dir "$dir/$generation" --list >"$work/serials"
    sed "s/^/$(number_of "$dir/$generation") /" "$work/serials"
  done
}

# Writes the files that are the same in all bundles. Those in $work/optional advance the serial when they change.
stage_trust() {
  mkdir "$work/trust" "$work/optional"
  ensure_lists "$dir/pki"
  for name in ca peer-ca; do
    concatenate "$name.crt" >"$work/trust/$name.crt"
    print_lists "$name.crl" >"$work/optional/$name.crl"
    [ -s "$work/optional/$name.crl" ] || rm "$work/optional/$name.crl"
  done
  print_withdrawals >"$work/optional/withdrawals"
  if [ -n "$certificate_users" ] && [ ! -e "$dir/state/certificate-users" ]; then
    for each in $(generations); do ensure_token_key "$dir/$each"; done
    touch "$dir/state/certificate-users"
  fi
  if [ -e "$dir/state/certificate-users" ]; then
    echo '# Gatehouse key ring' >"$work/optional/token.key"
    concatenate token-key.pem >>"$work/optional/token.key"
  fi
}

require_keys_to_revoke() { # PKI ADDRESS
  [ -e "$1/peer-$2.crt" ] || return 0
  for name in ca peer-ca; do
    [ -e "$1/$name.key" ] ||
      fail "cannot revoke $2 without $1/$name.key. Put the CA keys back. If they are lost, first replace all keys with --rotate"
  done
}

# Every host also has Prometheus's key. That is revoked first, because the host's files mark the work as unfinished.
revoke_host() { # PKI ADDRESS
  names=
  for kind in member proxy peer; do [ ! -e "$1/$kind-$2.crt" ] || names="$names $kind-$2"; done
  [ -n "$names" ] || return 0
  [ ! -e "$1/client-prometheus.crt" ] || names="client-prometheus$names"
  ensure_lists "$1"
  # shellcheck disable=SC2086  # the names have no spaces
  gatehousectl cert revoke --dir "$1" $names
  [ -e "$1/.has-all-serials" ] ||
    warn "0.2.0 kept no record of the certificates that it renewed. If $2 had earlier ones, they are valid until they expire or you run --rotate"
}
