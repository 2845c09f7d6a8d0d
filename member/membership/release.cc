#include "member/membership/release.h"

#include <charconv>

#include "common/base/check.h"
#include "etcd/errors.h"
#include "member/schema/meta.h"

namespace gatehouse::membership {

namespace {

constexpr Release kFirstWithStorageVersion{3, 6, 0};

bool is_one_minor_below(const Release& lower, const Release& release) {
  return lower.major == release.major && lower.minor + 1 == release.minor;
}

}  // namespace

std::optional<Release> parse_release(std::string_view text, bool short_form) {
  Release release;
  uint32_t* const numbers[] = {&release.major, &release.minor, &release.patch};
  size_t count = 0;
  const char* at = text.data();
  const char* const end = at + text.size();
  for (uint32_t* number : numbers) {
    const auto [next, error] = std::from_chars(at, end, *number);
    if (error != std::errc()) return std::nullopt;
    ++count;
    at = next;
    if (count == 3 || at == end) break;
    if (*at != '.') return std::nullopt;
    ++at;
  }
  if (count < (short_form ? 2U : 3U)) return std::nullopt;
  if (at != end && *at != '-' && *at != '+') return std::nullopt;
  return release;
}

Status check_not_newer(std::string_view what, std::string_view agreed, std::string_view server) {
  if (agreed.empty()) return Status();
  const std::optional<Release> ours = parse_release(server);
  CHECK_MSG(ours.has_value(), "this server's own version");
  const std::optional<Release> theirs = parse_release(agreed);
  if (theirs && theirs->without_patch() <= ours->without_patch()) return Status();
  return Status(StatusCode::kFailedPrecondition,
                "invalid downgrade: the " + std::string(what) + " version " + std::string(agreed) +
                    " is not supported by this server (version " + std::string(server) +
                    "); run the newer release, or complete etcd's downgrade procedure first");
}

void put_storage_version(backend::Writer& writer, const Release& release) {
  if (release < kFirstWithStorageVersion) {
    writer.remove(backend::Bucket::kMeta, schema::kStorageVersion);
  } else {
    writer.put(backend::Bucket::kMeta, schema::kStorageVersion, release.text());
  }
}

void align_storage_version(backend::Writer& writer, const Members& members) {
  const std::optional<Release> version = parse_release(members.version);
  if (!version || *version < kFirstWithStorageVersion) return;
  std::string_view row;
  if (!writer.get(backend::Bucket::kMeta, schema::kStorageVersion, row) || row != version->text()) {
    put_storage_version(writer, *version);
  }
  writer.end();
}

std::string next_version(const Members& members, std::string_view lowest) {
  const std::optional<Release> able = parse_release(lowest);
  const std::optional<Release> present = parse_release(members.version);
  if (!able) return "";
  if (!present) return std::string(lowest);
  if (!members.downgrade.enabled) return *able > *present ? std::string(lowest) : "";
  const std::optional<Release> target = parse_release(members.downgrade.target, true);
  const bool possible =
      target && is_one_minor_below(*target, *present) && is_one_minor_below(*target, *able);
  return possible ? target->without_patch().text() : "";
}

bool is_lowered(const Members& members) {
  if (!members.downgrade.enabled) return false;
  const std::optional<Release> target = parse_release(members.downgrade.target, true);
  return target && parse_release(members.version) == target;
}

Result<std::string> check_downgrade(const Members& members, std::string_view target) {
  const std::optional<Release> wanted = parse_release(target, /*short_form=*/true);
  if (!wanted) return etcd::errors::kBadVersionFormat.status();
  const std::optional<Release> present = parse_release(members.version);
  if (!present) {
    return etcd::errors::kNoClusterVersion.status();
  }
  if (!is_one_minor_below(*wanted, *present)) {
    return etcd::errors::kBadDowngradeTarget.status();
  }
  if (members.downgrade.enabled) {
    return etcd::errors::kDowngradeInProgress.status();
  }
  return wanted->without_patch().text();
}

}  // namespace gatehouse::membership
