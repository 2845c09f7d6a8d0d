"""Reads the generated JSON as Grafana does: expands variables, and maps the values of tiles to texts and colors."""

import json
import re
from typing import Any

from tests.dashboards import support

Json = dict[str, Any]
DEFAULT_SCRAPE_INTERVAL = "15s"  # of a data source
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


def panels(board: str) -> dict[str, Json]:
    return {panel["title"]: panel for panel in BOARDS[board]["panels"] if panel["type"] != "row"}


def rate_interval(board: str, target: Json) -> str:
    """$__rate_interval for the default time range, if the user changes neither the data source nor a variable."""
    defaults = {each["name"]: each["current"]["value"] for each in BOARDS[board]["templating"]["list"] if "current" in each}
    min_step = expand(target.get("interval", DEFAULT_SCRAPE_INTERVAL), defaults)
    return f"{4 * int(min_step[:-1])}{min_step[-1]}"


def legend(target: Json, labels: dict[str, str]) -> str:
    return re.sub(r"\{\{(\w+)\}\}", lambda found: labels.get(found[1], ""), target["legendFormat"])


def draw(prometheus: support.Prometheus, board: str, title: str, variables: dict[str, str],
         period: tuple[float, float]) -> dict[str, list[float]]:
    """The values that a panel shows during the period, by legend. Omits NaN, for which Grafana draws nothing."""
    lines: dict[str, list[float]] = {}
    for target in panels(board)[title]["targets"]:
        query = expand(target["expr"], {**variables, "__rate_interval": rate_interval(board, target)})
        for series in prometheus.api("query_range", query=query, start=period[0], end=period[1], step=20)["result"]:
            if values := [float(value) for _, value in series["values"] if value != "NaN"]:
                lines.setdefault(legend(target, series["metric"]), []).extend(values)
    return lines
