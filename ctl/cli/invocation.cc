#include "ctl/cli/invocation.h"

#include <fmt/format.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>
#include <sstream>

#include "common/base/redact.h"
#include "common/base/spelling.h"
#include "common/base/text_list.h"
#include "ctl/cli/json.h"

extern char** environ;  // NOLINT: POSIX

namespace gatehouse::ctl {
namespace {

constexpr std::string_view kPrefix = "ETCDCTL_";

// The default endpoint may belong to another cluster, so a misspelling must not fall back to it.
Exit refuse_misspelled_endpoints() {
  constexpr std::string_view kVariable = "ETCDCTL_ENDPOINTS";
  constexpr size_t kMaxTypos = 2;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text(*entry);
    const std::string name(text.substr(0, text.find('=')));
    if (name == kVariable || edit_distance(name, kVariable) > kMaxTypos) continue;
    return {kExitError, "unknown environment variable " + name + "; set " + std::string(kVariable) +
                            " or --endpoints"};
  }
  return {};
}

std::string variable_of(const Flag& flag) {
  std::string name(kPrefix);
  for (const char c : flag.name) {
    name += c == '-' ? '_' : c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  }
  return name;
}

void log_variable(std::string_view level, std::string_view message, const std::string& variable) {
  log_line(level, message, [&](JsonWriter& json) { json.field("environment-variable", variable); });
}

}  // namespace

Exit read_file(const std::string& path, std::string& content, int code) {
  errno = 0;
  std::ifstream file(path, std::ios::binary);
  if (!file) {
    const int error = errno;
    std::string why = std::strerror(error);
    why[0] = static_cast<char>(std::tolower(why[0]));
    return {code, "open " + path + ": " + why};
  }
  std::ostringstream bytes;
  bytes << file.rdbuf();
  content = bytes.str();
  return {};
}

std::optional<std::string> read_line() {
  std::string line;
  if (!std::getline(std::cin, line)) return std::nullopt;
  return line;
}

Exit read_key_pair(const std::string& certificate, const std::string& key, Credentials& tls) {
  if (certificate.empty() != key.empty()) {
    return bad_arguments("KeyFile and CertFile must both be present[key: " + key +
                         ", cert: " + certificate + "]");
  }
  if (certificate.empty()) return {};
  std::string certificate_text;
  std::string key_text;
  CTL_RETURN_IF_FAILED(read_file(certificate, certificate_text));
  CTL_RETURN_IF_FAILED(read_file(key, key_text));
  Result<std::shared_ptr<const KeyPair>> pair = KeyPair::parse(certificate_text, key_text);
  if (!pair.ok()) return bad_arguments(pair.status().message());
  tls.own = *std::move(pair);
  tls.reread_own = [certificate, key] {
    Credentials now;
    std::error_code ignored;
    // A pipe has said what it had to say.
    if (std::filesystem::is_regular_file(certificate, ignored) &&
        std::filesystem::is_regular_file(key, ignored)) {
      (void)read_key_pair(certificate, key, now);
    }
    return now.own;
  };
  return {};
}

std::string ask_password(const std::string& prompt) {
  std::fwrite(prompt.data(), 1, prompt.size(), stdout);
  std::fflush(stdout);
  termios shown{};
  const bool terminal = tcgetattr(STDIN_FILENO, &shown) == 0;
  if (terminal) {
    termios hidden = shown;
    hidden.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden);
  }
  std::string password = read_line().value_or("");
  if (terminal) tcsetattr(STDIN_FILENO, TCSAFLUSH, &shown);
  std::fputs("\n", stdout);
  return password;
}

std::chrono::milliseconds lock_timeout(const Invocation& in) {
  return std::chrono::ceil<std::chrono::milliseconds>(in.flags.duration("timeout"));
}

Exit Invocation::read_environment() {
  std::vector<std::string> known = {"ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END"};
  for (const Flag& flag : path.front()->shared_flags) {
    const std::string variable = variable_of(flag);
    known.push_back(variable);
    const char* value = std::getenv(variable.c_str());
    if (value == nullptr || *value == '\0') continue;
    if (flags.given(flag.name)) {
      std::string text = "conflicting environment variable: both " + variable + " and --";
      text.append(flag.name).append(" are set; omit the flag, or unset ").append(variable);
      return {kExitError, text};
    }
    if (const Status status = flags.set(flag, value); !status.ok()) {
      return {kExitError, variable + ": " + status.message() + "; correct or unset it"};
    }
    flags_from_environment_.push_back(flag.name);
  }
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text(*entry);
    if (!text.starts_with(kPrefix)) continue;
    const std::string name(text.substr(0, text.find('=')));
    if (std::find(known.begin(), known.end(), name) == known.end()) {
      log_variable("warn", "unrecognized environment variable", name);
    }
  }
  return {};
}

