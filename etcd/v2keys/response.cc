#include "etcd/v2keys/response.h"

#include "common/codec/json_writer.h"

namespace gatehouse::v2keys {

namespace {

struct ErrorText {
  ErrorCode code;
  int status;
  std::string_view message;
};

constexpr ErrorText kErrors[] = {
    {ErrorCode::kKeyNotFound, 404, "Key not found"},
    {ErrorCode::kCompareFailed, 412, "Compare failed"},
    {ErrorCode::kNotAFile, 403, "Not a file"},
    {ErrorCode::kNotADirectory, 400, "Not a directory"},
    {ErrorCode::kKeyExists, 412, "Key already exists"},
    {ErrorCode::kRootIsReadOnly, 400, "Root is read only"},
    {ErrorCode::kDirectoryNotEmpty, 403, "Directory not empty"},
    {ErrorCode::kUnauthorized, 401, "The request requires user authentication"},
    {ErrorCode::kPreviousValueRequired, 400, "PrevValue is Required in POST form"},
    {ErrorCode::kTtlNotANumber, 400, "The given TTL in POST form is not a number"},
    {ErrorCode::kIndexNotANumber, 400, "The given index in POST form is not a number"},
    {ErrorCode::kInvalidField, 400, "Invalid field"},
    {ErrorCode::kInvalidForm, 400, "Invalid POST form"},
    {ErrorCode::kRefreshWithValue, 400, "Value provided on refresh"},
    {ErrorCode::kRefreshWithoutTtl, 400, "A TTL must be provided on refresh"},
    {ErrorCode::kRaftInternal, 500, "Raft Internal Error"},
    {ErrorCode::kEventIndexCleared, 400, "The event in requested index is outdated and cleared"},
};

const ErrorText& text_of(ErrorCode code) {
  const ErrorText* found = kErrors;
  while (found->code != code) ++found;  // all are there
  return *found;
}

}  // namespace

int http_status(ErrorCode code) { return text_of(code).status; }

Response error_response(const Error& error, int64_t index) {
  const ErrorText& text = text_of(error.code);
  Response response;
  response.status = text.status;
  response.index = index;
  codec::JsonWriter json;
  json.begin_object().field("errorCode", static_cast<int>(error.code));
  json.field("message", text.message).field("cause", error.cause).field("index", index);
  response.body = json.end_object().take() + "\n";
  return response;
}

}  // namespace gatehouse::v2keys
