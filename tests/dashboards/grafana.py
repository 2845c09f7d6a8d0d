"""Reads the generated JSON as Grafana does: expands variables, and maps the values of tiles to texts and colors."""

import json
import re
from typing import Any

from tests.dashboards import support

Json = dict[str, Any]
BOARDS: dict[str, Json] = {path.stem: json.loads(path.read_text())
                           for path in sorted((support.DASHBOARDS / "grafana").glob("*.json"))}
TILES = {panel["title"]: panel for panel in BOARDS["overview"]["panels"] if panel["type"] == "stat"}


def expand(query: str, variables: dict[str, str]) -> str:
    values = {"__rate_interval": "30s", "__range": "1h", **variables}
    return re.sub(r"\$([a-z_]+)", lambda found: values[found[1]], query)


def select_all(prometheus: support.Prometheus, board: Json) -> dict[str, str]:
    """The values of a dashboard's variables when All is selected."""
    values: dict[str, str] = {}
    for variable in board["templating"]["list"]:
        if variable["type"] == "query":
            query = expand(variable["query"], values).removeprefix("query_result")
            lines = [",".join(f'{name}="{value}"' for name, value in labels.items()) for labels, _ in prometheus.ask(query)]
            options = sorted(re.findall(variable["regex"].strip("/"), "\n".join(lines)))
            values[variable["name"]] = variable.get("allValue", "|".join(options)) if options else ""
    return values


def mappings(title: str) -> dict[str, Json]:
    return TILES[title]["fieldConfig"]["defaults"]["mappings"][0]["options"]


def tiles(prometheus: support.Prometheus, title: str, variables: dict[str, str], **when: float) -> dict[str, Json]:
    """The text and color of each tile, by instance or job. A panel without data has one tile, named ''."""
    defaults = TILES[title]["fieldConfig"]["defaults"]
    result = prometheus.api("query", query=expand(TILES[title]["targets"][0]["expr"], variables), **when)["result"]
    shown = {each["metric"].get("instance", each["metric"]["job"]): mappings(title)[each["value"][1]] for each in result}
    return shown or {"": {"text": defaults["noValue"], "color": defaults["thresholds"]["steps"][0]["color"]}}
