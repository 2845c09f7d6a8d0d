// Index: the service records of a mirror, by each property that a query selects them by.
//
// Every list is a tree that shares the mirror's entries. The records of a name are one key range in
// it, so they can be counted, and read from any position, in logarithmic time.
//
// Thread: one.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "common/log/log.h"
#include "proxy/host/dns/service.h"
#include "proxy/host/dns/vicinity.h"
#include "proxy/host/dns/zones.h"
#include "proxy/keys/tree.h"

namespace gatehouse::dns {

// 0: none.
int64_t lease_of(const keys::Entry& entry);

class Index {
 public:
  enum Kind : uint8_t {
    kHost,          // any host
    kAddress,       // an IP address
    kName,          // a host name
    kExternalName,  // a host name outside the zones
    kIpv4,          // an IPv4 address, or a host name in the zones, which may lead to one
    kIpv6,          // the same for IPv6
    kText,
    kMail,
    kGrouped,
    kUnregistered,   // no proxy has registered it
    kUnindexedTags,  // it has a tag for which there was no room in tags()
    kKinds,
  };
  // A list takes a hundred times the bytes of a short tag, and any host can write records.
  static constexpr size_t kMaxTagLists = 50'000;

  // None of the lists is empty.
  template <typename Property>
  struct Lists : std::map<Property, keys::Tree> {
    const keys::Tree& of(const Property& property) const {
      static const keys::Tree none;
      const auto found = this->find(property);
      return found == this->end() ? none : found->second;
    }
  };

  // `zones` outlives the index.
  Index(const Zones& zones, log::Logger logger) : zones_(zones), logger_(std::move(logger)) {}

  // Follows the mirror, in time proportional to what has changed. Logs invalid records.
  void update(const keys::Tree& tree);
  void set_vicinity(Vicinity vicinity);

  const Zones& zones() const { return zones_; }
  const Vicinity& vicinity() const { return vicinity_; }
  // All keys below the prefix. The lists have only those with valid records.
  const keys::Tree& keys() const { return keys_; }
  const keys::Tree& of_kind(Kind kind) const { return kinds_[kind]; }
  const Lists<size_t>& depths() const { return depths_; }   // slashes after the prefix
  const Lists<std::string>& tags() const { return tags_; }  // lowercase; also with a leading "_"
  const Lists<std::string>& groups() const { return groups_; }
  const Lists<uint16_t>& priorities() const { return priorities_; }
  const Lists<Vicinity::Distance>& distances() const { return distances_; }
  // The key of each entry is address_prefix() followed by the key of a record with that address.
  // A tree per address would take several times the memory.
  const keys::Tree& addresses() const { return addresses_; }
  static std::string address_prefix(std::string_view address);

 private:
  void warn_if_outside_zones(std::string_view key) const;
  void set_listed(const keys::Entry& entry, bool listed);

  const Zones& zones_;
  const log::Logger logger_;
  Vicinity vicinity_;
  keys::Tree keys_;
  std::array<keys::Tree, kKinds> kinds_;
  Lists<size_t> depths_;
  Lists<std::string> tags_;
  Lists<std::string> groups_;
  Lists<uint16_t> priorities_;
  Lists<Vicinity::Distance> distances_;
  keys::Tree addresses_;
};

}  // namespace gatehouse::dns
