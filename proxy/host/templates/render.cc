#include "proxy/host/templates/render.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <mustache.hpp>
#include <optional>
#include <sstream>
#include <string_view>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/prefix.h"
#include "common/base/saved_text.h"
#include "common/base/text_list.h"
#include "common/base/trim.h"
#include "common/codec/percent.h"
#include "common/env/whole_file.h"
#include "common/net/address.h"
#include "proxy/host/dns/service.h"
#include "proxy/host/templates/nested_instances.h"

namespace gatehouse::templates {
namespace {

namespace mustache = kainjow::mustache;

constexpr size_t kMaxSourceBytes = size_t{1024} * 1024;
// In an item of "dirs", what the names of its keys begin with. A tag cannot have this name.
constexpr char kDirectoryPath[] = "#path";
// prepare() puts one of these before the name of each section on keys, because the library does not
// say what it looks a name up for.
constexpr char kSectionMark = '\x01';
constexpr char kInvertedMark = '\x02';

bool is_about_keys(std::string_view name) {
  return name.starts_with("key") || name.starts_with("dirs");
}

// An empty value counts as false, so that it gets a default.
mustache::data value_of_key(const std::string& value) {
  return value.empty() ? mustache::data(false) : mustache::data(value);
}

// The syntax of the file is unknown, so what a service says of itself keeps only the characters
// that end no word, string or line in any.
std::string as_one_word(std::string_view text) { return codec::percent_encode(text, "-_.:/=@+"); }

// Distinct for distinct names, and valid as the name of an HAProxy server.
std::string as_label(std::string_view name) {
  std::string label;
  for (const char c : as_one_word(name)) {
    const bool plain =
        std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '_' || c == '.';
    label += plain ? std::string(1, c) : ':' + std::to_string(static_cast<int>(c)) + ':';
  }
  return label.empty() ? ":" : label;
}

std::optional<mustache::data> instance_of(const std::string& name, const std::string& record,
                                          const std::vector<std::string>& required_tags) {
  const Result<dns::Service> service = dns::parse_service(record);
  if (!service.ok() || !service->has_host()) return std::nullopt;
  for (const std::string& tag : required_tags) {
    if (std::count(service->tags.begin(), service->tags.end(), tag) == 0) return std::nullopt;
  }
  const std::string host = service->host_text();
  if (host.empty() || host != as_one_word(host)) return std::nullopt;
  if (const size_t colon = host.find(':'); service->name && colon != std::string::npos) {
    // A hand-written record may have its port there.
    const bool has_port =
        colon > 0 && ascii::parse_integer<uint16_t>(host.substr(colon + 1)).value_or(0) != 0;
    if (!has_port || service->port != 0) return std::nullopt;
  }
  // An IPv6 address has brackets only if it has a port.
  const bool has_ip =
      service->address.size() == 4 || (!service->address.empty() && service->port != 0);
  mustache::list tags;
  for (const std::string& tag : service->tags) tags.emplace_back(as_one_word(tag));
  mustache::object meta;
  for (const auto& [key, value] : service->meta) meta.emplace(key, as_one_word(value));
  const net::Address address{.host = host, .port = service->port};
  return mustache::data(mustache::object{
      {"instance", as_one_word(name)},
      {"label", as_label(name)},
      {"host", host},
      {"has-ip", mustache::data(has_ip)},
      {"port", std::to_string(service->port)},
      {"address", service->port == 0 ? host : address.to_string()},
      {"priority", std::to_string(service->priority)},
      {"weight", std::to_string(service->weight)},
      {"text", as_one_word(service->text)},
      {"tags", tags},
      {"meta", meta},
  });
}

// For lists with commas in between.
mustache::data with_last_marked(mustache::list items) {
  for (mustache::data& item : items) item.set("last", &item == &items.back());
  // The library's constructors only copy.
  mustache::data list(mustache::data::type::list);
  const_cast<mustache::list&>(list.list_value()) = std::move(items);
  return list;
}

mustache::data key_list(const Input::Values& values, const std::string& directory = "") {
  mustache::list keys;
  if (directory.empty()) keys.reserve(values.size());
  for (auto key = values.lower_bound(directory);
       key != values.end() && key->first.starts_with(directory); ++key) {
    keys.emplace_back(
        mustache::object{{"name", key->first.substr(directory.size())}, {"value", key->second}});
  }
  return with_last_marked(std::move(keys));
}

// The value of "dirs" or "dirs.PATH" within `directory`.
std::optional<mustache::data> select_directories(const Input& input, const std::string& name,
                                                 const std::string& directory) {
  constexpr std::string_view kBelow = "dirs.";
  if (name != "dirs" && !name.starts_with(kBelow)) return std::nullopt;
  std::string path;
  if (name != "dirs" && !input.is_sample) path = trim(name.substr(kBelow.size()), "/");
  if (!path.empty()) path += '/';
  std::vector<std::string> parents = {directory + path};
  // The prefix may have been declared without its last slash.
  if (directory.empty()) parents.push_back('/' + path);
  mustache::list items;
  for (const std::string& parent : parents) {
    auto key = input.keys.lower_bound(parent);
    while (key != input.keys.end() && key->first.starts_with(parent)) {
      const size_t slash = key->first.find('/', parent.size());
      if (slash == std::string::npos || slash == parent.size()) {
        ++key;
        continue;
      }
      const std::string own = key->first.substr(parent.size(), slash - parent.size());
      const std::string below = parent + own + '/';
      items.emplace_back(mustache::object{{"name", own}, {"dir", own}, {kDirectoryPath, below}});
      key = input.keys.lower_bound(prefix_end(below));
    }
  }
  return with_last_marked(std::move(items));
}

// The value of "keys", "keys.PREFIX", "key.NAME" or "key.PREFIXNAME" within `directory`.
std::optional<mustache::data> select_keys(const Input& input, const std::string& name,
                                          const std::string& directory) {
  if (name == "keys") return key_list(input.keys, directory);
  const std::string rest = name.substr(name.find('.') + 1);
  if (name.starts_with("keys.") && input.prefixes.contains(rest)) {
    return key_list(input.keys_of(rest));
  }
  if (!name.starts_with("key.")) return std::nullopt;
  // The prefix may have been declared without its last slash.
  for (const std::string& key : {directory + rest, (directory + '/').append(rest)}) {
    if (input.keys.contains(key)) return value_of_key(input.keys.at(key));
  }
  for (const auto& entry : input.prefixes) {
    if (!rest.starts_with(entry.first)) continue;
    const Input::Values& values = input.keys_of(entry.first);
    const auto found = values.find(rest.substr(entry.first.size()));
    if (found != values.end()) return value_of_key(found->second);
  }
  return std::nullopt;
}

// HAProxy's configuration takes weights up to 256.
void add_small_weights(mustache::list& instances) {
  constexpr uint64_t kLimit = 256;
  const auto weight_of = [](const mustache::data& instance) {
    return ascii::parse_integer<uint64_t>(instance.get("weight")->string_value()).value_or(1);
  };
  uint64_t largest = kLimit;
  for (const mustache::data& each : instances) largest = std::max(largest, weight_of(each));
  for (mustache::data& each : instances) {
    each.set("weight256", std::to_string((weight_of(each) * kLimit + largest - 1) / largest));
  }
}

mustache::data instance_list(const Input::Values& records, const std::vector<std::string>& tags,
                             bool nested = false) {
  mustache::list instances;
  for (const auto& [name, record] : records) {
    if (!nested && name.find('/') != std::string::npos) continue;  // of "admin.db", not of "db"
    if (auto instance = instance_of(name, record, tags)) instances.push_back(*std::move(instance));
  }
  add_small_weights(instances);
  return with_last_marked(std::move(instances));
}

// The value of "services" or "services.NAME", each followed by any number of "@TAG".
std::optional<mustache::data> select_services(const Input& input, std::string name) {
  std::vector<std::string> tags = input.tags;
  for (size_t at = name.rfind('@'); at != std::string::npos; at = name.rfind('@')) {
    if (!input.is_sample) tags.push_back(name.substr(at + 1));
    name.resize(at);
  }
  constexpr std::string_view kOne = "services.";
  if (name.starts_with(kOne)) {
    const bool nested = name.ends_with(kWithNested);
    if (nested) name.resize(name.size() - kWithNested.size());
    const std::string service = dns::fold(name.substr(kOne.size()));
    const auto found = input.services.find(service);
    if (nested && !input.is_sample && (found != input.services.end() || input.all_services)) {
      return instance_list(records_below(input, service), tags, nested);
    }
    if (found != input.services.end()) return instance_list(found->second, tags);
    if (!input.all_services) return std::nullopt;
    return instance_list(input.is_sample ? input.services.begin()->second : Input::Values(), tags);
  }
  if (name != "services" || (input.services.empty() && !input.all_services)) return std::nullopt;
  mustache::list services;
  for (const auto& [service, records] : input.services) {
    const mustache::data instances = instance_list(records, tags);
    if (instances.is_empty_list()) continue;
    services.emplace_back(
        mustache::object{{"name", as_one_word(service)}, {"instances", instances}});
  }
  return with_last_marked(std::move(services));
}

std::string why_unknown(const std::string& name) {
  if (name.starts_with("services.")) return "is not among the template's services";
  const bool like_go =
      name.starts_with('.') || name.find(' ') != std::string::npos || name == "end";
  return like_go ? "is unknown; templates are written in Mustache, not in Go's syntax"
                 : "is unknown";
}

// The library splits names at their dots, which keys and services have, too, and renders a misspelt
// name as nothing.
class Names final : public mustache::context<std::string> {
 public:
  using NameInDirectory = std::pair<std::string, std::string>;

