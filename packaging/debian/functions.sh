# shellcheck shell=sh
# Shared by the maintainer scripts, into which the build inserts it.

# install_settings PACKAGE PREVIOUS-VERSION
# The file is not a conffile, because gatehouse-setup rewrites it and dpkg would then ask about it during upgrades. It may
# contain secrets, and systemd reads it as root.
install_settings() {
  settings=/etc/default/$1
  if [ -z "$2" ] && [ ! -e "$settings" ] && [ ! -L "$settings" ]; then
    install -m 0600 "/usr/share/gatehouse/default/$1" "$settings"
  fi
  # Earlier releases made it world-readable. A mode that the administrator sets afterwards stays.
  if dpkg --compare-versions "$2" lt 0.2.0; then
    for file in "$settings" "$settings"@*; do
      if [ -f "$file" ] && [ -n "$(find -L "$file" -perm -o=r)" ] && chmod o= "$file"; then
        echo "$1: $file may contain secrets and is no longer world-readable."
      fi
    done
  fi
}

may_restart() {
  policy=0
  if [ -x /usr/sbin/policy-rc.d ]; then /usr/sbin/policy-rc.d "$1" restart || policy=$?; fi
  [ "$policy" != 101 ]
}

# list_units STATES PATTERN...
list_units() {
  states=$1
  shift
  systemctl list-units --plain --no-legend --full --state="$states" "$@" | cut -d ' ' -f 1
}

# purge_certificates NAME...: deletes those that `gatehouse-setup --install` wrote, and the CAs' with the last of them.
purge_certificates() {
  [ -e /etc/gatehouse/bundle-id ] || [ -e /etc/gatehouse/bundle-id.pending ] || return 0
  for name in "$@"; do rm -f "/etc/gatehouse/tls/$name.crt" "/etc/gatehouse/tls/$name.key" "/etc/gatehouse/tls/$name".*.old; done
  for name in "$@"; do rm -f "/etc/gatehouse/tls/$name.token.key" "/etc/gatehouse/tls/$name.crl" "/etc/gatehouse/tls/$name.account.pending"; done
  for name in "$@"; do rm -f "/etc/gatehouse/tls/$name.password" "/etc/gatehouse/tls/$name".*.new; done
  if ! ls /etc/gatehouse/tls/*.key >/dev/null 2>&1; then
    rm -f /etc/gatehouse/tls/ca.crt /etc/gatehouse/tls/peer-ca.crt /etc/gatehouse/tls/ca.crt.old /etc/gatehouse/tls/peer-ca.crt.old
    rm -f /etc/gatehouse/tls/withdrawals /etc/gatehouse/tls/ca.crl /etc/gatehouse/tls/peer-ca.crl /etc/gatehouse/tls/ca.crl.old /etc/gatehouse/tls/peer-ca.crl.old
    rm -f /etc/gatehouse/bundle-id /etc/gatehouse/bundle-id.pending
    rmdir /etc/gatehouse/tls /etc/gatehouse 2>/dev/null || true
  fi
}
