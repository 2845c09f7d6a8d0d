# Sourced by quickstart for --endpoints: runs only the proxy, in front of an existing cluster. Nothing here writes to the cluster.
# shellcheck disable=SC2154  # quickstart sets these variables

# ask PATH [CURL-FLAG...]: a request to the proxy, as --user.
ask() { curl -s --noproxy '*' --max-time 10 -K "$work/login" "http://$address$1" "${@:2}" || true; }

# For JSON and for curl's configuration file.
quoted() { printf '"%s"' "$(printf %s "$1" | sed 's/["\\]/\\&/g')"; }

# Every byte that is special in a URL or to the shell becomes %XX.
percent_encoded() {
  local LC_ALL=C byte character
  for byte in $(od -An -v -tx1); do
    character=
    if [[ $byte != 00 ]]; then printf -v character %b "\\x$byte"; fi
    if [[ $character == [A-Za-z0-9/._-] ]]; then printf %s "$character"; else printf %%%s "$byte"; fi
  done
}

# What the proxy reports about its members and the cluster, one problem on each line.
problems() { ask '/readyz?verbose' | sed -n 's/^\[!\]//p'; }

wait_for_members() {
  local deadline=$((SECONDS + 10))
  until [[ $(ask /health) == *'"health":"true"'* ]]; do
    all_alive "while it was starting"
    if ((SECONDS > deadline)); then
      local cause="cannot read from $endpoints:"
      if [[ $(ask /metrics) == *$'\netcd_server_has_leader 0'* ]]; then
        cause="the cluster has no quorum; start or reconnect its missing members"
      fi
      fail "$cause"$'\n'"$(ask '/readyz?verbose')"
    fi
    sleep 0.1
  done
}

warn_of_problems() {
  local deadline=$((SECONDS + 3)) problem
  # One member makes the proxy healthy, so it may still be connecting to the others.
  while [[ $(problems) == *' yet'* ]] && ((SECONDS < deadline)); do sleep 0.1; done
  problems | while IFS= read -r problem; do say "quickstart: warning: $problem"; done
}

# --endpoints-auto-sync-interval is no remedy: it would replace the given addresses with advertised ones, which this host may not reach.
warn_of_missing_members() {
  local list voters given
  # A name may stand for all members.
  [[ ${endpoints//localhost/} =~ ^((https?://)?[][0-9.:]*/?,?)+$ ]] || return 0
  list=$(ask /v3/cluster/member/list -d '{}' | tr , '\n')
  voters=$(($(grep -c '"peerURLs"' <<<"$list" || true) - $(grep -c '"isLearner":true' <<<"$list" || true)))
  given=$(ask /proxy/metrics | grep -c '^gatehouse_proxy_upstream_healthy{') || return 0
  if ((given < voters)); then
    say "quickstart: warning: --endpoints lists only $given of $voters members, so the proxy cannot fail over to the others;" \
      "add their client URLs, separated by commas"
  fi
}

# first_key RANGE: prints the response that has it. RANGE is the JSON fields key and range_end.
first_key() { ask /v3/kv/range -d "{$1,\"limit\":1,\"keys_only\":true}"; }

# The ranges that the roles of --user name, one on each line.
granted_ranges() {
  local roles role
  roles=$(ask /v3/auth/user/get -d "{\"name\":$(quoted "$user")}")
  [[ $roles == *'"roles":['* ]] || return 0
  grep -oE '"([^"\\]|\\.)*"' <<<"${roles#*\"roles\":}" | while IFS= read -r role; do
    ask /v3/auth/role/get -d "{\"role\":$role}" | grep -oE '"key":"[^"]*"(,"range_end":"[^"]*")?' || true
  done
}

# Sets `key` to the first key that the user may read, percent-encoded, or to nothing.
find_key() {
  local answer range
  answer=$(first_key '"key":"AA==","range_end":"AA=="')
  case $answer in
    *'"header"'*) ;;
    *'permission denied'*)
      while IFS= read -r range && [[ $answer != *'"kvs"'* ]]; do answer=$(first_key "$range"); done < <(granted_ranges)
      ;;
    *'user name is empty'*) fail "the cluster has authentication enabled; add --user NAME" ;;
    *'authentication failed'*) fail "the cluster rejects the name or password of --user $user" ;;
    *) fail "cannot read a key: ${answer:-no answer}" ;;
  esac
  key=
  if [[ $answer =~ \"key\":\"([^\"]*)\" ]]; then key=$(base64 -d <<<"${BASH_REMATCH[1]}" | percent_encoded); fi
}

# Whether the members report watch progress reliably, which automatic mirrors need.
supports_automatic_mirrors() {
  [[ $(ask /version) =~ \"etcdserver\":\"3\.([45])\.([0-9]+) ]] || return 0
  ((BASH_REMATCH[2] >= (BASH_REMATCH[1] == 4 ? 31 : 13)))
}

choose_demos() {
  local curl='curl -s' metrics="curl -s http://$address/proxy/metrics"
  if [[ -n $user ]]; then curl+=" -K $(printf %q "$work/login")"; fi
  demos=(
    "Cached reads: the proxy answers repeated reads of your key from memory, and counts them as hits"
    "for i in {1..30}; do $curl -o /dev/null 'http://$address/v3/key?key=$key&serializable'; done
  $metrics | grep ^gatehouse_proxy_cache_requests"
    '"hit"\} [1-9][0-9]'

    "A shared watch: three watchers of that key are served by one mirror, which has one watch on a member"
    "(for i in 1 2 3; do $curl -o /dev/null 'http://$address/v3/watch?key=$key&timeout=3s' & done
   sleep 2; $metrics | grep '^gatehouse_proxy_watchers{'; wait)"
    '"mirror"\} 3'
  )
}

serve_existing_cluster() {
  local key
  choose_port 23790 && address=127.0.0.1:$port
  # The password is on no command line of ours, and in no printed command.
  if [[ -n $user ]]; then printf 'user = %s\n' "$(quoted "$user:$password")"; fi >"$work/login"
  GATEHOUSE_PROXY_USER=$user GATEHOUSE_PROXY_PASSWORD=$password \
    start proxy "$proxy" --endpoints="$endpoints" "${tls_flags[@]}" --listen-addr="$address" --data-dir="$work/proxy" \
    --services-track-lost-hosts=false --log-format=console --log-level=warn
  wait_for_members
  find_key

  printf '\nThe proxy serves %s at %s (gRPC and REST). Log: %s\n' "$endpoints" "$address" "$work/proxy.log"
  if [[ ${tls_flags[*]} == *--cert=* ]]; then
    printf 'That address has no TLS, so every user of this host can reach the cluster without a certificate.\n'
  fi
  if ! supports_automatic_mirrors; then
    printf '\nThis etcd is older than 3.5.13 (3.4.31 in the 3.4 series), so the proxy only forwards. See docs/caching.md for --mirror.\n'
  elif [[ -z $key ]]; then
    printf '\nThe cluster has no key that you may read, so there is nothing to cache yet.\n'
  else
    choose_demos
    printf 'Try, in another terminal:\n'
    print_demos
  fi
  printf '\nWeb page: http://%s/ui\n\n' "$address"
  warn_of_problems
  warn_of_missing_members
  if [[ -n $once ]]; then
    check_demos
    return
  fi
  printf 'Press Ctrl-C to stop.\n'
  wait "${pids[0]}" || true
  fail "the proxy exited"
}
