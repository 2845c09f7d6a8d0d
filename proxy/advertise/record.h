// Record: how a proxy is written down in the cluster, as etcd's naming package does (Go's resolver
// of clientv3 reads it): key <prefix>/<address>, value {"Op":0,"Addr":…,"Metadata":"{\"name\":…}"}.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace gatehouse::advertise {

std::string record_key(std::string_view prefix, std::string_view address);
std::string record_value(std::string_view address, std::string_view host_name);

// The address of a value; nothing for what is no such record.
std::optional<std::string> record_address(std::string_view value);

}  // namespace gatehouse::advertise