  explicit Names(const Input& input) : input_(input) {
    whole_.set("host.name", as_one_word(input.host_name));
    whole_.set("host.address", as_one_word(input.host_address));
    push(&whole_);
  }

  const mustache::data* get(const std::string& marked) const override {
    const bool inverted = marked.starts_with(kInvertedMark);
    const bool is_section = inverted || marked.starts_with(kSectionMark);
    const std::string name = marked.substr(is_section ? 1 : 0);
    latest_ = name;
    if (name == "host.address" && input_.host_address.empty() && !input_.is_sample) {
      refuse("is not known; set --services-address");
    }
    if (constexpr std::string_view kMeta = "meta."; name.starts_with(kMeta)) {
      // Instances differ in their metadata, so a missing entry is not an error.
      if (const mustache::data* meta = context::get("meta")) {
        return meta->get(name.substr(kMeta.size()));
      }
    }
    const mustache::data* found = whole_.get(name);
    if (found == nullptr) found = selection(name);
    if (found == nullptr) found = context::get(name);
    if (found == nullptr && !name.starts_with("key.")) refuse(why_unknown(name));
    // A subdirectory need not have keys or subdirectories of its own.
    const bool absent = found == nullptr
                            ? !is_section
                            : is_section && found->is_empty_list() && directory().empty();
    if (inverted) {
      defaulted_.emplace(name, directory());
    } else if (absent) {
      missing_.emplace(name, directory());
    }
    return found;
  }