bool Invocation::on_command_line(std::string_view flag) const {
  return flags.given(flag) && std::ranges::count(flags_from_environment_, flag) == 0;
}

Exit Invocation::prepare_output() {
  out.hex = flags.boolean("hex");
  if (flags.boolean("debug")) {
    std::map<std::string, std::string> in_force;
    for (const Flag& flag : path.front()->shared_flags) {
      std::string value = flags.printed(flag.name);
      const std::string_view name = flag.name;
      const bool secret = name == "password" || name == "auth-jwt-token" ||
                          (name == "user" && value.find(':') != std::string::npos);
      in_force[variable_of(flag)] = secret && !value.empty() ? "***" : redact_url_password(value);
    }
    for (const auto& [name, value] : in_force) {
      std::fprintf(stderr, "%s=%s\n", name.c_str(), value.c_str());
    }
  }
  return parse_format(flags.text("write-out"), out.format);
}

Exit Invocation::tls_options(Credentials& tls) const {
  for (const char* name : {"cert", "key", "cacert"}) {
    if (flags.given(name) && flags.text(name).empty()) {
      return bad_arguments("empty string is passed to --" + std::string(name) + " option");
    }
  }
  const std::string& certificate = flags.text("cert");
  const std::string& key = flags.text("key");
  const std::string& ca = flags.text("cacert");
  CTL_RETURN_IF_FAILED(read_key_pair(certificate, key, tls));
  if (!ca.empty()) CTL_RETURN_IF_FAILED(read_file(ca, tls.ca));
  tls.verify = !flags.boolean("insecure-skip-tls-verify");
  // The records of an insecure DNS say nothing of who is to be trusted.
  if (!flags.boolean("insecure-discovery")) tls.server_name = flags.text("discovery-srv");
  tls.use =
      !certificate.empty() || !ca.empty() || !tls.verify || !flags.boolean("insecure-transport");
  return {};
}

Exit Invocation::user_options(ClientOptions& options) const {
  options.token = flags.text("auth-jwt-token");
  if (!options.token.empty()) return {};
  const std::string& user = flags.text("user");
  const std::string& password = flags.text("password");
  if (user.empty()) {
    if (on_command_line("password")) warn_user("--password has no effect without --user");
    return {};
  }
  if (!password.empty()) {
    options.user =
        user.substr(0, user.find(':') == std::string::npos ? user.size() : user.find(':'));
    options.password = password;
    return {};
  }
  const size_t colon = user.find(':');
  options.user = user.substr(0, colon);
  if (options.user.empty()) return bad_arguments("empty user name is not allowed");
  options.password =
      colon == std::string::npos ? ask_password("Password: ") : user.substr(colon + 1);
  return {};
}

Exit Invocation::endpoints(std::vector<std::string>& list) const {
  const std::string& domain = flags.text("discovery-srv");
  if (!domain.empty()) {
    CTL_RETURN_IF_FAILED(discover(domain, flags.text("discovery-srv-name"), list));
    if (!flags.boolean("insecure-discovery")) {
      std::erase_if(list, [](const std::string& url) { return !url.starts_with("https://"); });
    }
  }
  if (!list.empty()) return {};
  if (!flags.given("endpoints")) CTL_RETURN_IF_FAILED(refuse_misspelled_endpoints());
  for (std::string_view text : flags.texts("endpoints")) {  // "a:2379, b:2379"
    while (text.starts_with(' ')) text.remove_prefix(1);
    while (text.ends_with(' ')) text.remove_suffix(1);
    list.emplace_back(text);
  }
  // Many commands print their endpoints. The list is joined because a password may have a comma.
  const std::string all = join_with(list, ",");
  if (has_url_password(all)) {
    return bad_arguments(fmt::format("--endpoints {}: a URL cannot have a password; use --user",
                                     redact_url_password(all)));
  }
  return {};
}

Exit Invocation::client_options(ClientOptions& options) {
  CTL_RETURN_IF_FAILED(prepare_output());
  CTL_RETURN_IF_FAILED(endpoints(options.endpoints));
  CTL_RETURN_IF_FAILED(tls_options(options.tls));
  options.dial_timeout = flags.duration("dial-timeout");
  options.command_timeout = flags.duration("command-timeout");
  options.keepalive_time = flags.duration("keepalive-time");
  options.keepalive_timeout = flags.duration("keepalive-timeout");
  options.max_request_bytes = flags.integer("max-request-bytes");
  options.max_receive_bytes = flags.integer("max-recv-bytes");
  return user_options(options);
}

Exit Invocation::connect() {
  ClientOptions options;
  CTL_RETURN_IF_FAILED(client_options(options));
  Result<std::unique_ptr<Client>> client = Client::connect(std::move(options));
  if (!client.ok()) return failed(client.status(), kExitBadConnection);
  client_ = std::move(*client);
  return {};
}

}  // namespace gatehouse::ctl
