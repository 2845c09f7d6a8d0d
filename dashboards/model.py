"""The types that describe a dashboard, and helpers for common queries.

In a query, `@` stands for the selector of the dashboard's variables, job=~"$job",instance=~"$instance".
"""

import dataclasses
import enum

STAT, STATUS, LINES, HEATMAP = "stat", "status", "timeseries", "heatmap"
Query = tuple[str, str]  # PromQL and legend


class Level(enum.IntEnum):
    """The severity of a state. A state's code is its level plus its position, so queries can compare codes with levels."""

    OK = 100
    INFO = 200
    UNKNOWN = 300
    WARNING = 400
    CRITICAL = 500


@dataclasses.dataclass(frozen=True)
class State:
    text: str
    level: Level
    condition: str  # PromQL that returns a series while the state applies


class Status:
    """Assigns the first state that applies to each combination of the labels `by`."""

    def __init__(self, by: str, *states: State) -> None:
        self.states = {state.level + position: state for position, state in enumerate(states)}
        self.query = "\nor ".join(f"{code} * group by ({by}) ({state.condition})" for code, state in self.states.items())

    def at_least(self, level: Level) -> str:
        return f"({self.query}) >= {level.value}"


@dataclasses.dataclass(frozen=True)
class Panel:
    title: str
    kind: str
    unit: str  # the ID of a Grafana unit
    queries: tuple[Query, ...]
    description: str
    line: float | None = None  # a limit, drawn in red
    width: int = 12  # of 24
    empty: str | None = None  # why a healthy cluster may have nothing to show
    status: Status | None = None  # the meaning of a STATUS panel's values
    details: str | None = None  # the UID of the dashboard that a click opens
    no_value: str = "No data"
    signed: bool = False  # the axis may go below zero


@dataclasses.dataclass(frozen=True)
class Jobs:
    """Selects jobs that export `probe`, or that match `pattern` and may therefore have no running target."""

    probe: str
    pattern: str


MEMBER_JOBS = Jobs("etcd_server_has_leader", ".*etcd.*")
PROXY_JOBS = Jobs("gatehouse_proxy_build_info", ".*gatehouse-proxy.*")


@dataclasses.dataclass(frozen=True)
class Dashboard:
    uid: str
    title: str
    jobs: Jobs
    rows: tuple[tuple[str, tuple[Panel, ...]], ...]
    proxy_jobs: Jobs | None = None  # replaces the variable $instance with $proxy_job


def quantiles(metric: str, by: str, legend: str) -> tuple[Query, ...]:
    """The 50th and 99th percentile of a histogram, for each value of the labels `by`."""
    return tuple((f"histogram_quantile({q}, sum by ({by}, le) (rate({metric}_bucket{{@}}[$__rate_interval])))",
                  f"{legend} p{q * 100:.0f}") for q in (0.5, 0.99))


def rate(metric: str, by: str, matchers: str = "") -> str:
    return f"sum by ({by}) (rate({metric}{{@{matchers}}}[$__rate_interval]))"