  // A partial would read a key's value as a template.
  const mustache::data* get_partial(const std::string& name) const override {
    latest_ = '>' + name;
    refuse("is a partial; partials are not supported");
    return nullptr;
  }

  // Of the name that was looked up last.
  void refuse(const std::string& why) const {
    if (status_.ok()) status_ = invalid_argument("{{" + latest_ + "}} " + why);
  }
  const Status& status() const { return status_; }
  // The first key or list of keys that was used although it is absent, and has no inverted section.
  std::optional<NameInDirectory> first_missing() const {
    const auto found = std::ranges::find_if(
        missing_, [this](const auto& each) { return !defaulted_.contains(each); });
    return found == missing_.end() ? std::nullopt : std::optional(*found);
  }
  std::set<std::string> selections_without_tags() const {
    std::set<std::string> used;
    for (const auto& [id, value] : selections_) {
      used.insert(dns::fold(id.first.substr(0, id.first.find('@'))));
    }
    return used;
  }

 private:
  // Empty outside a section of "dirs".
  std::string directory() const {
    const mustache::data* const path = context::get(kDirectoryPath);
    return path == nullptr ? "" : path->string_value();
  }

  // Built on first use, because the library needs its own copy of every value.
  const mustache::data* selection(const std::string& name) const {
    const bool of_services = name.starts_with("services");
    if (!of_services && !is_about_keys(name)) return nullptr;
    const std::string within = of_services ? "" : directory();
    const auto [found, is_new] = selections_.try_emplace({name, within});
    std::optional<mustache::data>& value = found->second;
    if (is_new && of_services) {
      value = select_services(input_, name);
    } else if (is_new) {
      value = name.starts_with("key") ? select_keys(input_, name, within)
                                      : select_directories(input_, name, within);
    }
    return value ? &*value : nullptr;
  }

