// The keys below a prefix, by their relative names. Pure.
#pragma once

#include <cctype>
#include <map>
#include <string>
#include <string_view>

#include "proxy/keys/tree.h"

namespace gatehouse::sources {

using Values = std::map<std::string, std::string>;  // by what follows the prefix in the key

// All keys of `pairs` begin with the prefix.
inline Values values_of(const keys::Tree& pairs, std::string_view prefix) {
  Values values;
  pairs.visit(etcd::kAllKeys, [&](const keys::Entry& entry) {
    values.emplace_hint(values.end(), entry.key().substr(prefix.size()), entry.value());
    return true;
  });
  return values;
}

// Whether the key `prefix` + `rest` is selected without raw-prefixes: "/a" excludes "/ab".
inline bool is_below(std::string_view prefix, std::string_view rest) {
  // A prefix such as "app." or "/app/db-" ends in its own separator.
  return prefix.empty() || std::ispunct(static_cast<unsigned char>(prefix.back())) != 0 ||
         rest.empty() || rest.starts_with('/');
}

}  // namespace gatehouse::sources
