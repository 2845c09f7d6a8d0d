// Key names on the pages below /debug/. They are shown if a member confirms that the caller may
// read every key, which holds for anyone while authentication is off. Otherwise, and when no member
// answers in time, the page is served with the names hidden.
//
// Thread: the executor's.
#pragma once

#include <memory>
#include <vector>

#include "common/debug/pages.h"
#include "common/env/executor.h"
#include "common/http/exchange.h"
#include "etcd/access/password_target.h"

namespace gatehouse::etcd {

// A cluster whose keys can appear on a page.
struct DebugCluster {
  PasswordTarget* members = nullptr;  // outlives the request
  // The request is addressed to this cluster. Others are asked anonymously: they must not see the
  // caller's credentials.
  bool addressed = false;
  debug::Pages::SourceFilter sources;  // those that show its keys
};

// Like Pages::start(): null if the path is not a page.
std::unique_ptr<http::StreamHandler> start_debug_page(http::ServerStream& stream,
                                                      env::Executor& executor, debug::Pages& pages,
                                                      std::vector<DebugCluster> clusters);

}  // namespace gatehouse::etcd
