"""Accepted differences from the latest release. Empty these lists when lib/latest_release names a new commit.

Accept a difference only if users gain by it. The last field quotes its entry in CHANGELOG.md.
"""

from tests.compatibility.differences import Accepted

FLAGS: list[Accepted] = [
    *(Accepted(f"{program} {flag}", r"\*", "Web pages of other sites are refused")
      for program in ("Member", "Proxy") for flag in ("--cors", "--host-whitelist")),
    Accepted("Proxy --data-dir", "default ''$", "default `--data-dir` no longer depends on the working directory"),
    Accepted("gatehousectl service add --check-status", "default '200-299'$", "then needs a status from 200 to 299"),
    Accepted("Proxy --outage-wait", "default '1h'$", "`--outage-wait` is an hour by default"),
    Accepted("Proxy --max-request-bytes", "default '10MiB'$", "The help gives the default of `--max-request-bytes` as 10MiB"),
    Accepted("Proxy --metrics-idle-methods", "default '(false)?'$", "only after its first call"),
]
ROUTES: list[Accepted] = []
METRICS: list[Accepted] = [
    Accepted("scraped member etcd_debugging_lease_ttl_total", r"le=1\.048576e\+06 .* -> .*le=1048576 ", "Bucket bounds of a million or more"),
]
