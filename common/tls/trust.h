// Summaries of whom a context admits, for comparing servers with each other.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/tls/context.h"

namespace gatehouse::tls {

// Independent of the engine, and of the files' order and encoding. It detects an outdated file,
// not a forged one.
struct TrustSummary {
  size_t entries = 0;
  uint32_t checksum = 0;
};

TrustSummary summarize_authorities(const Context& context);
TrustSummary summarize_revocations(const Context& context);

}  // namespace gatehouse::tls
