// Settings: what the options mean for each room.
#pragma once

#include <memory>

#include "common/base/result.h"
#include "common/httpio/server.h"
#include "common/log/log.h"
#include "common/tls/reloading_context.h"
#include "member/options/options.h"
#include "member/replica/replica.h"
#include "member/worker.h"

namespace gatehouse::member {

replica::StorageOptions storage_options(const Options& options);
replica::ReplicaOptions replica_options(const Options& options);
WorkerOptions worker_options(const Options& options);
httpio::HttpServerOptions client_server_options(const Options& options);

// etcd's request timeout, which is also how long calls in flight may take when the member stops.
uint64_t request_timeout_ms(const Options& options);
uint64_t quota_bytes(const Options& options);  // 0: none

// The TLS of listeners; null where they are in clear text. Makes the certificate of --auto-tls.
Result<std::unique_ptr<tls::ReloadingContext>> listener_tls(const Options& options,
                                                            const Options::Tls& tls,
                                                            const std::vector<Url>& urls,
                                                            const std::string& fixtures);

// The TLS to dial peers with, whatever the flags say of their URLs; deferred where none asks for
// it.
Result<std::unique_ptr<tls::ReloadingContext>> dialing_tls(const Options& options,
                                                           const log::Logger& logger);

}  // namespace gatehouse::member
