// Whether two peer URLs name the same listener: an address and its name, or a short and a full
// name.
#pragma once

#include <functional>
#include <string>
#include <vector>

namespace gatehouse::membership {

// Returns a URL once for each address of its host, with the preferred address first:
// "http://localhost:1" -> {"http://127.0.0.1:1", "http://[::1]:1"}. Empty if the lookup fails.
// Without such a function, URLs are compared as text.
using Resolve = std::function<std::vector<std::string>(const std::string& url)>;

// True if the texts are equal, or if schemes and ports are equal and either host has the other's
// preferred address. Resolves nothing if texts, schemes or ports decide.
bool same_url(const std::string& a, const std::string& b, const Resolve& resolve);

// Whether the lists can be paired off by same_url(), in any order. A URL that is in both is not
// resolved, because two lookups of one name can differ.
bool same_urls(std::vector<std::string> a, std::vector<std::string> b, const Resolve& resolve);

}  // namespace gatehouse::membership
