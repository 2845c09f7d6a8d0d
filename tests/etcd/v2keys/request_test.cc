#include "etcd/v2keys/request.h"

#include <gtest/gtest.h>

namespace gatehouse::v2keys {
namespace {

Request read(Method method, std::string_view query, std::string_view form) {
  auto request = read_request(method, "/a", query, form);
  const Error* error = std::get_if<Error>(&request);
  EXPECT_EQ(error, nullptr) << error->cause;
  return error == nullptr ? std::get<Request>(std::move(request)) : Request();
}

std::string failure(Method method, std::string_view query) {
  const auto request = read_request(method, "/a", query, "");
  const Error* error = std::get_if<Error>(&request);
  return error == nullptr ? "none"
                          : std::to_string(static_cast<int>(error->code)) + " " + error->cause;
}

TEST(Request, TakesTheFormBeforeTheQueryAndTheFirstOfSeveral) {
  EXPECT_EQ(read(Method::kPut, "value=q&ttl=5", "value=a&value=b").value, "a");
  EXPECT_EQ(read(Method::kPut, "value=q&ttl=5", "value=a&value=b").ttl_s, 5U);
  EXPECT_EQ(read(Method::kDelete, "", "dir=true").directory, false);
}

TEST(Request, ReadsValuesAsBytes) {
  EXPECT_EQ(read(Method::kPut, "", "value=%00%ff+%2b=&x").value, std::string("\0\xff +=", 5));
}

// The order is etcd's.
TEST(Request, NamesTheFirstThatIsWrong) {
  EXPECT_EQ(failure(Method::kPut, "ttl=x&prevIndex=x&dir=x"),
            "203 invalid value for \"prevIndex\"");
  EXPECT_EQ(failure(Method::kPut, "ttl=x&dir="), "209 invalid value for \"dir\"");
  EXPECT_EQ(failure(Method::kPut, "ttl=-1&prevExist=x"), "202 invalid value for \"ttl\"");
  EXPECT_EQ(failure(Method::kPut, "prevExist=x&refresh=x"), "209 invalid value for prevExist");
  EXPECT_EQ(failure(Method::kGet, "prevIndex=18446744073709551616"),
            "203 invalid value for \"prevIndex\"");
  EXPECT_EQ(failure(Method::kGet, "a=%4"), "210 invalid URL escape \"%4\"");
  EXPECT_EQ(failure(Method::kGet, "unknown=1"), "none");
}

}  // namespace
}  // namespace gatehouse::v2keys
