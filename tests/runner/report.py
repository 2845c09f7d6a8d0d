"""The summary at the end of a run: failures, and what was skipped with the way to enable it."""

import dataclasses
import pathlib
import re
from xml.etree import ElementTree

# How scripts, unittest and GoogleTest report that they skipped a test or a part of one.
SKIP_REASON = re.compile(r"(?:^skipped: | is skipped: |(?:^|\.\.\. )skipped ['\"]|: Skipped\n)(.*?)['\"]?$", re.MULTILINE)
REMEDIES = {
    r"ESLint": "install Node.js 26 with npm, and allow access to an npm registry",
    r"shellcheck": "install shellcheck",
    r"\b[Gg]o\b": "install Go 1.27 or later and put it on PATH; it needs access to a module proxy",
    r"clang": "install clang-22, clang-format-22 and clang-tidy-22 (Debian 12 has them)",
    r"Git|git\b": "run the tests in a full Git clone",
    r"\broot\b|namespace|process spaces|ptrace": "run the tests as root",
    r"etcd3": "install python3-etcd3",
    r"descriptors": "raise the limit of open files (ulimit -n)",
    r"IPv6": "enable IPv6 on the loopback interface",
    r"cannot be installed": "allow access to a package index",
}


@dataclasses.dataclass
class Report:
    passed: int = 0
    failed: list[str] = dataclasses.field(default_factory=list)
    skips: dict[str, list[str]] = dataclasses.field(default_factory=dict)  # reason: names
    seconds: dict[str, float] = dataclasses.field(default_factory=dict)

    def skip(self, name: str, reason: str) -> None:
        names = self.skips.setdefault(reason, [])
        if name not in names:
            names.append(name)

    def read_junit(self, preset: str, file: pathlib.Path) -> dict[str, float]:
        """Returns each test's duration."""
        seconds = {}
        for case in ElementTree.parse(file).iter("testcase"):
            name, output = case.attrib["name"], case.findtext("system-out", "")
            seconds[name] = self.seconds[f"{name} ({preset})"] = float(case.attrib["time"])
            reasons = SKIP_REASON.findall(output)
            # CTest also writes <skipped> for a test whose program is missing.
            skipped = any(mark.get("message", "").startswith("SKIP_") for mark in case.iter("skipped"))
            if skipped:
                for reason in reasons or output.strip().splitlines()[-1:] or ["no reason given"]:
                    self.skip(name, reason)
            elif case.attrib["status"] == "run":
                self.passed += 1
                for reason in reasons:
                    self.skip(f"{name} (in part)", reason)
            else:
                self.failed.append(f"{name} ({preset})")
        return seconds

    def succeeded(self, strict: bool) -> bool:
        return not self.failed and not (strict and self.skips)

    def text(self, strict: bool) -> str:
        slowest = sorted(self.seconds.items(), key=lambda item: -item[1])[:5]
        lines = [f"Slow: {name}, {seconds:.0f} s" for name, seconds in slowest if seconds >= 30]
        for reason, names in self.skips.items():
            remedy = next((text for pattern, text in REMEDIES.items() if re.search(pattern, reason)),
                          "provide what the reason names; see tests/README.md")
            lines += [f"Skipped: {', '.join(names)}", f"  Reason: {reason}", f"  To enable: {remedy}"]
        if not self.skips:
            lines.append("Nothing was skipped.")
        elif strict:
            lines.append("With --ci, a skipped test fails the run.")
        lines += [f"Failed: {name}" for name in self.failed]
        skipped = len({name for names in self.skips.values() for name in names})
        return "\n".join([*lines, f"{self.passed} passed, {len(self.failed)} failed, {skipped} skipped"])
