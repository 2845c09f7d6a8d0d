// A static program must not load the host's shared libraries, which were built for another glibc.
// Two of the host's configuration files could make it do so, and both are ignored.
#include <netdb.h>
#include <nss.h>
#include <openssl/crypto.h>
#include <strings.h>

#include <initializer_list>

namespace {

__attribute__((constructor)) void disable_host_modules() {
  // /etc/nsswitch.conf names modules such as myhostname and sss. "files" and "dns" are built in.
  __nss_configure_lookup("hosts", "files dns");
  for (const char* database : {"services", "passwd", "group"}) {
    __nss_configure_lookup(database, "files");
  }
  // openssl.cnf names providers and engines.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
}

}  // namespace

// The default URLs use "localhost", which some hosts resolve only with the myhostname module. The
// linker's --wrap option sends all calls of getaddrinfo() here.
decltype(getaddrinfo) resolve_with_glibc asm("__real_getaddrinfo");
decltype(getaddrinfo) resolve_with_localhost asm("__wrap_getaddrinfo");

int resolve_with_localhost(const char* host, const char* service, const addrinfo* hints,
                           addrinfo** found) {
  const int error = resolve_with_glibc(host, service, hints, found);
  const bool numeric = hints != nullptr && (hints->ai_flags & AI_NUMERICHOST) != 0;
  if (error == 0 || numeric || host == nullptr || strcasecmp(host, "localhost") != 0) return error;
  return resolve_with_glibc("127.0.0.1", service, hints, found);
}
