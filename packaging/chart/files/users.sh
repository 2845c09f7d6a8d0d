#!/bin/sh
# Creates the users root and proxy. Authentication is enabled last, so an interrupted run can be repeated.
set -eu

ctl() { output=$(gatehousectl "$@" 2>&1); }
fail() { echo "$* failed: $output" >&2 && exit 1; }
printed() { case $output in *"$1"*) ;; *) false ;; esac }
ensure() { ctl --command-timeout=30s "$@" || printed 'already exists' || fail "$@"; }

case $PROXY_PASSWORD in
  '' | *[[:space:]]*) echo "the password in auth.proxyPasswordSecret is empty, or has a space or a line break" >&2 && exit 1 ;;
esac
until ctl auth status; do
  echo "waiting for the members: $output"
  /shell/busybox sleep 2
done
if printed 'Status: true' && (ETCDCTL_USER=proxy ETCDCTL_PASSWORD=$PROXY_PASSWORD ctl --dial-timeout=30s role get proxy); then
  echo "authentication is already enabled; users and roles were not changed"
  exit 0
fi

# Without a password, nobody can log in as root through a proxy.
ensure user add root --no-password
# Once the user exists, the role is complete and belongs to the operator.
if ! ctl --command-timeout=30s user get proxy; then
  printed 'not found' || fail user get proxy
  ensure role add proxy
  for prefix in /skydns/ /skydns-status/ /skydns-hosts/; do
    ensure role grant-permission proxy readwrite --prefix "$prefix"
  done
fi
# A restored cluster can have this user with another password.
for verb in add passwd; do
  printf '%s\n' "$PROXY_PASSWORD" | ensure user "$verb" proxy --interactive=false
done
ensure user grant-role proxy proxy
ensure auth enable
echo "created the users root and proxy, and enabled authentication"
