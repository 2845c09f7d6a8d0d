// Gives the static programs the functions that our libraries expect from the shared fmt.
// With FMT_HEADER_ONLY, the compiler emits each one whose address is taken.
#include <fmt/format.h>

#include <string>

[[gnu::used]] std::string (*const kVformat)(fmt::string_view, fmt::format_args) = fmt::vformat;
[[gnu::used]] const auto kAssertFail = fmt::detail::assert_fail;
