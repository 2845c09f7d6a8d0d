# Adds the package groups of the tests to cmake/dependencies.sh: `tests`, and one for each stage that needs more.

source "$(dirname "${BASH_SOURCE[0]}")/../../cmake/dependencies.sh"

# require_declared "COMMAND": fails if a stage of tests/run calls this prerequisite without having declared it.
require_declared() {
  [[ ! -v GATEHOUSE_STAGE_NEEDS || :$GATEHOUSE_STAGE_NEEDS: == *:"$1":* ]] && return 0
  say "This stage does not list '$1' in its needs. Move the test in tests/table.toml."
  return 1
}

test_packages=(
  openssl nghttp2-client libgrpc++-dev protobuf-compiler-grpc libgtest-dev libgmock-dev
  libcli11-dev iproute2 bind9-dnsutils dnsmasq-base git jq procps groff-base strace systemd zstd
)
# Not every release of Debian has these. Tests that need a missing one are skipped.
optional_test_packages=(python3-etcd3)
lint_packages=(clang-22 clang-format-22 clang-tidy-22 shellcheck)
fuzz_packages=(clang-22 libclang-rt-22-dev llvm-22)  # llvm-22 puts names in the stack traces
browser_packages=(chromium)
network_packages=(nftables)
chroot_packages=(debootstrap dpkg-dev file)
optional_packages=(
  "${optional_test_packages[@]}" "${fuzz_packages[@]}" "${browser_packages[@]}" "${chroot_packages[@]}"
  "${lint_packages[@]}"
)

tests_packages=("${test_packages[@]}" "${optional_test_packages[@]}")
image_packages=(umoci dnsmasq-base busybox-static)
guest_packages=(qemu-system-x86 qemu-utils e2fsprogs openssh-client)
