// Releases: "3.7.0", compared by their numbers; and what a cluster's version may become.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "member/backend/backend.h"
#include "member/membership/members.h"

namespace gatehouse::membership {

struct Release {
  uint32_t major = 0;
  uint32_t minor = 0;
  uint32_t patch = 0;

  friend auto operator<=>(const Release&, const Release&) = default;
  // What clusters and storages agree on has no patch.
  Release without_patch() const { return {major, minor, 0}; }
  std::string text() const {
    return std::to_string(major) + "." + std::to_string(minor) + "." + std::to_string(patch);
  }
};

// A cluster's as long as not all of its members have said theirs.
inline constexpr Release kUndecided{3, 0, 0};

// "X.Y.Z", and "X.Y" where `short_form`; what follows the numbers ("-alpha.0") is passed over.
std::optional<Release> parse_release(std::string_view text, bool short_form = false);

// kFailedPrecondition: a version that was agreed on (of the cluster, of the storage) is later than
// this server's. "" is none.
Status check_not_newer(std::string_view what, std::string_view agreed, std::string_view server);

// The row that says of which release the storage is. Releases before 3.6 have none, and later ones
// do not start where it names one of those.
void put_storage_version(backend::Writer& writer, const Release& release);

// Makes that row the cluster's version, from 3.6 on. etcd writes it outside the log, up to seconds
// after the version: a directory, backup or snapshot from in between would stay behind for good.
void align_storage_version(backend::Writer& writer, const Members& members);

// What the cluster's version has to become where `lowest` is that of the member which can do least:
// a later one, but while a downgrade is enabled its target and nothing else. "" leaves it.
std::string next_version(const Members& members, std::string_view lowest);

// The cluster has come to the target of a downgrade: older members may take over.
bool is_lowered(const Members& members);

// The version to downgrade to, in full ("3.6.0"): exactly one minor below the cluster's, while no
// downgrade is enabled. Errors with etcd's texts.
Result<std::string> check_downgrade(const Members& members, std::string_view target);

}  // namespace gatehouse::membership
