// The limits that the page shares with the alerts in dashboards/ and with doctor. tests/thresholds_test.py compares them.

export const QUOTA_WARNING_SHARE = 0.8;
export const QUOTA_CRITICAL_SHARE = 0.95;
// Disk space is low below this share of the disk, kept within these two sizes.
export const DISK_LOW_SHARE = 0.1;
export const DISK_LOW_MIN_BYTES = 256 * 1024 * 1024;
export const DISK_LOW_MAX_BYTES = 2048 * 1024 * 1024;
export const FSYNC_WARNING_SECONDS = 0.5;  // p99
export const FSYNC_CRITICAL_SECONDS = 1;
export const EXPIRY_WARNING_SECONDS = 14 * 86400;
export const EXPIRY_CRITICAL_SECONDS = 86400;
export const BACKUP_STALE_SECONDS = 60;
export const BACKUP_DAMAGE_SECONDS = 3600;
export const CLIENT_MEMORY_SHARE = 0.5;
export const DESCRIPTORS_SHARE = 0.9;
// The gRPC codes that count as failures. The others, such as Canceled and NotFound, are ordinary results.
export const FAULT_CODES = ["Unknown", "DeadlineExceeded", "ResourceExhausted", "FailedPrecondition", "Internal", "Unavailable", "DataLoss"];
