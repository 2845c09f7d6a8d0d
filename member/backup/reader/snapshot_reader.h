// Reads a snapshot's objects and checks that they belong together. Errors for which is_damage()
// holds name the object.
#pragma once

#include <functional>
#include <string>

#include "member/backup/metadata.h"
#include "member/backup/target.h"

namespace gatehouse::backup {

struct Manifest {
  Header header;
  ManifestBody body;
};

Result<Manifest> read_manifest(Target& target, const std::string& generation,
                               const SnapshotName& snapshot);

// Passes the parts to `visit` in order. Its error ends the read.
using VisitPart = std::function<Status(const Header& manifest, const Object& part)>;
Result<Manifest> read_snapshot(Target& target, const std::string& generation,
                               const SnapshotName& snapshot, const VisitPart& visit);

}  // namespace gatehouse::backup
