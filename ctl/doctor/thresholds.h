// The limits that doctor shares with the alerts in dashboards/ and with the web page. A warning
// there is a note here, and a critical alert is a problem. tests/thresholds_test.py compares them.
#pragma once

namespace gatehouse::ctl {

inline constexpr double kQuotaCriticalShare = 0.95;
// A database is fragmented if less than this share is in use, but more than this size.
inline constexpr double kFragmentedShare = 0.5;
inline constexpr double kFragmentedMinBytes = 100 * 1024 * 1024;
// Disk space is low below this share of the disk, kept within these two sizes.
inline constexpr double kDiskLowShare = 0.1;
inline constexpr double kDiskLowMinBytes = 256 * 1024 * 1024;
inline constexpr double kDiskLowMaxBytes = 2048.0 * 1024 * 1024;
inline constexpr double kFsyncWarningSeconds = 0.5;  // p99
inline constexpr double kFsyncCriticalSeconds = 1;
inline constexpr double kExpiryWarningSeconds = 14 * 86400;
inline constexpr double kExpiryCriticalSeconds = 86400;
inline constexpr double kBackupStaleSeconds = 60;

}  // namespace gatehouse::ctl
