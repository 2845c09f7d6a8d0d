# Adds the package groups of the tests to cmake/dependencies.sh: `tests`, and one for each stage that needs more.

source "$(dirname "${BASH_SOURCE[0]}")/../../cmake/dependencies.sh"

test_packages=(
  python3 python3-yaml openssl nghttp2-client libgrpc++-dev protobuf-compiler-grpc libgtest-dev libgmock-dev
  libcli11-dev iproute2 bind9-dnsutils dnsmasq-base git procps groff-base strace systemd zstd
)
# Not every release of Debian has these. Tests that need a missing one are skipped.
optional_test_packages=(clang-format-14 clang-tidy-22 python3-grpcio python3-etcd3 python3-pip shellcheck)
fuzz_packages=(clang-14 libclang-rt-14-dev)
browser_packages=(chromium)
s3_packages=(python3-botocore)
chroot_packages=(debootstrap dpkg-dev file)
# A JDK or Node.js from another source serves as well, and Debian's packages may conflict with it.
clients_packages=(python3-pip)
command -v javac >/dev/null || clients_packages+=(default-jdk-headless)
command -v mvn >/dev/null || clients_packages+=(maven)
command -v npm >/dev/null || optional_test_packages+=(nodejs npm)  # for ESLint and the Node.js client
optional_packages=(
  "${optional_test_packages[@]}" "${fuzz_packages[@]}" "${browser_packages[@]}" "${chroot_packages[@]}" "${clients_packages[@]}"
  "${s3_packages[@]}"
)

tests_packages=("${test_packages[@]}" "${optional_test_packages[@]}")
image_packages=(umoci dnsmasq-base)
guest_packages=(qemu-system-x86 qemu-utils e2fsprogs openssh-client)
