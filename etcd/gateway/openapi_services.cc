#include "etcd/gateway/openapi_services.h"

namespace gatehouse::gateway {
namespace {

std::string string_field(std::string_view description = {}) {
  return OpenApiSchemas::scalar("string", "", description);
}

std::string int32_field(std::string_view description) {
  return OpenApiSchemas::scalar("integer", "int32", description);
}

// Any client can write records, so a state is not an enumeration. No field is marked as required,
// because generated Go clients then reject the fields that a later release adds.
std::string service_list_schema(OpenApiSchemas& schemas) {
  const std::string text = string_field();
  const std::string lost_at = string_field("When the loss was noticed, in RFC 3339 format.");
  OpenApiSchemas::Properties instance{
      {"service", string_field("The DNS name, such as web.cluster.local.")},
      {"instance", text},
      {"address", string_field("The host and, if there is one, the port.")},
      {"state", string_field("One of healthy, failing, drained, lost and unregistered.")}};
  const std::string host = schemas.object(
      "Host",
      {{"name", string_field("Clones can have the same name.")},
       {"address", text},
       {"group", text},
       {"release", string_field("The Gatehouse release of its proxy. Empty for 0.3.0.")},
       {"state", string_field("One of healthy, failing, drained and lost.")},
       {"lost_at", lost_at},
       {"certificate_expiry", OpenApiSchemas::scalar("integer", "int64", "Unix time in seconds.")},
       {"services", OpenApiSchemas::array(schemas.object("HostService", instance))}});
  const std::string check =
      schemas.object("CheckResult", {{"name", text}, {"state", text}, {"reason", text}});
  instance.insert(
      {{"reason", string_field("Why it is not healthy.")},
       {"tags", OpenApiSchemas::array(text)},
       {"meta", OpenApiSchemas::map(text)},
       {"checks", OpenApiSchemas::array(check)},
       {"host_name", text},
       {"since", string_field("When it began to fail or was drained, in RFC 3339 format.")},
       {"lost_at", lost_at}});
  return schemas.object(
      "ServiceList",
      {{"instances", OpenApiSchemas::array(schemas.object("ServiceInstance", instance))},
       {"hosts", OpenApiSchemas::array(host)},
       {"lost_hosts", OpenApiSchemas::array(string_field("Only with state=lost: a host's name."))},
       {"unserved", OpenApiSchemas::array(string_field(
                        "Only with state=lost: a service that has no healthy instance left."))},
       {"warning", string_field("Why the list is incomplete.")},
       {"unlisted", OpenApiSchemas::array(string_field("A state that could not be read."))}});
}

// Without exec and client certificates, which the API refuses.
std::string check_schema(OpenApiSchemas& schemas) {
  return schemas.object(
      "CheckDeclaration",
      {{"name", string_field()},
       {"http", string_field("The path to request. Without http, https, grpc or ttl, the check "
                             "opens a TCP connection.")},
       {"https", string_field("The path to request over TLS.")},
       {"grpc", string_field("The service name for the gRPC health protocol.")},
       {"ttl", string_field("How long a heartbeat counts, such as 30s.")},
       {"address", string_field("Default: that of the service.")},
       {"port", int32_field("Default: that of the service.")},
       {"headers", OpenApiSchemas::map(string_field())},
       {"status", OpenApiSchemas::array(string_field("A passing code or range, such as 200-299."))},
       {"tls", OpenApiSchemas::scalar("boolean")},
       {"ca-file", string_field("An absolute path on the host of the proxy.")},
       {"server-name", string_field("Sent as SNI and required in the certificate.")},
       {"insecure-skip-verify", OpenApiSchemas::scalar("boolean")},
       {"interval", string_field("Default: 2s.")},
       {"timeout", string_field("Default: 2s.")},
       {"rise", int32_field("Consecutive successes needed to become healthy. Default: 2.")},
       {"fall", int32_field("Consecutive failures needed to become unhealthy. Default: 3.")}});
}

// Where the API accepts several forms of a field, this has one, so that clients need no unions.
std::string declaration_schema(OpenApiSchemas& schemas) {
  return schemas.object(
      "ServiceDeclaration",
      {{"name", string_field("Without the domain, such as web.")},
       {"instance", string_field("Default: the first label of the host name.")},
       {"address", string_field("Default: the address of the host.")},
       {"port", int32_field("Where the service listens.")},
       {"priority", int32_field("For SRV records. Default: 10.")},
       {"weight", int32_field("For SRV records. Default: 100.")},
       {"ttl", string_field("How long DNS clients may cache the record. Default: 5s.")},
       {"text", string_field("For TXT records.")},
       {"tags", OpenApiSchemas::array(string_field())},
       {"meta", OpenApiSchemas::map(string_field())},
       {"remove-after", string_field("Remove the service once it has been failing this long, such "
                                     "as 10m. Default: never.")},
       {"keep-if-lost",
        string_field("How long other hosts may use it after its lease has expired, such as 10m.")},
       {"check", string_field("One of tcp (the default), http, https, grpc and none. For a check "
                              "with options, set checks instead.")},
       {"checks", OpenApiSchemas::array(check_schema(schemas))}},
      {"name"});
}

void add_list_operations(ApiPaths& paths, OpenApiSchemas& schemas) {
  constexpr ApiParameter kService{"service", "string", "Only instances of this service."};
  constexpr ApiParameter kTag{"tag", "string", "Only instances with this tag."};
  constexpr ApiParameter kDnsPrefix{"prefix", "string", "The key prefix of the DNS records."};
  const ApiResponse error{"default", "An error.", json_content(schemas.error())};
  const Content targets = json_content(OpenApiSchemas::array(
      schemas.object("TargetGroup", {{"targets", OpenApiSchemas::array(string_field())},
                                     {"labels", OpenApiSchemas::map(string_field())}})));
  paths["/cluster/services"]["get"] = {
      .id = "ListServices",
      .tag = "Reports",
      .description =
          "Lists the service instances of the cluster. The state all adds the hosts, if "
          "the caller may read their records.",
      .parameters = {kService,
                     kTag,
                     {"state", "string",
                      "One of healthy, failing, drained, lost, unregistered and all. Default: the "
                      "first three."},
                     kDnsPrefix},
      .responses = {{"200", "The list.", json_content(service_list_schema(schemas))}, error}};
  paths["/cluster/hosts"]["get"] = {
      .id = "ListHostTargets",
      .tag = "Reports",
      .description =
          "Lists the metrics addresses of running application hosts as Prometheus "
          "targets, with the labels host and group.",
      .parameters = {kDnsPrefix},
      .responses = {{"200", "The targets.", targets}, error}};
  paths["/services"]["get"] = {
      .id = "ListServiceTargets",
      .tag = "Reports",
      .description =
          "Lists service instances as Prometheus targets, with the labels service and "
          "name. Proxies only.",
      .parameters = {kService,
                     kTag,
                     {"state", "string", "As for ListServices. Default: healthy."},
                     {"labels", "string", "With meta, all labels begin with __meta_gatehouse_."}},
      .responses = {{"200", "The targets.", targets}, error}};
}

void add_registration_operations(ApiPaths& paths, OpenApiSchemas& schemas) {
  const Content change = json_content(schemas.object(
      "ServiceChange",
      {{"service", string_field()},
       {"instance", string_field()},
       {"host", string_field()},
       {"leftovers_ms",
        OpenApiSchemas::scalar("integer", "int64",
                               "How long records of the previous proxy process can remain.")}}));
  const auto add = [&](const char* method, const char* path, const char* id,
                       const std::string& description, std::vector<ApiParameter> parameters) {
    paths[path][method] = {
        .id = id,
        .tag = "Registration",
        .description = description + " Proxies only, over loopback or a Unix socket.",
        .parameters = std::move(parameters),
        .responses = {{"200", "The change is accepted, and the records follow.", change},
                      {"default", "An error.", json_content(schemas.error())}}};
  };
  constexpr ApiParameter kName{"name", "string", "The service, without the domain.", "path", true};
  constexpr ApiParameter kInstance{"instance", "string",
                                   "Default: the first label of the host name."};
  constexpr ApiParameter kReason{"reason", "string", "Shown in the lists of services."};
  constexpr ApiParameter kMinHealthy{"min-healthy", "integer",
                                     "Refuses the drain unless this many other instances remain."};
  constexpr ApiParameter kTimeout{"timeout", "string",
                                  "How long the members may take to confirm that. Default: 15s."};
  add("post", "/local/services", "AddService", "Adds or replaces a service of this host.", {});
  paths["/local/services"]["post"].body = json_content(declaration_schema(schemas));
  add("delete", "/local/services/{name}", "RemoveService",
      "Removes a service that was added at run time.", {kName, kInstance});
  add("put", "/local/services/{name}/drain", "DrainService",
      "Deregisters a service until it is resumed.",
      {kName, kInstance, kReason, kMinHealthy, kTimeout});
  add("delete", "/local/services/{name}/drain", "ResumeService", "Resumes a drained service.",
      {kName, kInstance});
  add("put", "/local/services/{name}/pass", "PassCheck", "Reports that a TTL check passes.",
      {kName, kInstance});
  add("put", "/local/services/{name}/fail", "FailCheck", "Reports that a TTL check fails.",
      {kName, kInstance, kReason});
  add("put", "/local/host/drain", "DrainHost", "Deregisters all services, including future ones.",
      {kReason,
       kMinHealthy,
       kTimeout,
       {"until", "string", "With restart, the drain ends when the proxy next starts."}});
  add("delete", "/local/host/drain", "ResumeHost",
      "Resumes the services that were not drained by name.", {});
}

}  // namespace

void add_service_operations(ApiPaths& paths, OpenApiSchemas& schemas) {
  add_list_operations(paths, schemas);
  add_registration_operations(paths, schemas);
}

}  // namespace gatehouse::gateway
