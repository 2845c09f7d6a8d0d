#include "member/backup/reader/snapshot_reader.h"

namespace gatehouse::backup {

Result<Manifest> read_manifest(Target& target, const std::string& generation,
                               const SnapshotName& snapshot) {
  const std::string path = snapshot.path(generation);
  const Result<Object> object = read_object(target, Kind::kSnapshot, path);
  GATEHOUSE_RETURN_IF_ERROR(object.status());
  const Header& header = object->header;
  if (SnapshotName{header.last, header.writer, snapshot.archived}.path(generation) != path) {
    return misplaced(path);
  }
  Result<ManifestBody> body = decode_manifest_body(object->body);
  GATEHOUSE_RETURN_IF_ERROR(body.status().with_context(path + " is damaged"));
  return Manifest{header, *std::move(body)};
}

Result<Manifest> read_snapshot(Target& target, const std::string& generation,
                               const SnapshotName& snapshot, const VisitPart& visit) {
  Result<Manifest> manifest = read_manifest(target, generation, snapshot);
  GATEHOUSE_RETURN_IF_ERROR(manifest.status());
  const Header& header = manifest->header;
  for (uint64_t number = 0, offset = 0; offset < header.bytes; ++number) {
    const std::string path = snapshot.part_path(generation, number);
    const Result<Object> part = read_object(target, Kind::kPart, path);
    GATEHOUSE_RETURN_IF_ERROR(part.status());
    if (part->header.last != header.last || part->header.writer != header.writer ||
        part->header.bytes != offset) {
      return misplaced(path);
    }
    GATEHOUSE_RETURN_IF_ERROR(visit(header, *part));
    offset += part->body.size();
  }
  return manifest;
}

}  // namespace gatehouse::backup
