// Inputs (exchanges.h) made from the tables of routes and RPCs, so that a new row is covered
// without being listed here.
#pragma once

#include <string>
#include <vector>

#include "tests/fuzz/ports/nodes.h"

namespace gatehouse::port_fuzzing {

// For each RPC, requests over gRPC and REST. In these, every field is set in turn.
std::vector<std::string> rpc_seeds();

// For each path of the program's route tables, a request with each method and protocol. Starts the
// program, so no other Nodes may exist.
std::vector<std::string> route_seeds(Program program);

}  // namespace gatehouse::port_fuzzing
