# Shell functions that get packages from Debian's archive. Sourced by the build and packaging scripts.
#
#   require_toolchain                  fails unless the compiler and CMake are new enough
#   install_dependencies GROUP...      installs the packages in the arrays GROUP_packages
#   unpack_package PACKAGE DIRECTORY [RELEASE]
#                                      a package's files under DIRECTORY, nothing installed; needs no root
#   find_llhttp                        installs or unpacks llhttp where CMake finds it
#   unpack_prometheus_source           for the static programs, because Debian has no static prometheus-cpp
#
# Nothing here calls apt when nothing is missing. Needs bash; `root` is the top of the source tree.

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)

build_packages=(
  ninja-build libc6-dev binutils pkg-config ccache ca-certificates curl
  libuv1-dev libnghttp2-dev libmbedtls-dev libprotobuf-dev protobuf-compiler libspdlog-dev libfmt-dev
  libyaml-cpp-dev libc-ares-dev nettle-dev prometheus-cpp-dev zlib1g-dev libjemalloc-dev libssl-dev
  libkainjow-mustache-dev rapidjson-dev libzstd-dev libexpat1-dev
)
archive_packages=(libdeflate-tools python3)
source_packages=(dpkg-dev)
arm64_packages=(binutils-aarch64-linux-gnu qemu-user)
optional_packages=()  # skipped if this release of Debian does not have them

say() { printf '%s\n' "$*" >&2; }

# require_version PROGRAM VERSION OLDEST: VERSION is empty if the program is missing.
require_version() {
  [[ -n $2 && $(printf '%s\n' "$2" "$3" | sort -V | head -n 1) == "$3" ]] && return 0
  say "The build needs $1 $3 or later, but found ${2:-none}."
  return 1
}

require_toolchain() {
  local project=$root/CMakeLists.txt compiler macros name=GCC id=GNU macro=__GNUC__ status=0
  read -ra compiler <<<"${CXX:-c++}"
  macros=$("${compiler[@]}" -dM -E -x c++ /dev/null 2>/dev/null) || true
  if [[ $macros == *__clang_major__* ]]; then name=Clang id=Clang macro=__clang_major__; fi
  require_version "$name" "$(sed -n "s/^#define $macro //p" <<<"$macros")" \
    "$(sed -n "s/^set(oldest_$id \(.*\))/\1/p" "$project")" || status=1
  require_version CMake "$(cmake --version 2>/dev/null | sed -n 's/^cmake version //p')" \
    "$(sed -n 's/^cmake_minimum_required(VERSION \(.*\))/\1/p' "$project")" || status=1
  if ((status != 0)); then
    say "Nothing was installed. To get the compiler and CMake from conda-forge, install micromamba, and run:"
    say "  cmake/install-toolchain ~/toolchain && export PATH=~/toolchain/bin:\$PATH"
  fi
  return "$status"
}

# The packages whose code ends up in a statically linked program, except llhttp.
library_packages() { printf '%s\n' "${build_packages[@]}" | grep -e '-dev$' && printf '%s\n' libstdc++6 libgmp-dev; }

is_installed() {
  [[ $(dpkg-query -W -f='${db:Status-Status}' "$1" 2>/dev/null) == installed ]]
}

# installable PACKAGE...: prints those that the package lists offer. A call can take over a second, so ask for all at once.
installable() {
  LC_ALL=C apt-cache policy "$@" 2>/dev/null |
    awk '/^[^ ]/ { name = $1; sub(/:$/, "", name) } $1 == "Candidate:" && $2 != "(none)" { print name }'
}

has_candidate() { [[ -n $(installable "$1") ]]; }

# without_unavailable PACKAGE...: prints them, except for optional ones that this release does not have.
without_unavailable() {
  local package offered
  offered=" $(installable "$@" | xargs) "
  for package in "$@"; do
    if [[ $offered == *" $package "* || " ${optional_packages[*]} " != *" $package "* ]]; then echo "$package"; fi
  done
}

has_package_lists() { [[ -n $(apt-get indextargets 'Identifier: Packages') ]]; }

# as_root COMMAND...: fails with 1 when there is no way to become root without a question.
as_root() {
  if ((EUID == 0)); then
    "$@"
  elif command -v sudo >/dev/null && { [[ -t 0 ]] || sudo -n true 2>/dev/null; }; then
    sudo "$@"
  else
    return 1
  fi
}

# quietly LABEL COMMAND...: the command's output is shown only when it fails.
quietly() {
  local label=$1 log status=0
  shift
  log=$(mktemp)
  "$@" >"$log" 2>&1 || status=$?
  if ((status != 0)); then
    say "$label failed:"
    tail -n 30 "$log" >&2
  fi
  rm -f "$log"
  return "$status"
}

