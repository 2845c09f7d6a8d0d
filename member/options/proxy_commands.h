// `etcd grpc-proxy` and `etcd gateway`. etcd is one program, so the member, when it is installed
// under that name, passes these commands on to gatehouse-proxy.
#pragma once

#include <string>
#include <vector>

namespace gatehouse::member {

// `words` is the command line, including the program's name.
bool is_proxy_command(const std::vector<std::string>& words);

// Replaces this process with the gatehouse-proxy in the directory of this executable. Returns only
// on failure: prints the reason and returns the exit code.
int exec_proxy(std::vector<std::string> words);

}  // namespace gatehouse::member
