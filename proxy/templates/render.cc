#include "proxy/templates/render.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <kainjow/mustache.hpp>
#include <optional>
#include <string_view>
#include <utility>

#include "common/base/saved_text.h"
#include "common/env/whole_file.h"
#include "common/net/address.h"
#include "proxy/dns/service.h"

namespace gatehouse::templates {
namespace {

namespace mustache = kainjow::mustache;

constexpr size_t kMaxSourceBytes = size_t{1024} * 1024;

// The syntax of the file is unknown, so what a service says of itself keeps only the characters
// that end no word, string or line in any.
std::string as_one_word(std::string_view text) {
  constexpr std::string_view kHarmless = "-_.:/=@+";
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string word;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (std::isalnum(byte) != 0 || kHarmless.find(c) != std::string_view::npos) {
      word += c;
    } else {
      word += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return word;
}

std::optional<mustache::data> instance_of(const std::string& name, const std::string& record) {
  const Result<dns::Service> service = dns::parse_service(record);
  if (!service.ok() || !service->has_host()) return std::nullopt;
  const std::string host = service->host_text();
  if (host.empty() || host != as_one_word(host)) return std::nullopt;
  mustache::list tags;
  for (const std::string& tag : service->tags) tags.emplace_back(as_one_word(tag));
  const net::Address address{.host = host, .port = service->port};
  return mustache::data(mustache::object{
      {"instance", as_one_word(name)},
      {"host", host},
      {"port", std::to_string(service->port)},
      {"address", service->port == 0 ? host : address.to_string()},
      {"priority", std::to_string(service->priority)},
      {"weight", std::to_string(service->weight)},
      {"text", as_one_word(service->text)},
      {"tags", tags},
  });
}

// For lists with commas in between.
mustache::data with_last_marked(mustache::list items) {
  for (mustache::data& item : items) item.set("last", &item == &items.back());
  return mustache::data(items);
}

// The library splits names at their dots, which keys and services have, too, and renders a misspelt
// name as nothing.
class Names final : public mustache::context<std::string> {
 public:
  explicit Names(const Input& input) {
    mustache::list keys;
    for (const auto& [name, value] : input.keys) {
      whole_.set("key." + name, value);
      keys.emplace_back(mustache::object{{"name", name}, {"value", value}});
    }
    whole_.set("keys", with_last_marked(std::move(keys)));
    for (const auto& [service, records] : input.services) {
      mustache::list instances;
      for (const auto& [name, record] : records) {
        if (auto instance = instance_of(name, record)) instances.push_back(*std::move(instance));
      }
      whole_.set("services." + service, with_last_marked(std::move(instances)));
    }
    push(&whole_);
  }

  const mustache::data* get(const std::string& name) const override {
    latest_ = name;
    const mustache::data* found = whole_.get(name);
    if (found == nullptr) found = context::get(name);
    if (found == nullptr && !name.starts_with("key.")) {
      refuse(name.starts_with("services.") ? "is not among the template's services" : "is unknown");
    }
    return found;
  }

  // A partial would read a key's value as a template.
  const mustache::data* get_partial(const std::string& name) const override {
    latest_ = '>' + name;
    refuse("is a partial, and there are none");
    return nullptr;
  }

  // Of the name that was looked up last.
  void refuse(const std::string& why) const {
    if (status_.ok()) status_ = invalid_argument("{{" + latest_ + "}} " + why);
  }
  const Status& status() const { return status_; }

 private:
  mustache::data whole_;
  mutable std::string latest_;
  mutable Status status_;
};

// The library's messages end in " at <offset>".
std::string with_line(const std::string& message, std::string_view source) {
  constexpr std::string_view kAt = " at ";
  const size_t at = message.rfind(kAt);
  if (at == std::string::npos) return message;
  size_t offset = 0;
  std::from_chars(message.data() + at + kAt.size(), message.data() + message.size(), offset);
  const std::string_view before = source.substr(0, offset);
  const auto line = std::count(before.begin(), before.end(), '\n') + 1;
  return "line " + std::to_string(line) + ": " + message.substr(0, at);
}

}  // namespace

Result<std::string> render(const std::string& source, const Input& input) {
  mustache::mustache parsed(source);
  if (!parsed.is_valid()) return invalid_argument(with_line(parsed.error_message(), source));
  Names names(input);
  parsed.set_custom_escape([&names](const std::string& value) {
    if (std::any_of(value.begin(), value.end(), [](unsigned char c) { return c < ' '; })) {
      names.refuse("has a line break or a control character, which only three braces let through");
    }
    return value;
  });
  std::string text = parsed.render(names);
  GATEHOUSE_RETURN_IF_ERROR(names.status());
  return text;
}

Result<std::string> render_source(const TemplateDeclaration& declared, const Input& input) {
  const Result<env::WholeFile> source = env::read_whole_file(declared.source, kMaxSourceBytes);
  if (!source.ok()) return source.status();
  Result<std::string> text = render(utf8_of_saved_text(source->bytes), input);
  if (!text.ok()) return text.status().with_context(declared.source);
  return text;
}

Status check_source(const TemplateDeclaration& declared) {
  Input sample{.keys = {{"name", "value"}}};
  for (const std::string& name : declared.services) {
    sample.services[name]["instance"] = R"({"host":"localhost","tags":["tag"]})";
  }
  return render_source(declared, sample).status();
}

}  // namespace gatehouse::templates
