# The part of --bundles that writes DIR/group-NAME.tar. These hosts are not trusted, so it has no secret except the group's own.
# shellcheck disable=SC2154  # bundles.sh sets the variables

stage_group_bundles() {
  staged_groups=
  for group in $(group_names); do
    # A new key needs a new user, and --bundles does not contact the cluster.
    if ! has_group_key "$dir/pki" "$group"; then
      rm -f "$dir/group-$group.tar"
      warn "the group $group has no certificate, and so no bundle. Run: gatehouse-setup --bundles $dir --group $group"
      continue
    fi
    if ! gatehousectl cert inspect --dir "$dir/pki" "client-group-$group" >"$work/report" || ! grep -q ' no user; serial ' "$work/report"; then
      fail "the certificate of the group $group must be valid and name no user. Renew or revoke it:
$(cat "$work/report")"
    fi
    stage=$work/group-$group staged_groups="$staged_groups group-$group"
    mkdir "$stage"
    cp "$work/trust/ca.crt" "$work/optional/withdrawals" "$stage"
    for suffix in crt key; do cp "$dir/pki/client-group-$group.$suffix" "$stage/proxy.$suffix"; done
    echo "$group" >"$stage/group"
    cat >"$stage/gatehouse-proxy" <<END
GATEHOUSE_PROXY_ENDPOINTS=$endpoints
GATEHOUSE_PROXY_USER=$(group_user "$dir/pki" "$group")
GATEHOUSE_PROXY_PASSWORD=$(group_password "$dir/pki" "$group")
END
  done
}

write_group_bundles() {
  for name in $staged_groups; do
    echo "$name $token $serial" >"$work/$name/bundle-id"
    (cd "$work/$name" && sha256sum -- * >../SHA256SUMS && mv ../SHA256SUMS . && tar -cf ../bundle.tar -- *)
    write "$dir/$name.tar" <"$work/bundle.tar"
  done
}
