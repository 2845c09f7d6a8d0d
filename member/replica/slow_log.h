// The limit on log lines about slow requests.
#pragma once

#include "common/log/log.h"

// In an overload every request is slow. More lines pass than with LOG_WARN_LIMITED, because
// operators use them to find out which requests are.
#define LOG_WARN_SLOW(logger, ...)                                 \
  GATEHOUSE_LOG_EVERY(logger, ::gatehouse::log::Level::kWarn, 100, \
                      ::gatehouse::log::kLimitedInterval, __VA_ARGS__)
