// The operations of the OpenAPI document, before they are written as JSON.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace gatehouse::gateway {

using Content = std::map<std::string, std::string>;  // media type to schema

struct ApiParameter {
  std::string_view name;
  // A JSON type, or "int64" for an ID or a revision. Those are strings, as in messages, because
  // JavaScript rounds integers above 2^53.
  std::string_view type;
  std::string_view description;
  std::string_view location = "query";
  bool required = false;
};

struct ApiResponse {
  std::string_view status;
  std::string_view description;
  Content content;
  std::vector<std::string_view> headers;
};

struct ApiOperation {
  std::string id;
  std::string tag;
  std::string description;
  std::vector<ApiParameter> parameters;
  Content body;
  std::vector<ApiResponse> responses;
  bool deprecated = false;
};

using ApiPaths = std::map<std::string, std::map<std::string, ApiOperation>>;  // by path and method

inline Content json_content(std::string schema) {
  return {{"application/json", std::move(schema)}};
}

}  // namespace gatehouse::gateway
