#include "proxy/host/dns/look_up.h"

#include <algorithm>
#include <map>
#include <optional>
#include <random>
#include <unordered_set>
#include <utility>

#include "common/codec/fixed.h"
#include "proxy/host/dns/directory.h"

namespace gatehouse::dns {

namespace {

using codec::append_big_endian;

constexpr size_t kMaxAliases = 8;
// This many SRV or MX records fit in a TCP response, however long their targets are.
constexpr size_t kAlwaysFit = 200;

Type address_type(const Service& service) {
  return service.address.size() == 4 ? Type::kA : Type::kAaaa;
}

std::string text_data(std::string_view text) {
  constexpr size_t kPiece = 255;
  std::string data;
  do {
    const std::string_view piece = text.substr(0, kPiece);
    data += static_cast<char>(piece.size());
    data += piece;
    text.remove_prefix(piece.size());
  } while (!text.empty());
  return data;
}

// "db.cluster.local" of "_near.db.cluster.local".
std::optional<Name> behind_near_label(const Name& name) {
  constexpr std::string_view kNear = "\5_near";
  size_t at = kNear.size();
  if (fold(std::string_view(name.wire()).substr(0, at)) != kNear) return std::nullopt;
  return Name::read(name.wire(), at);
}

bool is_protocol(std::string_view label) { return fold(label) == "_tcp" || fold(label) == "_udp"; }

uint16_t priority_of(const Record& record) {
  const bool has_one = record.type == Type::kSrv || record.type == Type::kMx;
  return has_one ? codec::load_big_endian<uint16_t>(record.data.data()) : uint16_t{0};
}

bool has_several_priorities(const std::vector<Record>& records) {
  return std::ranges::adjacent_find(records, std::not_equal_to(), priority_of) != records.end();
}

class LookUp {
 public:
  LookUp(const Index& index, int64_t revision, const log::Logger& logger, uint32_t seed)
      : zones_(index.zones()),
        vicinity_(index.vicinity()),
        revision_(revision),
        logger_(logger),
        directory_(index, seed) {}

  Answer run(const Query& query) {
    const Question& question = *query.question;
    if (zones_.around(question.name) == nullptr || question.record_class != kInternet) {
      response_.rcode = Rcode::kRefused;
      return {.response = std::move(response_)};
    }
    response_.authoritative = true;
    Name owner = question.name;
    const std::optional<Name> near = behind_near_label(owner);
    const Selection selection{.type = question.type, .near = near.has_value()};
    Services services = directory_.find(near ? *near : owner, selection);
    if (!services.exists) services = find_by_service_name(near ? *near : owner, selection);
    if (!services.exists) services = find_by_tags(near ? *near : owner, selection);
    if (!services.exists) services = find_by_address(question);
    if (question.type == Type::kA || question.type == Type::kAaaa) {
      follow_aliases(owner, selection, services);
    }
    if (near) sort_by_distance(services.all, query.id);
    const Name* const zone = zones_.around(owner);
    const size_t aliases = response_.answers.size();
    if (zone != nullptr) add_answers(question.type, owner, *zone, std::move(services.all));
    response_.ttl_s = leases_.size() > kMaxLeasesPerAnswer ? std::min(ttl_s_, kShortTtlS) : ttl_s_;
    bool reusable = !near && !directory_.sampled();
    std::vector<Record>& answers = response_.answers;
    if (answers.size() > kAlwaysFit && has_several_priorities(answers)) {
      // Truncation must not remove the best.
      const size_t first = near ? 0 : query.id % answers.size();
      std::rotate(answers.begin(), answers.begin() + static_cast<ptrdiff_t>(first), answers.end());
      std::ranges::stable_sort(answers, {}, priority_of);
      reusable = false;
    } else if (answers.size() > aliases) {
      if (!near) response_.unordered = answers.size() - aliases;
    } else if (directory_.exhausted()) {
      LOG_WARN_LIMITED(logger_, "a DNS query examines too many keys; answering SERVFAIL",
                       {"name", question.name.text()});
      return {.response = {.rcode = Rcode::kServFail}};
    } else if (zone != nullptr) {
      response_.authority.push_back(soa(*zone));
      response_.ttl_s = std::min(ttl_s_, kNegativeTtlS);
      if (!services.exists && owner != *zone) response_.rcode = Rcode::kNxDomain;
    }
    if (response_.ttl_s <= kShortTtlS) leases_.clear();
    return {std::move(response_), std::move(leases_), reusable, directory_.take_paths()};
  }

