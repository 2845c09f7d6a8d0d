# The users of groups and of Prometheus, for --init, --group and --rotate. The caller defines `admin WORD...`, which runs gatehousectl as
# root, writes $work/output, and exits on any error except that something already exists.
#
# A group's user and password are derived from its private key. A renewal therefore keeps them, and whatever replaces the key replaces them.
# shellcheck disable=SC2154  # the caller sets $dir

group_names() { if [ -d "$dir/state/groups" ]; then ls "$dir/state/groups"; fi; }

# False after `cert revoke`.
has_group_key() { [ -s "$1/client-group-$2.crt" ] && [ -s "$1/client-group-$2.key" ]; } # PKI GROUP

group_user() { echo "group-$2.$(derive user <"$1/client-group-$2.key" | cut -c 1-8)"; } # PKI GROUP

group_password() { derive password <"$1/client-group-$2.key"; } # PKI GROUP

# Sets $users to those that were created for the group, except the one of its key in DIR/pki.
find_former_users() { # GROUP
  admin user list
  kept=
  if has_group_key "$dir/pki" "$1"; then kept=$(group_user "$dir/pki" "$1"); fi
  # shellcheck disable=SC2034  # for the caller
  users=$(grep -Ex "group-$1\\.[0-9a-f]{8}" "$work/output" | grep -vxF "$kept" || true)
}

create_user() { # USER ROLE: with the password in $work/password
  admin user add "$1" --interactive=false <"$work/password"
  if grep -q 'already exists' "$work/output"; then admin user passwd "$1" --interactive=false <"$work/password"; fi
  admin role add "$2"
  admin user grant-role "$1" "$2"
}

copy_roles() { # FROM-USER TO-USER
  admin user get "$1"
  roles=$(sed -n 's/^Roles: *//p' "$work/output")
  for role in $roles; do admin user grant-role "$2" "$role"; done
}

create_group_user() { # PKI GROUP
  group_password "$1" "$2" >"$work/password"
  create_user "$(group_user "$1" "$2")" "group-$2"
}

# Prometheus lists the application hosts as this user. --install derives the same password from a member's bundle.
create_discovery_user() { # PROXY-PASSWORD-FILE
  derive host-discovery <"$1" >"$work/password"
  create_user host-discovery host-discovery
  admin role grant-permission host-discovery read --prefix /skydns-hosts/
}
