#include "etcd/gateway/openapi.h"

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "common/base/version.h"
#include "common/codec/json_writer.h"
#include "etcd/gateway/openapi_operation.h"
#include "etcd/gateway/openapi_schemas.h"
#include "etcd/gateway/openapi_services.h"
#include "etcd/rpcs.h"
#include "etcd/transcode/route_table.h"
#include "proto/rpc.pb.h"

namespace gatehouse::gateway {
namespace {

constexpr ApiParameter kKeyParameter{"key", "string", "The key, not base64-encoded.", "query",
                                     true};
constexpr ApiParameter kPrefixParameter{"prefix", "boolean",
                                        "Select all keys that start with the key."};

std::string describe_permission(etcd::Permission permission) {
  switch (permission) {
    case etcd::Permission::kRoot:
    case etcd::Permission::kRootAfterValidation:
    case etcd::Permission::kRootOnApply:
      return "Requires the root role.";
    case etcd::Permission::kSelfOrRoot:
      return "Requires the root role, except for the caller's own user and roles.";
    case etcd::Permission::kUser:
      return "Requires an authenticated user.";
    case etcd::Permission::kKeys:
      return "Requires permission for the keys involved.";
    case etcd::Permission::kPublic:
      break;
  }
  return "Requires no credentials.";
}

ApiOperation rpc_operation(const transcode::Route& route, OpenApiSchemas& schemas) {
  const etcd::Rpc& method = *etcd::find_rpc(route.grpc_path);
  const auto& request = *route.request->GetDescriptor();
  const auto& response = *route.response->GetDescriptor();
  ApiOperation operation;
  operation.deprecated = route.path == method.old_rest_path;
  operation.id = std::string(method.name()) + (operation.deprecated ? "Legacy" : "");
  operation.tag = method.service().substr(method.service().rfind('.') + 1);
  operation.description =
      "Calls " + route.grpc_path + ". " + describe_permission(method.permission);
  if (method.waits) operation.description += " Blocks until it is the caller's turn.";
  if (route.path.starts_with("/kv/") && request.FindFieldByName("range_end") != nullptr) {
    operation.parameters.push_back(kPrefixParameter);
  }
  if (&request == etcdserverpb::RangeRequest::descriptor()) {
    operation.parameters.push_back(
        {"after", "string", "Begin after this key: the last of the previous page, not in base64."});
  }
  operation.body = json_content(schemas.message(request));
  if (route.streaming == transcode::Streaming::kUnary) {
    operation.responses = {{"200", "Success.", json_content(schemas.message(response))},
                           {"default", "An error.", json_content(schemas.error())}};
  } else {
    operation.responses = {{"200", "A stream of JSON objects, one per line.",
                            json_content(schemas.stream_line(response))},
                           {"default", "An error.", json_content(schemas.stream_error())}};
  }
  if (operation.tag == "Lock" || operation.tag == "Election") {
    operation.responses.push_back(
        {"500", "As in etcd, this includes invalid requests and an election without a leader.",
         operation.responses.back().content});
  }
  return operation;
}

void add_key_operations(ApiPaths& paths, OpenApiSchemas& schemas) {
  const Content value{{"application/octet-stream", OpenApiSchemas::scalar("string", "binary")}};
  const Content error = json_content(schemas.error());
  const std::vector<std::string_view> headers{"ETag", "X-Gatehouse-Revision", "X-Gatehouse-Lease"};
  const ApiResponse missing{"404", "The key does not exist.", error};
  auto& methods = paths["/v3/key"];
  methods["get"] = {
      .id = "GetKey",
      .tag = "Key",
      .description = "Returns the raw value of a key. The ETag is its mod_revision in quotes.",
      .parameters = {{"revision", "int64", "Read the key as it was at this revision."},
                     {"serializable", "boolean", "Allow a stale value, which needs no quorum."}},
      .responses = {{"200", "The value.", value, headers},
                    {"304", "The key matches If-None-Match."},
                    missing}};
  methods["put"] = {
      .id = "PutKey",
      .tag = "Key",
      .description = "Stores the body as the value of a key.",
      .parameters = {{"ttl", "integer", "Delete the key after this many seconds."},
                     {"lease", "int64", "Attach the key to this lease. Excludes ttl."}},
      .body = value,
      .responses = {{"204", "The value is stored.", {}, headers},
                    {"413", "The value is too large.", error}}};
  methods["delete"] = {.id = "DeleteKey",
                       .tag = "Key",
                       .description = "Deletes a key.",
                       .responses = {{"204", "The key is deleted."}, missing}};
  for (auto& [method, operation] : methods) {
    auto& parameters = operation.parameters;
    parameters.insert(parameters.begin(), kKeyParameter);
    parameters.push_back({"If-Match", "string", "The expected ETag, or * for any.", "header"});
    parameters.push_back(
        {"If-None-Match", "string", "An ETag that the key must not have, or * for any.", "header"});
    operation.responses.push_back({"412", "A precondition failed.", error, {"ETag"}});
    operation.responses.push_back({"default", "An error.", error});
  }
}

void add_watch_operation(ApiPaths& paths, OpenApiSchemas& schemas) {
  Content events = json_content(schemas.stream_line(*etcdserverpb::WatchResponse::descriptor()));
  events["text/event-stream"] = OpenApiSchemas::scalar("string");
  const std::vector<std::string_view> headers{"X-Gatehouse-Next-Revision"};
  paths["/v3/watch"]["get"] = {
      .id = "PollWatch",
      .tag = "Watch",
      .description = "Waits for the next events, or streams them with Accept: text/event-stream.",
      .parameters = {kKeyParameter,
                     kPrefixParameter,
                     {"range_end", "string", "The exclusive end of the range. Excludes prefix."},
                     {"start_revision", "int64", "The first revision to report."},
                     {"prev_kv", "boolean", "Include the previous value in each event."},
                     {"progress_notify", "boolean", "Report the revision periodically."},
                     {"timeout", "string", "How long to wait, such as 30s."}},
      .responses = {{"200", "Events.", events, headers},
                    {"204", "No event occurred before the timeout.", {}, headers},
                    {"default", "An error.", json_content(schemas.stream_error())}}};
}

void add_monitoring_operations(ApiPaths& paths) {
  const Content text{{"text/plain", OpenApiSchemas::scalar("string")}};
  const Content object = json_content(OpenApiSchemas::scalar("object"));
  const auto add = [&](const char* path, const char* id, const char* description,
                       const Content& content) {
    paths[path]["get"] = {.id = id,
                          .tag = "Monitoring",
                          .description = description,
                          .responses = {{"200", "Success.", content}, {"503", "Failure.", text}}};
  };
  add("/health", "Health", "Checks that the cluster serves reads. The text is JSON.", text);
  add("/livez", "Liveness", "Checks that the process does not need a restart.", text);
  add("/readyz", "Readiness", "Checks that the server can take requests.", text);
  add("/metrics", "Metrics", "Returns a member's Prometheus metrics.", text);
  add("/version", "Version", "Returns the etcd versions of a member and its cluster.", object);
}

void add_report_operations(ApiPaths& paths, OpenApiSchemas& schemas) {
  const auto add = [&](const char* path, const char* id, const char* description,
                       std::vector<ApiParameter> parameters) {
    paths[path]["get"] = {
        .id = id,
        .tag = "Reports",
        .description = description,
        .parameters = std::move(parameters),
        .responses = {{"200", "The report.", json_content(OpenApiSchemas::scalar("object"))},
                      {"default", "An error.", json_content(schemas.error())}}};
  };
  constexpr ApiParameter kLimit{"limit", "integer", "The maximum number of rows."};
  add("/usage/top", "Top", "Lists the busiest clients, users and prefixes. Requires the root role.",
      {kLimit,
       {"window", "integer", "The period to report, in seconds."},
       {"sort", "string", "One of requests, bytes, written, leases and watches."}});
  add("/usage/du", "DiskUsage", "Measures the space used by each prefix. Requires the root role.",
      {kLimit,
       {"prefix", "string", "Only keys with this prefix."},
       {"depth", "integer", "The number of path segments to group by."}});
}

void write_content(codec::JsonWriter& json, const Content& content) {
  if (content.empty()) return;
  json.key("content").begin_object();
  for (const auto& [type, schema] : content) {
    json.key(type).begin_object().key("schema").raw(schema).end_object();
  }
  json.end_object();
}

void write_response(codec::JsonWriter& json, const ApiResponse& response) {
  json.key(response.status).begin_object().field("description", response.description);
  write_content(json, response.content);
  if (!response.headers.empty()) {
    json.key("headers").begin_object();
    for (const std::string_view name : response.headers) {
      json.key(name)
          .begin_object()
          .key("schema")
          .raw(OpenApiSchemas::scalar("string"))
          .end_object();
    }
    json.end_object();
  }
  json.end_object();
}

std::string parameter_schema(std::string_view type) {
  if (type == "int64") return OpenApiSchemas::quoted_int64();
  return OpenApiSchemas::scalar(type, type == "integer" ? "int64" : "");
}

void write_operation(codec::JsonWriter& json, const ApiOperation& operation) {
  json.begin_object().field("operationId", operation.id).field("summary", operation.id);
  json.field("description", operation.description);
  json.key("tags").begin_array().value(operation.tag).end_array();
  if (operation.deprecated) json.field("deprecated", true);
  json.key("parameters").begin_array();
  for (const ApiParameter& parameter : operation.parameters) {
    json.begin_object().field("name", parameter.name).field("in", parameter.location);
    json.field("description", parameter.description).field("required", parameter.required);
    json.key("schema").raw(parameter_schema(parameter.type)).end_object();
  }
  json.end_array();
  if (!operation.body.empty()) {
    write_content(json.key("requestBody").begin_object().field("required", true), operation.body);
    json.end_object();
  }
  json.key("responses").begin_object();
  for (const ApiResponse& response : operation.responses) write_response(json, response);
  json.end_object().end_object();
}

std::string openapi_document() {
  OpenApiSchemas schemas;
  ApiPaths paths;
  for (const transcode::Route& route : transcode::RouteTable::instance().routes()) {
    paths["/v3" + route.path]["post"] = rpc_operation(route, schemas);
  }
  add_key_operations(paths, schemas);
  add_watch_operation(paths, schemas);
  add_monitoring_operations(paths);
  add_report_operations(paths, schemas);
  add_service_operations(paths, schemas);

  codec::JsonWriter json;
  json.begin_object().field("openapi", "3.0.3");
  json.key("info").begin_object().field("title", "Gatehouse").field("version", kVersion);
  json.field("description",
             "The etcd v3 API over HTTP. In JSON, keys and values are base64-encoded, 64-bit "
             "integers are strings, and fields with default values are omitted. Permissions apply "
             "only while authentication is enabled.");
  json.end_object();
  json.key("servers").begin_array().begin_object().field("url", "/").end_object().end_array();
  json.key("paths").begin_object();
  for (const auto& [path, methods] : paths) {
    json.key(path).begin_object();
    for (const auto& [method, operation] : methods) write_operation(json.key(method), operation);
    json.end_object();
  }
  json.end_object();

  constexpr std::string_view kSchemes[] = {"basic", "bearer"};
  json.key("security").begin_array();
  for (const std::string_view scheme : kSchemes) {
    json.begin_object().key(scheme).begin_array().end_array().end_object();
  }
  json.begin_object().end_object().end_array();  // or no credentials
  json.key("components").begin_object().key("securitySchemes").begin_object();
  for (const std::string_view scheme : kSchemes) {
    json.key(scheme).begin_object().field("type", "http").field("scheme", scheme).end_object();
  }
  schemas.write(json.end_object().key("schemas"));
  return json.end_object().end_object().take();
}

}  // namespace

std::unique_ptr<http::StreamHandler> start_openapi(http::ServerStream& stream,
                                                   const web::Cors& cors) {
  static const web::Answer document{.body = openapi_document(), .headers = {}};
  return web::answer_now(stream, document, cors);
}

}  // namespace gatehouse::gateway