  const Input& input_;
  mustache::data whole_;
  mutable std::map<NameInDirectory, std::optional<mustache::data>> selections_;
  mutable std::string latest_;
  mutable Status status_;
  mutable std::set<NameInDirectory> missing_;
  mutable std::set<NameInDirectory> defaulted_;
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

// `tag` is the text between the delimiters. `marks` has those of the open sections on keys.
std::string mark_section(std::string_view tag, std::string& marks) {
  const std::string_view name = trim(tag.substr(1));
  if (tag[0] != '/') marks += tag[0] == '^' ? kInvertedMark : kSectionMark;
  if (marks.empty()) return std::string(tag);
  std::string marked = {tag[0], marks.back()};
  if (tag[0] == '/') marks.pop_back();
  return marked.append(name);
}

// The specification removes a line that holds only a comment or a change of delimiters. The library
// does that only for sections, and only if it renders them. `source` has been accepted by the
// library.
std::string prepare(std::string_view source) {
  std::string prepared;
  std::string marks;
  std::string open = "{{";
  std::string close = "}}";
  size_t done = 0;
  while (true) {
    const size_t begin = source.find(open, done);
    if (begin == std::string_view::npos) break;
    const size_t inner = begin + open.size();
    const size_t closing = source.find(close, inner);
    if (closing == std::string_view::npos) break;
    const size_t end = closing + close.size();
    const std::string_view tag = trim(source.substr(inner, closing - inner));
    if (tag.starts_with('=')) {
      std::istringstream(std::string(tag.substr(1, tag.size() - 2))) >> open >> close;
    }
    size_t left = begin;
    while (left > done && (source[left - 1] == ' ' || source[left - 1] == '\t')) --left;
    const size_t right = std::min(source.find_first_not_of(" \t\r", end), source.size());
    const bool alone = (left == 0 || source[left - 1] == '\n') &&
                       (right == source.size() || source[right] == '\n');
    const bool standalone = alone && (tag.starts_with('!') || tag.starts_with('='));
    prepared += source.substr(done, (standalone ? left : begin) - done);
    if (tag.find_first_of("#^/") == 0 && is_about_keys(trim(tag.substr(1)))) {
      prepared.append(open).append(mark_section(tag, marks)).append(close);
    } else {
      prepared += source.substr(begin, end - begin);
    }
    if (alone && tag.starts_with('/')) {
      // An empty section that is always rendered makes the library remove the line.
      prepared.append(open).append("#.").append(close).append(open).append("/.").append(close);
    }
    done = standalone ? std::min(right + 1, source.size()) : end;
  }
  prepared += source.substr(done);
  return prepared;
}

size_t count_instances(const Input& input, const std::string& service, bool nested) {
  if (service != agent::kAllServices) {
    return instance_list(records_below(input, service), input.tags, nested).list_value().size();
  }
  size_t count = 0;
  for (const auto& [name, records] : input.services) {
    count += instance_list(records, input.tags).list_value().size();
  }
  return count;
}

// A file that silently lacks a value is worse than an old one.
Status check_keys(const TemplateDeclaration& declared, const Input& input, const Names& names) {
  if (input.keys.size() < declared.min_keys) {
    return not_found("min-keys is " + std::to_string(declared.min_keys) +
                     ", but the number of keys is " + std::to_string(input.keys.size()));
  }
  const std::string prefixes = declared.keys.empty() ? "any prefix: the template declares no keys"
                                                     : join_with(declared.keys, " or ");
  const auto missing = names.first_missing();
  if (!missing) return {};
  const auto& [name, directory] = *missing;
  if (name.starts_with("key.")) {
    return not_found("{{" + name + "}} names no key " +
                     (directory.empty() ? "" : "in " + directory + ' ') + "below " + prefixes +
                     "; create the key, or give it a default with {{^" + name + "}}");
  }
  if (declared.keys.empty()) return {};
  const std::string what =
      input.keys.empty() ? "there is no key" : "{{#" + name + "}} finds nothing";
  return not_found(what + " below " + prefixes +
                   "; correct \"keys\", or allow that with a section {{^" + name + "}}");
}

void check_services(const TemplateDeclaration& declared, const Input& input, const Names& names,
                    Rendering& rendering) {
  const std::set<std::string> used = names.selections_without_tags();
  for (const std::string& service : services_with_omissions(input, used)) {
    rendering.warnings.insert(describe_omission(service));
  }
  for (const std::string& service : declared.services) {
    if (service != agent::kAllServices && records_below(input, service).empty()) {
      rendering.warnings.insert("the service " + service + " has no records");
    }
    if (declared.min_instances == 0) continue;
    const bool nested = used.contains(("services." + service).append(kWithNested));
    const size_t count = count_instances(input, service, nested);
    if (count >= declared.min_instances) continue;
    rendering.shortages[service] = not_found(
        "min-instances is " + std::to_string(declared.min_instances) +
        ", but the number of healthy instances of " + service + " is " + std::to_string(count));
  }
}

}  // namespace

Result<Rendering> render(const std::string& source, const Input& input,
                         const TemplateDeclaration& declared) {
  const mustache::mustache original(source);
  if (!original.is_valid()) return invalid_argument(with_line(original.error_message(), source));
  mustache::mustache parsed(prepare(source));
  if (!parsed.is_valid()) return invalid_argument(parsed.error_message());
  Names names(input);
  parsed.set_custom_escape([&names](const std::string& value) {
    if (std::any_of(value.begin(), value.end(), [](unsigned char c) { return c < ' '; })) {
      names.refuse("has a line break or a control character, which requires triple braces");
    }
    return value;
  });
  Rendering rendering{.text = parsed.render(names)};
  GATEHOUSE_RETURN_IF_ERROR(names.status());
  if (input.is_sample) return rendering;
  GATEHOUSE_RETURN_IF_ERROR(check_keys(declared, input, names));
  check_services(declared, input, names, rendering);
  return rendering;
}

Result<Rendering> render_source(const TemplateDeclaration& declared, const Input& input) {
  const Result<env::WholeFile> source = env::read_whole_file(declared.source, kMaxSourceBytes);
  if (!source.ok()) return source.status();
  const Result<std::string> decoded = decode_saved_text(source->bytes);
  if (!decoded.ok()) return decoded.status().with_context(declared.source);
  const std::string& content = *decoded;
  // What a failed download, a full disk or a power failure leaves behind.
  if (std::all_of(content.begin(), content.end(), [](unsigned char c) { return c <= ' '; })) {
    return invalid_argument(declared.source +
                            " is empty; to render an empty file, write {{! empty }} in it");
  }
  Result<Rendering> rendering = render(content, input, declared);
  if (!rendering.ok()) return rendering.status().with_context(declared.source);
  return rendering;
}

Status check_source(const TemplateDeclaration& declared) {
  Input sample{.keys = {{"name", "value"}, {"first/second/name", "value"}}};
  for (const std::string& prefix : declared.keys) sample.prefixes[prefix] = sample.keys;
  for (const std::string& name : declared.services) {
    if (name == agent::kAllServices) sample.all_services = true;
    sample.services[name]["instance"] = R"({"host":"localhost","tags":["tag"]})";
  }
  sample.is_sample = true;
  return render_source(declared, sample).status();
}

}  // namespace gatehouse::templates
