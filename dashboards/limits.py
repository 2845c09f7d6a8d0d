"""The thresholds that panels draw and that states compare with. Each is that of an alert, and has the color of its severity."""

from model import Level, Limit

# The only one without an alert. It leaves time to act before the cluster refuses writes.
NEAR_QUOTA = Limit(0.8, Level.WARNING, "")
QUOTA = Limit(0.95, Level.CRITICAL, "etcdDatabaseQuotaLowSpace")
CLIENT_MEMORY = Limit(0.5, Level.WARNING, "GatehouseClientMemoryHigh")
BACKUP_AGE = Limit(60, Level.CRITICAL, "GatehouseBackupStale")
WAL_FSYNC = (Limit(0.5, Level.WARNING, "etcdHighFsyncDurations"), Limit(1, Level.CRITICAL, "etcdHighFsyncDurations"))
BACKEND_COMMIT = Limit(0.25, Level.WARNING, "etcdHighCommitDurations")
PEER_ROUND_TRIP = Limit(0.15, Level.WARNING, "etcdMemberCommunicationSlow")
MEMBER_LATENCY = Limit(0.15, Level.CRITICAL, "etcdGRPCRequestsSlow")
UPSTREAM_LATENCY = Limit(0.5, Level.WARNING, "GatehouseProxyMemberSlow")
MEMBER_ERRORS = (Limit(0.01, Level.WARNING, "etcdHighNumberOfFailedGRPCRequests"),
                 Limit(0.05, Level.CRITICAL, "etcdHighNumberOfFailedGRPCRequests"))
PROXY_ERRORS = Limit(0.05, Level.CRITICAL, "GatehouseProxyFailedRequests")
