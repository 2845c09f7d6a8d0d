#include "proxy/host/dns/index.h"

#include <algorithm>

#include "common/base/prefix.h"
#include "common/base/text_list.h"
#include "common/codec/proto_fields.h"
#include "etcd/fields.h"

namespace gatehouse::dns {
namespace {

void set_member(keys::Tree& list, const keys::Entry& entry, bool listed) {
  listed ? list.put(keys::EntryRef(entry)) : list.erase(entry.key());
}

template <typename Property>
void set_member(Index::Lists<Property>& lists, const Property& property, const keys::Entry& entry,
                bool listed) {
  const auto list = lists.try_emplace(property).first;
  set_member(list->second, entry, listed);
  if (list->second.size() == 0) lists.erase(list);
}

}  // namespace

int64_t lease_of(const keys::Entry& entry) {
  codec::ProtoFields fields(entry.after_value());
  return fields.next() && fields.number() == etcd::fields::KeyValue::kLease ? fields.int64() : 0;
}

std::string Index::address_prefix(std::string_view address) {
  return std::string(1, static_cast<char>(address.size())).append(address);
}

void Index::update(const keys::Tree& tree) {
  const std::string below = zones_.prefix + '/';
  keys::Tree keys = tree.part({below, prefix_end(below)});
  keys_.diff(keys, [this](const keys::Entry& entry, bool added) { set_listed(entry, added); });
  keys_ = std::move(keys);
}

void Index::set_vicinity(Vicinity vicinity) {
  if (vicinity.interfaces == vicinity_.interfaces) return;
  addresses_.visit(etcd::kAllKeys, [&](const keys::Entry& item) {
    const std::string_view address = item.key().substr(1, static_cast<uint8_t>(item.key()[0]));
    const Vicinity::Distance before = vicinity_.distance(address);
    const Vicinity::Distance after = vicinity.distance(address);
    if (before == after) return true;
    const keys::Entry& entry = *keys_.find(item.key().substr(1 + address.size()));
    set_member(distances_, before, entry, false);
    set_member(distances_, after, entry, true);
    return true;
  });
  vicinity_ = std::move(vicinity);
}

void Index::warn_if_outside_zones(std::string_view key) const {
  Name service;
  const std::string_view path = key.substr(0, key.rfind('/')).substr(zones_.prefix.size());
  for (const std::string_view label : split_at(path, '/')) {
    if (!label.empty() && !service.prepend(label)) return;
  }
  if (zones_.around(service) != nullptr) return;
  LOG_WARN_LIMITED(logger_,
                   "a registered service is outside --dns-zones, and does not resolve here",
                   {"service", service.text()},
                   {"advice", "add its zone, or correct --services-domain on its host"});
}

void Index::set_listed(const keys::Entry& entry, bool listed) {
  const Result<Service> service = parse_service(entry.value());
  if (!service.ok()) {
    if (!listed) return;
    LOG_WARN_LIMITED(logger_, "a DNS key does not hold a valid service record",
                     {"key", entry.key()}, {"error", service.status().message()});
    return;
  }
  const std::string& address = service->address;
  const bool internal = service->name && zones_.around(*service->name) != nullptr;
  // A kept instance has no lease.
  const bool registered = service->in_proxys_form && (lease_of(entry) != 0 || service->keep_s != 0);
  if (registered && listed) warn_if_outside_zones(entry.key());
  const std::pair<Kind, bool> kinds[] = {
      {kHost, service->has_host()},
      {kAddress, !address.empty()},
      {kName, service->name.has_value()},
      {kExternalName, service->name && !internal},
      {kIpv4, address.size() == 4 || internal},
      {kIpv6, address.size() == 16 || internal},
      {kText, !service->text.empty()},
      {kMail, service->mail && service->has_host()},
      {kGrouped, !service->group.empty()},
      {kUnregistered, !registered},
  };
  for (const auto& [kind, applies] : kinds) {
    if (applies) set_member(kinds_[kind], entry, listed);
  }
  const std::string_view path = entry.key().substr(zones_.prefix.size());
  set_member(depths_, static_cast<size_t>(std::ranges::count(path, '/')), entry, listed);
  if (!service->group.empty()) set_member(groups_, service->group, entry, listed);
  set_member(priorities_, service->priority, entry, listed);
  set_member(distances_, vicinity_.distance(address), entry, listed);
  bool unindexed = false;
  for (const std::string& tag : service->tags) {
    // HAProxy queries SRV records only for names that begin with an underscore.
    for (const std::string& label : {fold(tag), '_' + fold(tag)}) {
      if (tags_.contains(label) || (listed && tags_.size() < kMaxTagLists)) {
        set_member(tags_, label, entry, listed);
      } else {
        unindexed = true;
      }
    }
  }
  if (unindexed || !listed) set_member(kinds_[kUnindexedTags], entry, listed);
  if (address.empty()) return;
  const keys::EntryRef key_only =
      keys::make_tombstone(address_prefix(address).append(entry.key()), 0);
  set_member(addresses_, *key_only, listed);
}

}  // namespace gatehouse::dns
