#!/usr/bin/env tests/python
"""The generated references are current and agree with running programs.    references_test.py [--proxy PROGRAM] [TEST]"""

import pathlib
import re

import references

from tests.e2e import support
from tests.lib import cluster

CTL = pathlib.Path(cluster.GATEHOUSECTL)


class References(support.Case):
    def test_pages_are_current(self) -> None:
        for path, text in references.pages(cluster.server_binary(cluster.OURS), pathlib.Path(support.PROXY), CTL).items():
            with self.subTest(path.name):
                self.assertEqual(path.read_text(encoding="utf-8").splitlines(), text.splitlines(),
                                 f"run packaging/manuals/references.py {CTL.parent}")

    def test_each_command_names_all_of_its_flags(self) -> None:
        def flags(page: str) -> dict[str, set[str]]:
            sections = (text.partition("\n") for text in re.split(r"(?m)^##+ ", page))
            return {command: set(re.findall(r"(?:[|-] `|: `|, `?)(--[\w-]+)", text)) for command, _, text in sections}

        documented = flags((cluster.ROOT / "docs/reference/commands.md").read_text(encoding="utf-8"))
        self.assertIn("--initial-cluster", documented["snapshot restore"])
        for command, names in flags("\n".join(references.commands_page(CTL))).items():
            self.assertEqual(names - documented[command], set(), command)

    def test_no_name_in_the_source_is_missed(self) -> None:
        names = {name for directory in ("common", "etcd", "member", "proxy") for pattern in ("*.cc", "*.h")
                 for file in (cluster.ROOT / directory).rglob(pattern)
                 for name in re.findall(r'"(gatehouse_\w+)"', file.read_text(encoding="utf-8"))}
        documented = {metric.name for metric in references.registered_metrics()}
        self.assertEqual(names - documented, set(references.REST_PREFIXES.values()))

    def test_scraped_metrics_have_the_documented_types_and_labels(self) -> None:
        members = self.enterContext(cluster.EtcdCluster(2, self.scratch(), kind=cluster.OURS))
        proxy = self.proxy(members.endpoints, "--mirror=a")
        self.assertEqual(support.put(proxy.port, "a", "1")[0], 200)
        self.assertEqual(support.get(proxy.port, "a")[0], 200)
        metrics = list(references.registered_metrics())
        for section, path in (("member", "/metrics"), ("proxy", "/proxy/metrics")):
            documented = {each.name: (each.kind, set(each.labels)) for each in metrics if each.section in (section, "common")}
            scrape = cluster.http_get(proxy.port, path)[1].decode()
            families = re.findall(r"(?m)^# TYPE (?!process_)(\w+) (\w+)\n(\w.*)", scrape)
            self.assertGreater(len(families), 30)
            for name, kind, sample in families:
                with self.subTest(f"{section}: {name}"):
                    self.assertEqual(documented.get(name), (kind, set(re.findall(r'(\w+)="', sample)) - {"le"}))


if __name__ == "__main__":
    support.main()