install_dependencies() {
  local wanted=() missing=() package group
  for group in "$@"; do
    if ! declare -p "${group}_packages" &>/dev/null; then say "install_dependencies: unknown group $group" && return 2; fi
    group="${group}_packages[@]"
    wanted+=("${!group}")
  done
  if ! command -v dpkg-query >/dev/null; then
    say "This is not a Debian system; install the equivalents of these packages: ${wanted[*]}"
    return 0
  fi
  for package in "${wanted[@]}"; do
    is_installed "$package" || missing+=("$package")
  done
  # Do not ask for sudo on every run for a package that this release does not have.
  if ((${#missing[@]} > 0)) && has_package_lists; then mapfile -t missing < <(without_unavailable "${missing[@]}"); fi
  if ((${#missing[@]} == 0)); then return 0; fi

  local apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq -o Acquire::Retries=3 -o DPkg::Lock::Timeout=300)
  if ! as_root true; then
    # Optional packages are no reason to stop.
    for package in "${missing[@]}"; do
      [[ " ${optional_packages[*]} " == *" $package "* ]] && continue
      say "Required packages are missing, and sudo is not available. As root, run:"
      say "  apt-get update && apt-get install --no-install-recommends ${missing[*]}"
      return 1
    done
    return 0
  fi
  local available=("${missing[@]}")
  if (($(installable "${missing[@]}" | wc -l) < ${#missing[@]})); then
    quietly "apt-get update" as_root "${apt[@]}" update || return 1
    mapfile -t available < <(without_unavailable "${missing[@]}")
  fi
  if ((${#available[@]} == 0)); then return 0; fi
  say "Installing ${#available[@]} packages: ${available[*]}"
  # A stale package list names files that the archive no longer has: update and try once more before giving up.
  as_root "${apt[@]}" install -y --no-install-recommends "${available[@]}" >/dev/null 2>&1 && return 0
  quietly "apt-get update" as_root "${apt[@]}" update || return 1
  quietly "apt-get install" as_root "${apt[@]}" install -y --no-install-recommends "${available[@]}"
}

# The archive's index may be absent (containers), not ours to refresh (not root) or of another release: then keep a private
# one.
download_package() {
  local package=$1 to=$2 release=${3:-}
  (
    cd "$to" || exit 1
    source /etc/os-release
    if [[ $ID != debian || $release == "${VERSION_CODENAME:-}" ]]; then release=; fi
    [[ -z $release ]] && apt-get -qq download "$package" >/dev/null 2>&1 && exit 0
    state=$root/build/apt${release:+-$release}
    mkdir -p "$state/lists/partial" "$state/cache/archives/partial"
    private=(apt-get -qq -o "Dir::State::Lists=$state/lists" -o "Dir::Cache=$state/cache"
             -o APT::Sandbox::User= -o Acquire::Retries=3)
    if [[ -n $release ]]; then
      # The same mirrors as this system. Those of third parties fail to update, which does no harm.
      apt-get indextargets --no-release-info 'Component: main' \
        --format "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] \$(REPO_URI) $release main" |
        sort -u >"$state/sources.list"
      private+=(-o "Dir::Etc::SourceList=$state/sources.list" -o Dir::Etc::SourceParts=/dev/null
                -o Dir::State::Status=/dev/null -o APT::Default-Release=)
    fi
    updated=$("${private[@]}" update 2>&1) || true
    quietly "apt-get download $package" "${private[@]}" download "$package" || { say "$updated" && exit 1; }
  )
}

unpack_package() {
  local package=$1 to=$2 stage
  [[ -e $to/.unpacked-$package ]] && return 0
  mkdir -p "$to"
  stage=$(mktemp -d "$to/.stage-XXXXXX")
  chmod 755 "$stage"
  if ! download_package "$package" "$stage" "${3:-}" || ! dpkg-deb -x "$stage"/*.deb "$to"; then
    rm -rf "$stage"
    say "Could not fetch the Debian package $package."
    return 1
  fi
  rm -rf "$stage"
  touch "$to/.unpacked-$package"
}

# llhttp is a library of its own from Debian 13. Debian 12 ships its C sources inside node-llhttp, which would pull in
# node.js or clash with one from elsewhere: so only its files are taken, and nothing is installed.
find_llhttp() {
  if ! command -v dpkg-query >/dev/null; then return 0; fi
  if is_installed libllhttp-dev || [[ -e /usr/share/llhttp/llhttp.c ]]; then return 0; fi
  if has_candidate libllhttp-dev && as_root true; then
    quietly "apt-get install libllhttp-dev" as_root env DEBIAN_FRONTEND=noninteractive \
      apt-get -qq install -y --no-install-recommends libllhttp-dev
    return
  fi
  unpack_package node-llhttp "$root/build/deps/llhttp"
}

# The source must be that of the installed headers. Most systems list no sources, so a private index is kept.
unpack_prometheus_source() {
  is_installed prometheus-cpp-dev || return 0
  local to=$root/build/deps/prometheus-cpp state=$root/build/apt-source version
  version=$(dpkg-query -W -f='${source:Version}' prometheus-cpp-dev)
  [[ -e $to/.unpacked-$version ]] && return 0
  install_dependencies source
  rm -rf "$state" "$to"
  mkdir -p "$state/lists/partial" "$state/cache/archives/partial" "${to%/*}"
  apt-get indextargets --no-release-info 'Component: main' \
    --format "deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] \$(REPO_URI) \$(RELEASE) main" |
    sort -u >"$state/sources.list"
  local private=(apt-get -qq -o "Dir::State::Lists=$state/lists" -o "Dir::Cache=$state/cache" -o APT::Sandbox::User=
                 -o Acquire::Retries=3 -o "Dir::Etc::SourceList=$state/sources.list" -o Dir::Etc::SourceParts=/dev/null)
  "${private[@]}" update >/dev/null 2>&1 || true  # the mirrors of third parties fail
  (cd "$state" && quietly "apt-get source prometheus-cpp" "${private[@]}" source "prometheus-cpp=$version") || return 1
  mv "$state"/prometheus-cpp-*/ "$to"
  rm -rf "$state"
  touch "$to/.unpacked-$version"
}
