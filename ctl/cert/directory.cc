#include "ctl/cert/directory.h"

#include <algorithm>
#include <filesystem>
#include <random>

#include "common/base/hex.h"
#include "common/env/disk_file_system.h"
#include "common/env/whole_file.h"
#include "ctl/cli/invocation.h"

namespace gatehouse::ctl::cert {
namespace {

constexpr char kImportedChain[] = "ca-chain";

// A dangling link counts: it may lead to a key on a volume that is not mounted.
bool is_present(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::symlink_status(path, ignored).type() !=
         std::filesystem::file_type::not_found;
}

const char* issuer_of(const std::string& name) {
  return name.starts_with("peer-") ? kPeerCa : kClientCa;
}

Status error_in(const std::string& path, const std::string& text) {
  return invalid_argument(path + ": " + text);
}

template <typename T>
Result<T> read_parsed(const std::string& path, Result<T> (*parse)(std::string_view)) {
  std::string text;
  if (const Exit read = read_file(path, text); !read.ok()) return not_found(read.message);
  Result<T> parsed = parse(text);
  if (!parsed.ok()) return error_in(path, parsed.status().message());
  return parsed;
}

Status write_atomically(const std::string& path, const std::string& text, uint32_t mode) {
  const std::string draft = env::hidden_beside(path, ".new");
  GATEHOUSE_RETURN_IF_ERROR(env::write_new_file(draft, text, mode));
  return env::rename_durably(draft, path);
}

// The certificate of `key`, followed by as many of its issuers as `pool` has.
Chain chain_of(const Key& key, Chain pool) {
  Chain chain;
  while (chain.empty() || !is_signed_by(chain.back(), chain.back())) {
    const auto next = std::find_if(pool.begin(), pool.end(), [&](const Certificate& each) {
      return chain.empty() ? has_key(each, key) : is_signed_by(chain.back(), each);
    });
    if (next == pool.end()) break;
    chain.push_back(*next);
    pool.erase(next);
  }
  return chain;
}

}  // namespace

Result<Chain> read_chain(const std::string& path) { return read_parsed(path, parse_chain); }
Result<Key> read_key(const std::string& path) { return read_parsed(path, parse_key); }

std::string Directory::certificate_file(const std::string& name) const {
  return env::join_path(path_, name + ".crt");
}

std::string Directory::key_file(const std::string& name) const {
  return env::join_path(path_, name + ".key");
}

std::string Directory::list_file(const std::string& name) const {
  return env::join_path(path_, std::string(issuer_of(name)) + ".crl");
}

std::string Directory::record_file(const std::string& name) const {
  return env::join_path(path_, "." + name + ".issued");
}

bool Directory::has(const std::string& name) const { return is_present(certificate_file(name)); }

std::vector<std::string> Directory::leaves() const {
  std::vector<std::string> names;
  const auto entries = env::DiskFileSystem().list(path_);
  if (!entries.ok()) return names;
  for (const env::DirectoryEntry& entry : *entries) {
    if (!entry.name.ends_with(".crt") || entry.name.starts_with('.')) continue;
    const std::string name = std::filesystem::path(entry.name).stem();
    if (name != kClientCa && name != kPeerCa && name != kImportedChain) names.push_back(name);
  }
  return names;
}

Status Directory::lock() {
  if (!is_present(path_)) {
    return error_in(path_, "no such directory; check --dir, or run cert create-ca first");
  }
  auto file = env::DiskFileSystem().open(env::join_path(path_, ".lock"), env::OpenMode::kCreate);
  if (!file.ok()) return file.status();
  lock_ = *std::move(file);
  Status locked = lock_->try_lock(env::File::LockKind::kFlock);
  if (locked.code() != StatusCode::kFailedPrecondition) return locked;
  return error_in(path_, "another cert command is using it; try again");
}

// A new CA next to the certificates of a lost one would split the cluster.
Status Directory::check_unused(const std::string& ca) const {
  if (leaves().empty()) return {};
  return error_in(certificate_file(ca),
                  "missing, but the directory has certificates; restore it, or use a new --dir");
}

Result<Certificate> Directory::create_ca(const std::string& name, int days) {
  CHECK(!has(name));
  GATEHOUSE_RETURN_IF_ERROR(check_unused(name));
  if (name == kClientCa && has(kImportedChain)) {
    return error_in(path_, "an import was interrupted; repeat it with --ca-cert and --ca-key");
  }
  const Result<Key> key = key_for(name);
  if (!key.ok()) return key.status();
  // Distinct subjects let a client trust several clusters.
  const Profile profile{Profile::Use::kAuthority, name,
                        "Gatehouse " + name + " " + to_hex(std::random_device()())};
  const Result<Certificate> made = create(profile, *key, {nullptr, *key}, days);
  if (!made.ok()) return made.status();
  return store(name, {*made}, *key);
}

Result<Certificate> Directory::import_ca(const std::string& certificates_path,
                                         const std::string& key_path) {
  const Result<Chain> pool = read_chain(certificates_path);
  if (!pool.ok()) return pool.status();
  const Result<Key> key = read_key(key_path);
  if (!key.ok()) return key.status();
  const Chain chain = chain_of(*key, *pool);
  if (chain.empty()) return error_in(certificates_path, "no certificate matches " + key_path);
  const Certificate& ca = chain.front();
  if (!is_authority(ca)) {
    return error_in(certificates_path, "not a CA; it needs CA:TRUE and the key usage keyCertSign");
  }
  const Result<Certificate> trial =
      create({Profile::Use::kServerAndClient, "member"}, generate_key(), {ca, *key}, 1);
  if (!trial.ok()) return trial.status();
  if (const Status usable = verify({*trial}, chain); !usable.ok()) {
    return error_in(certificates_path,
                    "a server and client certificate would be refused: " + usable.message());
  }

  bool same = true;
  if (has(kClientCa)) {
    const Result<Chain> present = read_chain(certificate_file(kClientCa));
    same = present.ok() && is_signed_by(*trial, present->front());
  } else {
    GATEHOUSE_RETURN_IF_ERROR(check_unused(kClientCa));
  }
  if (same && is_present(key_file(kClientCa))) {
    const Result<Key> present = read_key(key_file(kClientCa));
    same = present.ok() && has_key(ca, *present);
  }
  if (!same) return error_in(path_, "it already has a different CA; use a new directory");
  GATEHOUSE_RETURN_IF_ERROR(store(kImportedChain, chain, nullptr).status());
  return store(kClientCa, {ca}, *key);
}

Result<Certificate> Directory::issue(const std::string& name, const Profile& profile,
                                     const std::string& ca, int days) {
  if (has(name)) {
    return error_in(certificate_file(name),
                    "already exists; use cert renew, or delete it to issue a different one");
  }
  const Result<Signer> signer = signer_of(ca);
  if (!signer.ok()) return signer.status();
  const Result<Key> key = key_for(name);
  if (!key.ok()) return key.status();
  const Result<Certificate> made = create(profile, *key, *signer, days);
  if (!made.ok()) return made.status();
  const Result<Chain> chain = checked_chain(*made, ca);
  if (chain.ok()) return store(name, *chain, *key);
  // OpenSSL does not say which name violates a constraint.
  std::string text = chain.status().message();
  const char* separator = "; the CA's name constraints must allow ";
  for (const std::string& host : profile.hosts) {
    Profile single = profile;
    single.hosts = {host};
    const Result<Certificate> trial = create(single, *key, *signer, days);
    if (!trial.ok()) continue;
    const Result<Chain> checked = checked_chain(*trial, ca);
    if (checked.ok() || checked.status().message().find("subtree") == std::string::npos) continue;
    text.append(separator).append(host);
    separator = ", ";
  }
  return error_in(certificate_file(name), text);
}

Status Directory::check_issuer(const std::string& name) const {
  const Result<Signer> signer = signer_of(issuer_of(name));
  return signer.ok() ? Status() : signer.status();
}

std::string Directory::ca_remedy(const std::string& name) const {
  const std::string ca = issuer_of(name);
  const Result<Chain> chain = read_chain(certificate_file(ca));
  if (!chain.ok() || verify(*chain, *chain).ok()) return "";
  if (ca == kClientCa && has(kImportedChain)) {
    return "check the clock, then have the CA's issuer renew it, and import it again";
  }
  return "check the clock, then run cert renew " + ca +
         ", as in docs/credentials.md#expired-certificates";
}

Result<Certificate> Directory::renew(const std::string& name, int days) {
  const std::string file = certificate_file(name);
  if (name == kImportedChain || (name == kClientCa && has(kImportedChain))) {
    return error_in(file, "this CA was imported; have its issuer renew it, and import it again");
  }
  Result<Chain> chain = read_chain(file);
  if (!chain.ok()) return chain.status();
  const std::string ca = issuer_of(name);
  Result<Signer> signer = signer_of(ca);
  if (!signer.ok()) return signer.status();
  if (!is_signed_by(chain->front(), signer->certificate)) {
    return error_in(file, "not issued by " + certificate_file(ca) + "; move it elsewhere");
  }
  // The key may have been handed to its user.
  if (const Result<Key> key = read_key(key_file(name));
      key.ok() && !has_key(chain->front(), *key)) {
    return error_in(key_file(name),
                    "does not match " + file + "; restore the key, or issue a new certificate");
  }
  if (name == ca) signer->certificate = nullptr;
  const Result<Certificate> made = reissue(chain->front(), *signer, days);
  if (!made.ok()) return error_in(file, made.status().message());
  chain->front() = *made;
  if (name != ca) chain = checked_chain(*made, ca);
  if (!chain.ok()) return error_in(file, chain.status().message());
  return store(name, *chain, nullptr);
}

// Includes the current certificate, which an earlier release may have issued without a record.
Result<Chain> Directory::read_record(const std::string& name) const {
  Result<Chain> all =
      is_present(record_file(name)) ? read_chain(record_file(name)) : Result<Chain>(Chain());
  if (!all.ok() || !has(name)) return all;
  const Result<Chain> current = read_chain(certificate_file(name));
  if (!current.ok()) return current.status();
  if (to_pem(*all).find(to_pem(Chain{current->front()})) == std::string::npos) {
    all->push_back(current->front());
  }
  return all;
}

Status Directory::record(const std::string& name, const Certificate& certificate) {
  Result<Chain> all = read_record(name);
  if (!all.ok()) return all.status();
  if (certificate) all->push_back(certificate);
  return write_atomically(record_file(name), to_pem(*all), 0644);
}

Result<Chain> Directory::issued_as(const std::string& name) const {
  Result<Chain> all = read_record(name);
  if (!all.ok()) return all;
  const std::string file = certificate_file(name);
  if (all->empty()) return error_in(file, "no such certificate; cert inspect lists the names");
  if (is_authority(all->back())) return error_in(file, "a CA cannot be revoked; replace it");
  const Result<Signer> signer = signer_of(issuer_of(name));
  if (!signer.ok()) return signer.status();
  if (!is_signed_by(all->back(), signer->certificate)) {
    return error_in(file, "not issued by " + certificate_file(issuer_of(name)));
  }
  return all;
}

Status Directory::revoke(const std::string& name) {
  const Result<Chain> all = issued_as(name);
  if (!all.ok()) return all.status();
  GATEHOUSE_RETURN_IF_ERROR(record(name, nullptr));
  GATEHOUSE_RETURN_IF_ERROR(extend_list(issuer_of(name), *all));
  for (const std::string& file : {key_file(name), certificate_file(name)}) {
    std::error_code error;
    std::filesystem::remove(file, error);
    if (error) return error_in(file, "cannot delete it: " + error.message());
  }
  return env::DiskFileSystem().sync_directory(path_);
}

Status Directory::extend_list(const std::string& ca, const Chain& revoked) {
  CHECK(lock_ != nullptr);
  const Result<Signer> signer = signer_of(ca);
  if (!signer.ok()) return signer.status();
  const std::string file = list_file(ca);
  std::string previous;
  if (is_present(file)) {
    if (const Exit read = read_file(file, previous); !read.ok()) return not_found(read.message);
    if (previous.empty()) return error_in(file, "the file is empty; restore it");
  }
  const Result<std::string> list = extend_revocation_list(previous, revoked, *signer);
  if (!list.ok()) return error_in(file, list.status().message());
  return write_atomically(file, *list, 0644);
}

Result<Signer> Directory::signer_of(const std::string& ca) const {
  if (!has(ca)) return error_in(certificate_file(ca), "missing; run cert create-ca first");
  const Result<Chain> chain = read_chain(certificate_file(ca));
  if (!chain.ok()) return chain.status();
  if (!is_present(key_file(ca))) {
    return error_in(key_file(ca), "missing; put the CA's key back to sign certificates");
  }
  const Result<Key> key = read_key(key_file(ca));
  if (!key.ok()) return key.status();
  if (!has_key(chain->front(), *key)) {
    return error_in(key_file(ca), "does not match " + certificate_file(ca));
  }
  return Signer{chain->front(), *key};
}

Result<Key> Directory::key_for(const std::string& name) const {
  if (is_present(key_file(name))) return read_key(key_file(name));
  return generate_key();
}

// The leaf and its intermediates, provided that `ca` accepts them and the other CA does not.
Result<Chain> Directory::checked_chain(const Certificate& leaf, const std::string& ca) const {
  const Result<Chain> issuers =
      read_chain(certificate_file(ca == kClientCa && has(kImportedChain) ? kImportedChain : ca));
  if (!issuers.ok()) return issuers.status();
  Chain chain{leaf};
  for (const Certificate& issuer : *issuers) {
    if (!is_signed_by(issuer, issuer)) chain.push_back(issuer);
  }
  if (const Status valid = verify(chain, *issuers); !valid.ok()) {
    const std::string remedy = ca_remedy(ca);
    return invalid_argument("not written, because it would be refused: " + valid.message() +
                            (remedy.empty() ? "" : "; " + remedy));
  }
  const Result<Chain> other = read_chain(certificate_file(ca == kPeerCa ? kClientCa : kPeerCa));
  if (other.ok() && verify(chain, *other).ok()) {
    return invalid_argument(
        "not written, because ca.crt and peer-ca.crt would both accept it; "
        "the two CAs must be independent");
  }
  return chain;
}

Result<Certificate> Directory::store(const std::string& name, const Chain& chain, const Key& key) {
  CHECK(lock_ != nullptr);
  if (!is_authority(chain.front())) GATEHOUSE_RETURN_IF_ERROR(record(name, chain.front()));
  if (key && !is_present(key_file(name))) {
    GATEHOUSE_RETURN_IF_ERROR(write_atomically(key_file(name), to_pem(key), 0600));
  }
  GATEHOUSE_RETURN_IF_ERROR(write_atomically(certificate_file(name), to_pem(chain), 0644));
  return chain.front();
}

}  // namespace gatehouse::ctl::cert
