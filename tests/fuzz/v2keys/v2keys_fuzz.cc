// Foreign requests of v2: what is read of them names a key that can be read back, or an error that
// has a text.
//
// Input: the method's first letter, the path, a question mark, the query or form.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/check.h"
#include "common/base/clean_path.h"
#include "etcd/v2keys/layout.h"
#include "etcd/v2keys/operation.h"
#include "etcd/v2keys/request.h"

namespace gatehouse::v2keys {
namespace {

Method method_for(char letter) {
  if (letter == 'p') return Method::kPut;
  if (letter == 'o') return Method::kPost;
  if (letter == 'd') return Method::kDelete;
  return Method::kGet;
}

void run(std::string_view input) {
  if (input.empty()) return;
  const size_t mark = std::min(input.find('?'), input.size());
  const std::string path = clean_path(input.substr(1, mark - 1));
  CHECK(clean_path(path) == path);
  const Layout layout("/v2");
  const std::optional<Layout::Place> place = layout.place(layout.file(path));
  CHECK(place && place->path == path);

  const std::string_view form = input.substr(std::min(mark + 1, input.size()));
  const auto request = read_request(method_for(input.front()), path, form, form);
  if (const Error* error = std::get_if<Error>(&request)) {
    CHECK(error_response(*error, 0).status >= 400);
    return;
  }
  const auto operation = make_operation(layout, std::get<Request>(request), 1'766'000'000'000);
  const Step step = operation->begin();
  CHECK(std::holds_alternative<Call>(step));
}

}  // namespace
}  // namespace gatehouse::v2keys

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  gatehouse::v2keys::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
