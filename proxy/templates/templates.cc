#include "proxy/templates/templates.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "proxy/local_services/record.h"
#include "proxy/upstream/prefix_copy.h"

namespace gatehouse::templates {

// Follows the inputs of one template. Its RenderedFile lives as long as it does.
class Templates::Feed {
 public:
  Feed(Templates& owner, const TemplateDeclaration& declared)
      : owner_(owner), declared_(declared), timer_(owner.upstream_.executor(), [this] { send(); }) {
    owner.thread_[0].post([&owner, declared] {
      owner.files_.try_emplace(declared.destination, owner.context_, declared);
    });
    const Options& options = owner.options_;
    const auto on_change = [this] {
      if (!timer_.armed()) timer_.arm(kGatherMs);
    };
    if (!declared.keys.empty()) {
      keys_.emplace(owner.upstream_, options.key_namespace + declared.keys, on_change);
    }
    for (const std::string& name : declared.services) {
      services_.try_emplace(
          name, owner.upstream_,
          local_services::service_key(options.service_prefix, options.service_domain, name),
          on_change);
    }
  }

  ~Feed() {
    owner_.thread_[0].post(
        [&files = owner_.files_, path = declared_.destination] { files.erase(path); });
  }

  const TemplateDeclaration& declared() const { return declared_; }

 private:
  // A burst of changes costs one copy of the input.
  static constexpr uint64_t kGatherMs = 100;

  void send() {
    Input input;
    if (keys_) {
      if (!keys_->listed()) return;
      input.keys = keys_->values();
      input.error = keys_->refusal();
    }
    for (const auto& [name, copy] : services_) {
      if (!copy.listed()) return;
      input.services[name] = copy.values();
      if (input.error.ok()) input.error = copy.refusal();
    }
    owner_.thread_[0].post(
        [&files = owner_.files_, path = declared_.destination, input = std::move(input)]() mutable {
          files.at(path).set_input(std::move(input));
        });
  }

  Templates& owner_;
  const TemplateDeclaration declared_;
  env::Timer timer_;
  std::optional<upstream::PrefixCopy> keys_;
  std::map<std::string, upstream::PrefixCopy> services_;  // by name
};

Templates::Templates(upstream::Upstream& upstream, Options options, metrics::Registry& registry)
    : upstream_(upstream),
      options_(std::move(options)),
      metrics_(registry),
      context_{thread_[0], commands_, metrics_, upstream.logger()} {}

Templates::~Templates() {
  feeds_.clear();
  thread_.join();
}

void Templates::declare(const std::vector<TemplateDeclaration>& declared) {
  std::erase_if(feeds_, [&](const auto& feed) {
    return std::find(declared.begin(), declared.end(), feed.second->declared()) == declared.end();
  });
  for (const TemplateDeclaration& each : declared) {
    std::unique_ptr<Feed>& feed = feeds_[each.destination];
    if (!feed) feed = std::make_unique<Feed>(*this, each);
  }
}

}  // namespace gatehouse::templates
