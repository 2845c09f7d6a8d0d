#include "member/membership/url_comparison.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace gatehouse::membership {
namespace {

std::pair<std::string, long> scheme_and_port(const std::string& url) {
  return {url.substr(0, url.find(':')),
          std::strtol(url.c_str() + (url.rfind(':') + 1), nullptr, 10)};
}

void remove_pairs(std::vector<std::string>& a, std::vector<std::string>& b,
                  const Resolve& resolve) {
  std::erase_if(a, [&](const std::string& url) {
    const auto partner = std::ranges::find_if(
        b, [&](const std::string& other) { return same_url(url, other, resolve); });
    if (partner == b.end()) return false;
    b.erase(partner);
    return true;
  });
}

}  // namespace

bool same_url(const std::string& a, const std::string& b, const Resolve& resolve) {
  if (a == b) return true;
  if (!resolve || scheme_and_port(a) != scheme_and_port(b)) return false;
  const std::vector<std::string> of_a = resolve(a);
  const std::vector<std::string> of_b = resolve(b);
  // Any common address is not enough: two hosts may both list that of a container bridge.
  return !of_a.empty() && !of_b.empty() &&
         (std::ranges::count(of_a, of_b.front()) > 0 || std::ranges::count(of_b, of_a.front()) > 0);
}

bool same_urls(std::vector<std::string> a, std::vector<std::string> b, const Resolve& resolve) {
  if (a.size() != b.size()) return false;
  remove_pairs(a, b, nullptr);
  remove_pairs(a, b, resolve);
  return a.empty();
}

}  // namespace gatehouse::membership
