// Clients that check what a proxy gives its host: a rendered template and DNS answers.
#include <functional>
#include <map>
#include <string>

#include "etcd/key_value.h"
#include "tests/sim/system/clients.h"

namespace gatehouse::system_sim {
namespace {

using KeyValues = std::map<std::string, std::string>;
constexpr std::string_view kWebRecords = "/skydns/local/cluster/web/";

// Independent of the product's parser.
std::string port_in_record(const std::string& record) {
  constexpr std::string_view kField = R"("port":)";
  const size_t begin = record.find(kField) + kField.size();
  return record.substr(begin, record.find(',', begin) - begin);
}

std::string expected_instances(const KeyValues& keys) {
  std::string text;
  for (const auto& [key, value] : keys) {
    if (!key.starts_with(kWebRecords)) continue;
    text.append(key, kWebRecords.size()).append(":").append(port_in_record(value)).append(" ");
  }
  return text;
}

std::string expected_file(const KeyValues& keys) {
  std::string text;
  for (const std::string_view prefix : ProxyHost::kTemplatePrefixes) {
    for (const auto& [key, value] : keys) {
      if (!key.starts_with(prefix)) continue;
      text.append(key, prefix.size()).append("=").append(value).append(" ");
    }
    text += '|';
  }
  return text + expected_instances(keys);
}

// Every output must describe the cluster's keys at one revision, and must become current again
// after an incident.
class OutputObserver final : public Client {
 public:
  using Expected = std::string (*)(const KeyValues&);
  // Returns the outputs since the previous call.
  using Poll = std::function<std::vector<std::string>()>;

  OutputObserver(World& world, std::string name, Expected expected, Poll poll)
      : Client(world, /*interval_ms=*/400),
        name_(std::move(name)),
        expected_(expected),
        poll_(std::move(poll)) {}

  std::string describe() const override { return name_; }
  bool recovered(uint64_t since_ms) override {
    follow_ledger();
    return latest_ && (latest_ == current_ || outdated_ms_[*latest_] >= since_ms);
  }

 private:
  void step() override {
    follow_ledger();
    for (std::string& output : poll_()) {
      if (output != current_ && !outdated_ms_.contains(output)) {
        return fail_safety("no revision has the keys of \"" + output + '"');
      }
      latest_ = std::move(output);
      kernel_.count("check/template or DNS answer");
    }
  }

  void follow_ledger() {
    world_.history();
    replay(world_.ledger.at(epoch_).changes);
    while (epoch_ < world_.ledger.epoch()) {
      keys_.clear();
      position_ = 0;
      end_revision(/*at_ms=*/0);
      replay(world_.ledger.at(++epoch_).changes);
    }
  }

  void replay(const std::vector<Change>& changes) {
    while (position_ < changes.size()) {
      const Change& change = changes[position_++];
      etcd::KeyValue pair;
      if (!change.record.empty() && etcd::parse_key_value(change.record, pair)) {
        keys_[change.key] = pair.value;
      } else {
        keys_.erase(change.key);
      }
      if (position_ == changes.size() || changes[position_].revision != change.revision) {
        end_revision(change.seen_ms);
      }
    }
  }

  void end_revision(uint64_t at_ms) {
    outdated_ms_[std::exchange(current_, expected_(keys_))] = at_ms;
  }

  const std::string name_;
  const Expected expected_;
  const Poll poll_;
  size_t epoch_ = 0;
  size_t position_ = 0;  // in the epoch's changes
  KeyValues keys_;
  std::string current_ = expected_(keys_);
  std::map<std::string, uint64_t> outdated_ms_;  // when each former output ceased to be right
  std::optional<std::string> latest_;
};

}  // namespace

std::unique_ptr<Client> make_template_observer(World& world, ProxyHost& proxy) {
  return std::make_unique<OutputObserver>(world, "template of " + proxy.name(), expected_file,
                                          [&proxy] { return proxy.take_rendered_files(); });
}

std::unique_ptr<Client> make_dns_observer(World& world, ProxyHost& proxy) {
  return std::make_unique<OutputObserver>(world, "DNS of " + proxy.name(), expected_instances,
                                          [&proxy] {
                                            proxy.send_dns_query();
                                            return proxy.take_dns_answers();
                                          });
}

}  // namespace gatehouse::system_sim
