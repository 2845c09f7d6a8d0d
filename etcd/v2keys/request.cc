#include "etcd/v2keys/request.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/ascii.h"
#include "common/codec/percent.h"

namespace gatehouse::v2keys {

namespace {

// Names and values; of several of one name the first.
class Form {
 public:
  // Of what cannot be read error() says why.
  void add(std::string_view text) {
    while (!text.empty()) {
      const size_t length = std::min(text.find('&'), text.size());
      const std::string_view pair = text.substr(0, length);
      text.remove_prefix(std::min(length + 1, text.size()));
      if (pair.empty()) continue;
      if (pair.find(';') != std::string_view::npos) {
        fail({ErrorCode::kInvalidForm, "invalid semicolon separator in query"});
        continue;
      }
      const size_t equals = std::min(pair.find('='), pair.size());
      auto name = unescape(pair.substr(0, equals), true);
      auto value = unescape(pair.substr(std::min(equals + 1, pair.size())), true);
      for (auto* part : {&name, &value}) {
        if (const Error* error = std::get_if<Error>(part)) fail(*error);
      }
      if (name.index() == 0 && value.index() == 0) {
        values_.emplace(std::get<0>(std::move(name)), std::get<0>(std::move(value)));
      }
    }
  }

  const std::optional<Error>& error() const { return error_; }

  const std::string* find(std::string_view name) const {
    const auto found = values_.find(name);
    return found == values_.end() ? nullptr : &found->second;
  }

  std::string text(std::string_view name) const {
    const std::string* value = find(name);
    return value == nullptr ? std::string() : *value;
  }

 private:
  void fail(const Error& error) {
    if (!error_) error_ = error;
  }

  std::map<std::string, std::string, std::less<>> values_;
  std::optional<Error> error_;
};

Error invalid(ErrorCode code, std::string_view name) {
  return {code, "invalid value for \"" + std::string(name) + '"'};
}

// Reads the fields in etcd's order, which decides what is answered where several are wrong.
class Reader {
 public:
  Reader(const Form& form, Request& request) : form_(form), request_(request) {}

  std::optional<Error> read() {
    read_number("prevIndex", request_.previous_index);
    read_number("waitIndex", request_.wait_index);
    bool sorted = false;  // answers are always sorted
    read_flag("recursive", request_.recursive);
    read_flag("sorted", sorted);
    read_flag("wait", request_.wait);
    read_flag("dir", request_.directory);
    read_flag("quorum", request_.quorum);
    read_flag("stream", request_.stream);
    if (request_.wait && request_.method != Method::kGet) {
      fail({ErrorCode::kInvalidField, "\"wait\" can only be used with GET requests"});
    }
    read_previous_value();
    read_flag("noValueOnSuccess", request_.no_value_on_success);
    read_ttl();
    read_previous_exists();
    read_refresh();
    request_.value = form_.text("value");
    return error_;
  }

 private:
  void fail(Error error) {
    if (!error_) error_ = std::move(error);
  }

  void read_number(std::string_view name, uint64_t& into) {
    const std::string* text = form_.find(name);
    if (text == nullptr) return;
    const std::optional<uint64_t> value = ascii::parse_integer<uint64_t>(*text);
    if (!value) return fail(invalid(ErrorCode::kIndexNotANumber, name));
    into = *value;
  }

  void read_flag(std::string_view name, bool& into) {
    const std::string* text = form_.find(name);
    if (text == nullptr) return;
    const std::optional<bool> value = ascii::parse_bool(*text);
    if (!value) return fail(invalid(ErrorCode::kInvalidField, name));
    into = *value;
  }

  void read_previous_value() {
    const std::string* value = form_.find("prevValue");
    if (value == nullptr) return;
    if (value->empty()) {
      return fail({ErrorCode::kPreviousValueRequired, "\"prevValue\" cannot be empty"});
    }
    request_.previous_value = *value;
  }

  void read_ttl() {
    const std::string text = form_.text("ttl");
    if (text.empty()) return;
    request_.ttl_s = ascii::parse_integer<uint64_t>(text);
    if (!request_.ttl_s) fail(invalid(ErrorCode::kTtlNotANumber, "ttl"));
  }

  void read_previous_exists() {
    const std::string* text = form_.find("prevExist");
    if (text == nullptr) return;
    request_.previous_exists = ascii::parse_bool(*text);
    if (!request_.previous_exists) {
      fail({ErrorCode::kInvalidField, "invalid value for prevExist"});
    }
  }

  void read_refresh() {
    const std::string* text = form_.find("refresh");
    if (text == nullptr) return;
    const std::optional<bool> refresh = ascii::parse_bool(*text);
    if (!refresh) return fail({ErrorCode::kInvalidField, "invalid value for refresh"});
    request_.refresh = *refresh;
    if (!*refresh) return;
    if (!form_.text("value").empty()) {
      fail({ErrorCode::kRefreshWithValue, "A value was provided on a refresh"});
    } else if (!request_.ttl_s) {
      fail({ErrorCode::kRefreshWithoutTtl, "No TTL value set"});
    }
  }

  const Form& form_;
  Request& request_;
  std::optional<Error> error_;
};

}  // namespace

std::variant<std::string, Error> unescape(std::string_view text, bool plus_is_space) {
  if (const size_t at = codec::find_invalid_escape(text); at != std::string_view::npos) {
    return Error{ErrorCode::kInvalidForm,
                 "invalid URL escape \"" + std::string(text.substr(at, 3)) + '"'};
  }
  std::string encoded(text);
  if (plus_is_space) std::ranges::replace(encoded, '+', ' ');
  return codec::percent_decode_message(encoded);
}

std::variant<Request, Error> read_request(Method method, std::string path, std::string_view query,
                                          std::string_view text) {
  Form form;
  if (method == Method::kPut || method == Method::kPost) form.add(text);
  form.add(query);
  if (form.error()) return *form.error();
  Request request;
  request.method = method;
  request.path = std::move(path);
  if (const std::optional<Error> error = Reader(form, request).read()) return *error;
  return request;
}

}  // namespace gatehouse::v2keys