 private:
  Services find_by_service_name(const Name& name, Selection selection) {
    const std::vector<std::string_view> labels = name.labels();
    if (labels.size() < 2) return {};
    // Resolvers that ask label by label take NXDOMAIN to cover all names below (RFC 8020).
    if (is_protocol(labels[0])) return {.exists = true};
    if (!labels[0].starts_with('_') || !is_protocol(labels[1])) return {};
    size_t at = labels[0].size() + labels[1].size() + 2;
    std::optional<Name> service = Name::read(name.wire(), at);
    if (!service || !service->prepend(labels[0].substr(1))) return {};
    selection.direct = true;
    declared_weights_ = true;
    return directory_.find(*service, selection);
  }

  // A tag may have dots. The name exists whenever the service does, also without any match,
  // because a longer name may match (RFC 8020).
  Services find_by_tags(const Name& name, Selection selection) {
    std::string pending;
    size_t offset = 0;
    size_t service_offset = 0;
    for (const std::string_view label : name.labels()) {
      offset += label.size() + 1;
      if (fold(label) == "_tag") {
        selection.tags.push_back(std::exchange(pending, ""));
        service_offset = offset;
      } else {
        pending.append(pending.empty() ? "" : ".").append(fold(label));
      }
    }
    if (selection.tags.empty()) return {};
    const std::optional<Name> service = Name::read(name.wire(), service_offset);
    if (!service || zones_.around(*service) == nullptr) return {};
    selection.direct = true;
    Services services = directory_.find(*service, selection);
    if (!services.exists) services = find_by_service_name(*service, std::move(selection));
    return services;
  }

  Services find_by_address(const Question& question) {
    const std::string address = question.name.reversed_address();
    if (address.empty()) return {};
    Services services = directory_.find_names_of(address);
    if (question.type != Type::kPtr) services.all.clear();
    return services;
  }

  // Equally near ones come in another order for each seed. Clients of SRV go by priority, not by
  // order.
  void sort_by_distance(std::vector<Found>& all, uint16_t seed) const {
    const auto distance = [&](const Found& each) {
      return vicinity_.distance(each.service.address);
    };
    std::shuffle(all.begin(), all.end(), std::mt19937(seed));
    std::stable_sort(all.begin(), all.end(),
                     [&](const Found& a, const Found& b) { return distance(a) < distance(b); });
    for (Found& each : all) {
      const int priority = each.service.priority * Vicinity::kDistances + distance(each);
      each.service.priority = static_cast<uint16_t>(std::min(priority, int{UINT16_MAX}));
    }
  }

  // The service whose host the name is another name of, if it is no more than that. One is followed
  // to its end; several of other zones nobody could put together, and the first must do.
  const Found* alias_of(const Name& owner, const std::vector<Found>& all) const {
    const Found* alias = nullptr;
    size_t hosts = 0;
    bool ours = false;
    for (const Found& each : all) {
      if (!each.service.has_host()) continue;
      if (!each.service.name || *each.service.name == owner) return nullptr;
      if (++hosts == 1) alias = &each;
      ours = ours || zones_.around(*each.service.name) != nullptr;
    }
    return hosts == 1 || !ours ? alias : nullptr;
  }

  // To the name that has more, or is not ours.
  void follow_aliases(Name& owner, const Selection& selection, Services& services) {
    for (size_t i = 0; i < kMaxAliases; ++i) {
      const Found* const alias = alias_of(owner, services.all);
      if (alias == nullptr) return;
      const Name target = *alias->service.name;
      add(response_.answers, owner, Type::kCname, target.wire(), *alias);
      owner = target;
      if (zones_.around(owner) == nullptr) return;
      services = directory_.find(owner, selection);
    }
  }

  void add_answers(Type type, const Name& owner, const Name& zone, std::vector<Found> all) {
    switch (type) {
      case Type::kA:
      case Type::kAaaa:
        return add_addresses(std::move(all), owner, type, response_.answers);
      case Type::kCname:
        if (const Found* const alias = alias_of(owner, all)) {
          add(response_.answers, owner, type, alias->service.name->wire(), *alias);
        }
        return;
      case Type::kSrv:
      case Type::kMx:
        return add_targets(all, owner, type);
      case Type::kNs: {
        Name servers = zone;
        if (owner != zone || !servers.prepend("dns") || !servers.prepend("ns")) return;
        return add_targets(directory_.find(servers, {}).all, owner, type);
      }
      case Type::kSoa:
        if (owner != zone) return;
        response_.answers.push_back(soa(zone));
        ttl_s_ = kNegativeTtlS;
        return;
      case Type::kTxt:
        for (const Found& each : all) {
          if (each.service.text.empty()) continue;
          add(response_.answers, owner, type, text_data(each.service.text), each);
        }
        return;
      case Type::kPtr:
        for (const Found& each : all) {
          if (!each.service.name) continue;
          add(response_.answers, owner, type, each.service.name->wire(), each);
        }
        return;
      default:
        return;
    }
  }

