// Pure; any thread.
#pragma once

#include <string>
#include <string_view>

#include "common/base/text_list.h"

namespace gatehouse {

// As Go's path.Clean of an absolute path: without empty names, ".", ".." or a final slash.
inline std::string clean_path(std::string_view path) {
  std::string clean;
  for (const std::string_view name : split_at(path, '/')) {
    if (name == "..") {
      clean.resize(clean.empty() ? 0 : clean.rfind('/'));
    } else if (!name.empty() && name != ".") {
      clean.append("/").append(name);
    }
  }
  return clean.empty() ? "/" : clean;
}

}  // namespace gatehouse
