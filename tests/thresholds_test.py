#!/usr/bin/env python3
"""The web page and doctor use the thresholds of the dashboards and alerts."""

import math
import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[1]
PRODUCT = r"[\d.^]+(?: \* [\d.^]+)*"

# For each constant: the alert, its severity, and what precedes the number in its expression.
ALERTS = {
    "QUOTA_CRITICAL_SHARE": ("etcdDatabaseQuotaLowSpace", "critical", "> "),
    "FRAGMENTED_SHARE": ("etcdDatabaseHighFragmentationRatio", "warning", "< "),
    "FRAGMENTED_MIN_BYTES": ("etcdDatabaseHighFragmentationRatio", "warning", "> "),
    "DISK_LOW_SHARE": ("GatehouseDiskSpaceLow", "warning", r"clamp\("),
    "DISK_LOW_MIN_BYTES": ("GatehouseDiskSpaceLow", "warning", r"clamp\([^,]+, "),
    "DISK_LOW_MAX_BYTES": ("GatehouseDiskSpaceLow", "warning", r"clamp\([^,]+,[^,]+, "),
    "FSYNC_WARNING_SECONDS": ("etcdHighFsyncDurations", "warning", "> "),
    "FSYNC_CRITICAL_SECONDS": ("etcdHighFsyncDurations", "critical", "> "),
    "EXPIRY_WARNING_SECONDS": ("GatehouseCertificateExpiring", "warning", "< "),
    "EXPIRY_CRITICAL_SECONDS": ("GatehouseCertificateExpiring", "critical", "< "),
    "BACKUP_STALE_SECONDS": ("GatehouseBackupStale", "critical", "> "),
    "BACKUP_DAMAGE_SECONDS": ("GatehouseBackupDamaged", "warning", "< "),
    "CLIENT_MEMORY_SHARE": ("GatehouseClientMemoryHigh", "warning", "> "),
    "DESCRIPTORS_SHARE": ("GatehouseMemberDescriptorsLow", "warning", "> "),
}


def read(path: str) -> str:
    return (ROOT / path).read_text("utf-8")


def find(pattern: str, text: str) -> str:
    """The group of the first match."""
    found = re.search(pattern, text)
    assert found, f"nothing matches {pattern}"
    return found[1]


def value_of(product: str) -> float:
    """Of a text such as "14 * 86400" or "2^28"."""
    factors = (factor.partition("^") for factor in product.split(" * "))
    return math.prod(float(base) ** float(exponent or 1) for base, _, exponent in factors)


def threshold_of(name: str) -> float:
    if name == "QUOTA_WARNING_SHARE":  # only the dashboards have it
        return float(find(r"NEAR_QUOTA = Limit\(([\d.]+)", read("dashboards/limits.py")))
    alert, severity, before = ALERTS[name]
    rules = [rule for file in (ROOT / "dashboards/prometheus").glob("*.rules.yml") for rule in file.read_text("utf-8").split("- alert: ")]
    (rule,) = (each for each in rules if each.startswith(f"{alert}\n") and f"severity: {severity}" in each)
    expression = " ".join(find(r"(?s)expr:(.*?)\n +(?:for|labels):", rule).split())
    (number,) = re.findall(f"{before}({PRODUCT})", expression)
    return value_of(number) / (100 if expression.startswith("100 * ") else 1)


class Thresholds(unittest.TestCase):
    def check(self, constants: dict[str, str], count: int) -> None:
        self.assertEqual(len(constants), count, "a constant was not understood")
        self.assertEqual({name: value_of(text) for name, text in constants.items()}, {name: threshold_of(name) for name in constants})

    def test_the_page(self) -> None:
        source = read("etcd/ui/thresholds.js")
        self.check(dict(re.findall(rf"const (\w+) = ({PRODUCT});", source)), source.count("export const") - source.count("const FAULT_CODES"))

    def test_the_codes_that_count_as_failures(self) -> None:
        codes = re.findall(r'"(\w+)"', find("FAULT_CODES = (.*)", read("etcd/ui/thresholds.js")))
        self.assertCountEqual(codes, find(r'grpc_code=~"([^"]+)"', read("dashboards/prometheus/recording.rules.yml")).split("|"))

    def test_doctor(self) -> None:
        source = read("ctl/doctor/thresholds.h")
        constants = re.findall(rf"double k(\w+) = ({PRODUCT});", source)
        self.check({re.sub("(?<=.)(?=[A-Z])", "_", name).upper(): text for name, text in constants}, source.count("constexpr"))


if __name__ == "__main__":
    unittest.main()
