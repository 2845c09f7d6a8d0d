#include "ctl/cert/commands.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>

#include "common/env/disk_file_system.h"
#include "ctl/cert/directory.h"
#include "ctl/cli/findings.h"
#include "ctl/cli/invocation.h"
#include "ctl/client/openssl.h"

namespace gatehouse::ctl::cert {
namespace {

constexpr int kCaDays = 3650;
constexpr int kLeafDays = 365;
constexpr int kMaxDays = 36500;
constexpr int kRenewWithinDays = 30;

Exit prepare(Invocation& in) {
  openssl::start();
  if (in.flags.text("dir").empty()) return bad_arguments("--dir is empty");
  if (in.flags.find("days") != nullptr && in.flags.given("days") &&
      (in.flags.integer("days") < 1 || in.flags.integer("days") > kMaxDays)) {
    return bad_arguments("--days must be from 1 to " + std::to_string(kMaxDays));
  }
  return in.prepare_output();
}

int days_for(const Invocation& in, const std::string& name) {
  if (in.flags.given("days")) return static_cast<int>(in.flags.integer("days"));
  return name == kClientCa || name == kPeerCa ? kCaDays : kLeafDays;
}

Exit check_name(const std::string& name) {
  const auto forbidden = [](unsigned char c) { return c < ' ' || c == '/'; };
  if (!name.empty() && std::none_of(name.begin(), name.end(), forbidden)) return {};
  return bad_arguments("the name " + go_quote(name) +
                       " is empty or has a slash or control character; --dir sets the directory");
}

Exit report_written(Invocation& in, const std::string& file, const Result<Certificate>& made,
                    int days) {
  CTL_RETURN_IF_ERROR(made.status());
  in.out.line("wrote " + file + ": " + describe(*made));
  if (days_left(*made) + 1 < days) {
    std::fprintf(stderr, "Warning: %s expires with its CA, in %d days; renew the CA\n",
                 file.c_str(), days_left(*made));
  }
  return {};
}

Exit run_create_ca(Invocation& in) {
  CTL_RETURN_IF_FAILED(prepare(in));
  const bool importing = in.flags.given("ca-cert") || in.flags.given("ca-key");
  const std::string& certificates = in.flags.text("ca-cert");
  const std::string& key = in.flags.text("ca-key");
  if (importing && (certificates.empty() || key.empty())) {
    return bad_arguments("--ca-cert and --ca-key must both name a file");
  }
  env::DiskFileSystem files;
  CTL_RETURN_IF_ERROR(env::create_directories_durably(files, in.flags.text("dir")));
  Directory directory(in.flags.text("dir"));
  CTL_RETURN_IF_ERROR(directory.lock());
  for (const std::string name : {kClientCa, kPeerCa}) {
    const std::string file = directory.certificate_file(name);
    if (importing && name == kClientCa) {
      CTL_RETURN_IF_FAILED(report_written(in, file, directory.import_ca(certificates, key), 0));
    } else if (directory.has(name)) {
      CTL_RETURN_IF_ERROR(read_chain(file).status());
      in.out.line("kept " + file);
    } else {
      const int days = days_for(in, name);
      CTL_RETURN_IF_FAILED(report_written(in, file, directory.create_ca(name, days), days));
    }
  }
  return {};
}

Exit run_issue(Invocation& in) {
  CTL_RETURN_IF_FAILED(prepare(in));
  const std::string& kind = in.words[0];
  if (kind != "member" && kind != "peer" && kind != "proxy" && kind != "client") {
    return bad_arguments("unknown kind " + go_quote(kind) + "; use member, peer, proxy or client");
  }
  CTL_RETURN_IF_FAILED(check_name(in.words[1]));
  const std::string name = kind + "-" + in.words[1];
  if (name == kPeerCa) return bad_arguments("peer-ca is the peer CA; choose another name");
  Profile profile{.unit = kind};
  if (in.flags.given("hosts")) profile.hosts = in.flags.texts("hosts");
  if (kind == "client") {
    if (!profile.hosts.empty()) return bad_arguments("a client certificate takes no --hosts");
    if (!in.flags.boolean("no-user")) profile.common_name = in.words[1];
  } else {
    if (profile.hosts.empty()) {
      return bad_arguments("--hosts must list the addresses and DNS names of the " + kind);
    }
    // Members too: etcd's REST gateway presents the server's certificate as a client.
    profile.use = Profile::Use::kServerAndClient;
  }
  Directory directory(in.flags.text("dir"));
  CTL_RETURN_IF_ERROR(directory.lock());
  std::error_code ignored;
  const bool had_key = std::filesystem::exists(directory.key_file(name), ignored);
  const int days = days_for(in, name);
  const auto made = directory.issue(name, profile, kind == "peer" ? kPeerCa : kClientCa, days);
  CTL_RETURN_IF_FAILED(report_written(in, directory.certificate_file(name), made, days));
  in.out.line((had_key ? "kept " : "wrote ") + directory.key_file(name));
  return {};
}

// The certificates that the arguments name, or `all`.
Exit select_names(const Invocation& in, std::vector<std::string> all,
                  std::vector<std::string>& names) {
  for (const std::string& word : in.words) {
    CTL_RETURN_IF_FAILED(check_name(word));
    names.push_back(word.ends_with(".crt") ? std::filesystem::path(word).stem().string() : word);
  }
  if (names.empty()) names = std::move(all);
  if (!names.empty()) return {};
  return {kExitError, "found no certificates in " + in.flags.text("dir") + "; check --dir"};
}

int renewal_days(const Invocation& in, const Directory& directory, const std::string& name) {
  const Result<Chain> old = read_chain(directory.certificate_file(name));
  const int days = old.ok() && !in.flags.given("days") ? days_issued_for(old->front()) : 0;
  return days > 0 ? std::min(days, kMaxDays) : days_for(in, name);
}

Exit run_renew(Invocation& in) {
  CTL_RETURN_IF_FAILED(prepare(in));
  Directory directory(in.flags.text("dir"));
  CTL_RETURN_IF_ERROR(directory.lock());
  std::vector<std::string> names;
  CTL_RETURN_IF_FAILED(select_names(in, directory.leaves(), names));
  for (const std::string& name : names) {
    const Status usable = directory.check_issuer(name);
    if (!usable.ok()) return {kExitError, "nothing was renewed: " + usable.message()};
  }
  // One bad file must not let the others expire.
  Exit result;
  for (const std::string& name : names) {
    const int days = renewal_days(in, directory, name);
    const Exit one =
        report_written(in, directory.certificate_file(name), directory.renew(name, days), days);
    if (one.ok()) continue;
    std::fprintf(stderr, "Error: %s\n", one.message.c_str());
    result.code = one.code;
  }
  return result;
}

Exit create_lists(Invocation& in, Directory& directory) {
  for (const char* ca : {kClientCa, kPeerCa}) {
    std::error_code ignored;
    const bool present = std::filesystem::exists(directory.list_file(ca), ignored);
    if (!present) CTL_RETURN_IF_ERROR(directory.extend_list(ca, {}));
    in.out.line((present ? "kept " : "wrote ") + directory.list_file(ca));
  }
  return {};
}

Exit print_revoked(Invocation& in, const Directory& directory) {
  for (const char* ca : {kClientCa, kPeerCa}) {
    std::string der;
    CTL_RETURN_IF_FAILED(read_file(directory.list_file(ca), der));
    const Result<std::vector<std::string>> serials = revoked_serials(der);
    CTL_RETURN_IF_ERROR(serials.status().with_context(directory.list_file(ca)));
    for (const std::string& serial : *serials) in.out.line(std::string(ca) + ' ' + serial);
  }
  return {};
}

// During gatehouse-setup's rotation, which numbers its directories, DIR.old is still trusted.
void revoke_predecessors(Invocation& in, const std::vector<std::string>& names) {
  std::error_code ignored;
  const std::string current = std::filesystem::canonical(in.flags.text("dir"), ignored);
  if (!std::filesystem::exists(current + "/number", ignored)) return;
  for (const std::string& name : names) {
    Directory previous(current + ".old");
    if (!previous.has(name)) continue;
    Status status = previous.lock();
    if (status.ok()) status = previous.revoke(name);
    in.out.line(status.ok() ? "revoked its predecessor in " + previous.list_file(name)
                            : "NOT revoked: the previous " + name +
                                  " is valid until the rotation is finished: " + status.message());
  }
}

Exit run_revoke(Invocation& in) {
  CTL_RETURN_IF_FAILED(prepare(in));
  if (in.words.empty() != (in.flags.boolean("create-lists") || in.flags.boolean("list"))) {
    return bad_arguments("give either names, such as client-app, or --create-lists or --list");
  }
  Directory directory(in.flags.text("dir"));
  if (in.flags.boolean("list")) return print_revoked(in, directory);
  CTL_RETURN_IF_ERROR(directory.lock());
  if (in.words.empty()) return create_lists(in, directory);
  std::vector<std::string> names;
  CTL_RETURN_IF_FAILED(select_names(in, {}, names));
  std::vector<Chain> issued;
  for (const std::string& name : names) {
    Result<Chain> all = directory.issued_as(name);
    if (!all.ok()) return {kExitError, "nothing was revoked: " + all.status().message()};
    issued.push_back(*std::move(all));
  }
  for (size_t i = 0; i < names.size(); ++i) {
    CTL_RETURN_IF_ERROR(directory.revoke(names[i]));
    for (const Certificate& each : issued[i]) {
      in.out.line("revoked " + names[i] + " in " + directory.list_file(names[i]) + ": " +
                  describe(each));
    }
  }
  revoke_predecessors(in, names);
  in.out.line("Install the lists on all hosts; with gatehouse-setup, run --bundles first.");
  return {};
}

Finding inspect(const Directory& directory, const std::string& name) {
  const Result<Chain> chain = read_chain(directory.certificate_file(name));
  if (!chain.ok()) return {Verdict::kProblem, name, chain.status().message(), "check the file"};
  const std::string text = describe(chain->front());
  const auto problem = [&](const std::string& what, const std::string& remedy) {
    return Finding{Verdict::kProblem, name, text + ": " + what, remedy};
  };
  const bool of_peer = name == "peer" || name.starts_with("peer-");
  const std::string ca_file = directory.certificate_file(of_peer ? kPeerCa : kClientCa);
  const Result<Chain> anchors = read_chain(ca_file);
  if (!anchors.ok()) return problem(anchors.status().message(), "put the CA's certificate there");
  if (const Status valid = verify(*chain, *anchors); !valid.ok()) {
    std::string remedy = directory.ca_remedy(name);
    if (remedy.empty()) remedy = "check the clock, then renew or reissue it with " + ca_file;
    return problem(valid.message(), remedy);
  }
  const Result<Chain> peer_ca = read_chain(directory.certificate_file(kPeerCa));
  if (!of_peer && peer_ca.ok() && verify(*chain, *peer_ca).ok()) {
    return problem("the peer port would accept it", "use an independent CA for peers");
  }

  const std::string key_file = directory.key_file(name);
  std::error_code absent;
  const std::filesystem::perms mode = std::filesystem::status(key_file, absent).permissions();
  if (!absent) {
    const Result<Key> key = read_key(key_file);
    if (!key.ok()) return problem(key.status().message(), "check the file and its permissions");
    if (!has_key(chain->front(), *key)) {
      return problem(key_file + " does not match", "restore the key, or issue a new certificate");
    }
    if ((mode & std::filesystem::perms::others_all) != std::filesystem::perms::none) {
      return problem("its key is not private", "chmod o= " + key_file);
    }
  }
  if (days_left(chain->front()) >= kRenewWithinDays) return {Verdict::kOk, name, text};
  // Without a name, the command skips the CAs.
  const std::string argument = name == kClientCa || name == kPeerCa ? " " + name : "";
  return {Verdict::kNote, name, text, "it expires soon; run cert renew" + argument};
}

Exit run_inspect(Invocation& in) {
  CTL_RETURN_IF_FAILED(prepare(in));
  const Directory directory(in.flags.text("dir"));
  std::vector<std::string> all = directory.leaves();
  for (const char* ca : {kPeerCa, kClientCa}) {
    if (directory.has(ca)) all.emplace(all.begin(), ca);
  }
  std::vector<std::string> names;
  CTL_RETURN_IF_FAILED(select_names(in, std::move(all), names));
  std::vector<Finding> findings;
  findings.reserve(names.size());
  for (const std::string& name : names) findings.push_back(inspect(directory, name));
  return emit_findings(in.out, findings);
}

}  // namespace

Command command() {
  const Flag days{"days", FlagKind::kInt, "", "days of validity; 365 if omitted, or 3650 for a CA"};
  Command family{
      .name = "cert",
      .summary = "Creates, inspects, renews and revokes TLS certificates",
      .shared_flags = {{"dir", FlagKind::kString, "pki", "directory of certificates and keys"}}};
  family.commands.push_back(
      {.name = "create-ca",
       .summary = "Creates a CA for the client port and another for the peer port",
       .details = "Creates a CA for the client port and another for the peer port. A CA that "
                  "already exists is kept.",
       .flags = {{"ca-cert", FlagKind::kString, "",
                  "import this CA for the client port; the file may include its issuers"},
                 {"ca-key", FlagKind::kString, "", "private key for --ca-cert; copied to --dir"},
                 days},
       .run = run_create_ca,
       .word_count = 0});
  family.commands.push_back(
      {.name = "inspect",
       .arguments = "[name...]",
       .summary = "Shows certificates and checks their dates, issuers and keys",
       .run = run_inspect});
  family.commands.push_back(
      {.name = "issue",
       .arguments = "<kind> <name>",
       .summary = "Issues a member, peer, proxy or client certificate",
       .details = "Issues a member, peer, proxy or client certificate as KIND-NAME.crt and "
                  "KIND-NAME.key. A client certificate authenticates as the user NAME; the other "
                  "kinds name no user. No file is overwritten.",
       .flags = {days,
                 {"hosts", FlagKind::kStrings, "", "IP addresses and DNS names of the server"},
                 {"no-user", FlagKind::kBool, "",
                  "name no user in a client certificate; for monitoring and password logins"}},
       .run = run_issue,
       .word_count = 2});
  family.commands.push_back(
      {.name = "renew",
       .arguments = "[name...]",
       .summary = "Renews certificates with the same keys; by default, all except the CAs",
       .flags = {{"days", FlagKind::kInt, "", "days of validity; as many as before if omitted"}},
       .run = run_renew});
  family.commands.push_back(
      {.name = "revoke",
       .arguments = "[name...]",
       .summary = "Adds certificates to the revocation lists",
       .details = "Adds every certificate that was issued under these names to ca.crl or "
                  "peer-ca.crl, and deletes NAME.crt and NAME.key. Servers read the lists with "
                  "--client-crl-file and --peer-crl-file.",
       .flags = {{"create-lists", FlagKind::kBool, "", "only create the missing lists, empty"},
                 {"list", FlagKind::kBool, "", "only print the revoked serial numbers"}},
       .run = run_revoke});
  return family;
}

}  // namespace gatehouse::ctl::cert