  // Those of the services and of all that their host names lead to, as the owner's own. Without a
  // type: both.
  void add_addresses(std::vector<Found> all, const Name& owner, std::optional<Type> type,
                     std::vector<Record>& to) {
    std::vector<Name> names;
    std::unordered_set<std::string> followed;
    for (size_t next = 0;; ++next) {
      for (const Found& each : all) {
        const Service& service = each.service;
        const Type own_type = address_type(service);
        if (!service.address.empty() && own_type == type.value_or(own_type)) {
          add(to, owner, own_type, service.address, each);
        }
        if (!service.name || zones_.around(*service.name) == nullptr ||
            !followed.insert(service.name->folded()).second) {
          continue;
        }
        heed_ttl(each);
        names.push_back(*service.name);
      }
      if (next == names.size() || to.size() >= Directory::kMaxServices) return;
      all = directory_.find(names[next], {.type = type.value_or(Type::kAny)}).all;
    }
  }

  // SRV, MX or NS, and the addresses of where they point.
  void add_targets(const std::vector<Found>& all, const Name& owner, Type type) {
    std::unordered_set<std::string> followed;
    std::map<uint16_t, uint64_t> weights;  // by priority
    for (const Found& each : all) {
      if (each.service.has_host()) weights[each.service.priority] += each.service.weight;
    }
    for (const Found& each : all) {
      const Service& service = each.service;
      if (!service.has_host() || (type == Type::kMx && !service.mail)) continue;
      const std::optional<Name> target = service.name ? service.name : each.own_name();
      if (!target) continue;
      std::string data;
      if (type != Type::kNs) append_big_endian(data, service.priority);
      if (type == Type::kSrv) {
        const uint64_t percent = uint64_t{100} * service.weight / weights[service.priority];
        const uint64_t weight = declared_weights_ ? service.weight : percent;
        append_big_endian(data, static_cast<uint16_t>(std::clamp<uint64_t>(weight, 1, UINT16_MAX)));
        append_big_endian(data, service.port);
      }
      add(response_.answers, owner, type, data + target->wire(), each);
      if (!service.name) {
        add(response_.additional, *target, address_type(service), service.address, each);
      } else if (zones_.around(*target) != nullptr && followed.insert(target->folded()).second) {
        add_addresses(directory_.find(*target, {}).all, *target, std::nullopt,
                      response_.additional);
      }
    }
  }

  void add(std::vector<Record>& to, const Name& owner, Type type, std::string data,
           const Found& from) {
    heed_ttl(from);
    std::string record = owner.folded();
    append_big_endian(record, static_cast<uint16_t>(type));
    record += data;
    if (seen_.insert(std::move(record)).second) to.push_back({owner, type, std::move(data)});
  }

  void heed_ttl(const Found& found) {
    ttl_s_ = std::min(ttl_s_, found.service.ttl_s);
    if (found.lease != 0 && leases_.size() <= kMaxLeasesPerAnswer &&
        std::ranges::count(leases_, found.lease) == 0) {
      leases_.push_back(found.lease);
    }
  }

  Record soa(const Name& zone) const {
    Name server = zone;
    Name mail = zone;
    if (server.prepend("dns")) server.prepend("ns");
    mail.prepend("hostmaster");
    std::string data = server.wire() + mail.wire();
    append_big_endian(data, static_cast<uint32_t>(revision_));  // the serial number
    for (const uint32_t seconds : {7200, 1800, 86400}) append_big_endian(data, seconds);
    append_big_endian(data, kNegativeTtlS);
    return {zone, Type::kSoa, std::move(data)};
  }

  const Zones& zones_;
  const Vicinity& vicinity_;
  const int64_t revision_;
  const log::Logger& logger_;
  Directory directory_;
  bool declared_weights_ = false;
  Response response_;
  uint32_t ttl_s_ = UINT32_MAX;
  std::vector<int64_t> leases_;
  std::unordered_set<std::string> seen_;  // records
};

}  // namespace

Answer look_up(const Query& query, const Index& index, int64_t revision, const log::Logger& logger,
               uint32_t seed) {
  const auto run = [&](const Query& asked) {
    return LookUp(index, revision, logger, seed).run(asked);
  };
  if (query.question->type != Type::kAny) return run(query);
  // One of the name's record sets answers ANY (RFC 8482 section 4.1).
  Query specific = query;
  Answer answer;
  for (const Type type : {Type::kA, Type::kAaaa, Type::kPtr, Type::kSrv, Type::kTxt, Type::kSoa}) {
    specific.question->type = type;
    answer = run(specific);
    if (!answer.response.answers.empty() || answer.response.rcode != Rcode::kNoError) break;
  }
  return answer;
}

}  // namespace gatehouse::dns
