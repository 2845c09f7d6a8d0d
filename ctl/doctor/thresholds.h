// The limits at which doctor begins to report, as do the web page and the dashboards.
// tests/thresholds_test.py compares them.
#pragma once

namespace gatehouse::ctl {

inline constexpr double kQuotaWarningShare = 0.8;
// A database is fragmented if less than this share is in use, but more than this size.
inline constexpr double kFragmentedShare = 0.5;
inline constexpr double kFragmentedMinBytes = 100 * 1024 * 1024;
// Disk space is low below this share of the disk, kept within these two sizes.
inline constexpr double kDiskLowShare = 0.1;
inline constexpr double kDiskLowMinBytes = 256 * 1024 * 1024;
inline constexpr double kDiskLowMaxBytes = 2048.0 * 1024 * 1024;
inline constexpr double kFsyncWarningSeconds = 0.5;  // p99
inline constexpr double kExpiryWarningSeconds = 14 * 86400;
inline constexpr double kBackupStaleSeconds = 60;

}  // namespace gatehouse::ctl
