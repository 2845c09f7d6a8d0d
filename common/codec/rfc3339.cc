#include "common/codec/rfc3339.h"

#include <google/protobuf/util/time_util.h>

#include "common/base/check.h"
#include "common/base/trim.h"

namespace gatehouse::codec {

using google::protobuf::util::TimeUtil;

std::string format_rfc3339(int64_t seconds, int64_t fraction, size_t digits) {
  google::protobuf::Timestamp time;
  time.set_seconds(seconds);
  std::string text = TimeUtil::ToString(time);
  if (digits == 0) return text;
  // TimeUtil would omit zeros, and the times would then not sort as text.
  const std::string decimals = std::to_string(fraction);
  CHECK(decimals.size() <= digits);
  return text.insert(text.size() - 1, '.' + std::string(digits - decimals.size(), '0') + decimals);
}

std::optional<std::chrono::nanoseconds> parse_rfc3339(std::string_view text) {
  constexpr auto kLatest =
      std::chrono::floor<std::chrono::seconds>(std::chrono::nanoseconds::max());
  if (trim(text) != text) return std::nullopt;  // only some releases of protobuf refuse this
  google::protobuf::Timestamp time;
  if (!TimeUtil::FromString(std::string(text), &time) || time.seconds() < 0) return std::nullopt;
  if (time.seconds() >= kLatest.count()) return kLatest;
  return std::chrono::nanoseconds(TimeUtil::TimestampToNanoseconds(time));
}

}  // namespace gatehouse::codec
