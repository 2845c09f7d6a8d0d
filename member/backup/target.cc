#include "member/backup/target.h"

namespace gatehouse::backup {

Result<Object> read_object(Target& target, Kind kind, const std::string& path) {
  const bool large = kind == Kind::kSegment || kind == Kind::kPart;
  return decode_fetched(kind, path, target.get(path, large ? kChunkBytes : 0));
}

Result<Object> decode_fetched(Kind kind, const std::string& path, const Result<std::string>& bytes,
                              bool with_body) {
  if (bytes.status().code() == StatusCode::kNotFound) return not_found(path + " is missing");
  GATEHOUSE_RETURN_IF_ERROR(bytes.status());
  Result<Object> object = decode_object(kind, *bytes, with_body);
  if (object.ok()) return object;
  return object.status().with_context(is_damage(object.status()) ? path + " is damaged" : path);
}

}  // namespace gatehouse::backup
