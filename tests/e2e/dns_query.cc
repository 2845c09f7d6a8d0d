// One question by c-ares, as programs ask it: by UDP, and by TCP where the answer is truncated.
//
//   dns_query SERVER NAME A|AAAA|SRV|TXT [tcp]
//
// Prints c-ares's word for the outcome, then a record a line: "10.0.0.1 60" with its TTL, "10 50
// 8080 x1.db.cluster.local" (priority, weight, port, target), or a text.
#define CARES_NO_DEPRECATED  // as in common/loop/dns_client.cc

#include <ares.h>
#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <sys/select.h>

#include <cstdio>
#include <cstring>
#include <map>
#include <string>
#include <string_view>

#include "common/base/check.h"

namespace {

using Reply = std::pair<unsigned char*, int>;

void print_address(int family, const void* address, int ttl) {
  char text[INET6_ADDRSTRLEN];
  std::printf("%s %d\n", inet_ntop(family, address, text, sizeof(text)), ttl);
}

void print_a(const Reply& reply) {
  ares_addrttl found[4096];
  int count = 4096;
  CHECK(ares_parse_a_reply(reply.first, reply.second, nullptr, found, &count) == ARES_SUCCESS);
  for (int i = 0; i < count; ++i) print_address(AF_INET, &found[i].ipaddr, found[i].ttl);
}

void print_aaaa(const Reply& reply) {
  ares_addr6ttl found[4096];
  int count = 4096;
  CHECK(ares_parse_aaaa_reply(reply.first, reply.second, nullptr, found, &count) == ARES_SUCCESS);
  for (int i = 0; i < count; ++i) print_address(AF_INET6, &found[i].ip6addr, found[i].ttl);
}

void print_srv(const Reply& reply) {
  ares_srv_reply* found = nullptr;
  CHECK(ares_parse_srv_reply(reply.first, reply.second, &found) == ARES_SUCCESS);
  for (const ares_srv_reply* each = found; each != nullptr; each = each->next) {
    std::printf("%d %d %d %s\n", each->priority, each->weight, each->port, each->host);
  }
  ares_free_data(found);
}

void print_txt(const Reply& reply) {
  ares_txt_reply* found = nullptr;
  CHECK(ares_parse_txt_reply(reply.first, reply.second, &found) == ARES_SUCCESS);
  for (const ares_txt_reply* each = found; each != nullptr; each = each->next) {
    std::printf("%.*s\n", static_cast<int>(each->length), reinterpret_cast<char*>(each->txt));
  }
  ares_free_data(found);
}

struct Asked {
  int type;
  void (*print)(const Reply& reply);
};

const std::map<std::string_view, Asked> kTypes = {{"A", {ns_t_a, print_a}},
                                                  {"AAAA", {ns_t_aaaa, print_aaaa}},
                                                  {"SRV", {ns_t_srv, print_srv}},
                                                  {"TXT", {ns_t_txt, print_txt}}};

void on_reply(void* data, int status, int, unsigned char* bytes, int size) {
  std::printf("%s\n", ares_strerror(status));
  if (status == ARES_SUCCESS) static_cast<const Asked*>(data)->print({bytes, size});
}

}  // namespace

int main(int argc, char** argv) {
  const auto asked = argc < 4 ? kTypes.end() : kTypes.find(argv[3]);
  if (asked == kTypes.end()) {
    std::fprintf(stderr, "usage: dns_query SERVER NAME A|AAAA|SRV|TXT [tcp]\n");
    return 2;
  }
  CHECK(ares_library_init(ARES_LIB_INIT_ALL) == ARES_SUCCESS);
  ares_options options{};
  // Refusals and failures are outcomes, too; else it would ask another server.
  options.flags = ARES_FLAG_NOCHECKRESP | (argc > 4 ? ARES_FLAG_USEVC : 0);
  options.timeout = 5'000;
  options.tries = 3;
  ares_channel channel = nullptr;
  CHECK(ares_init_options(&channel, &options,
                          ARES_OPT_FLAGS | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES) == ARES_SUCCESS);
  CHECK(ares_set_servers_ports_csv(channel, argv[1]) == ARES_SUCCESS);
  ares_query(channel, argv[2], ns_c_in, asked->second.type, on_reply,
             const_cast<Asked*>(&asked->second));
  for (;;) {
    fd_set readable;
    fd_set writable;
    FD_ZERO(&readable);
    FD_ZERO(&writable);
    const int count = ares_fds(channel, &readable, &writable);
    if (count == 0) break;
    timeval limit{};
    select(count, &readable, &writable, nullptr, ares_timeout(channel, nullptr, &limit));
    ares_process(channel, &readable, &writable);
  }
  ares_destroy(channel);
  ares_library_cleanup();
  return 0;
}
