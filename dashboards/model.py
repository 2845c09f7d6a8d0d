"""The types that describe a dashboard, and helpers for common queries.

In a query, `@` stands for the selector of the dashboard's variables, job=~"$job",instance=~"$instance".
"""

import dataclasses
import enum

STAT, STATUS, LINES, HEATMAP = "stat", "status", "timeseries", "heatmap"
Query = tuple[str, str]  # PromQL and legend

NO_DATA = "No data"
# What a panel says instead if a healthy system can leave it empty.
NONE_REPORTED = "None reported"
NEEDS_GATEHOUSE = "Requires Gatehouse"
NEEDS_HISTOGRAM = "Requires requests, and --metrics=extensive on etcd"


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
class Limit:
    value: float
    level: Level
    alert: str  # the one that fires if the value stays above the limit


@dataclasses.dataclass(frozen=True)
class Panel:
    title: str
    kind: str
    unit: str  # the ID of a Grafana unit
    queries: tuple[Query, ...]
    description: str
    limits: tuple[Limit, ...] = ()  # in ascending order
    width: int = 12  # of 24
    status: Status | None = None  # the meaning of a STATUS panel's values
    details: str | None = None  # the UID of the dashboard that a click opens
    no_value: str = NO_DATA  # shown if the queries return nothing
    signed: bool = False  # the axis may go below zero


@dataclasses.dataclass(frozen=True)
class Jobs:
    """Selects jobs that export `probe`, or that match `pattern` and may therefore have no running target."""

    probe: str
    pattern: str


MEMBER_JOBS = Jobs("etcd_server_has_leader", ".*(etcd|gatehouse-member).*")
PROXY_JOBS = Jobs("gatehouse_proxy_build_info", ".*gatehouse-proxy.*")


@dataclasses.dataclass(frozen=True)
class Dashboard:
    uid: str
    title: str
    jobs: Jobs
    rows: tuple[tuple[str, tuple[Panel, ...]], ...]
    proxy_jobs: Jobs | None = None  # replaces the variable $instance with $proxy_job


def requiring(text: str, *panels: Panel) -> tuple[Panel, ...]:
    """Makes the panels show `text` when they are empty, unless they have a text of their own."""
    return tuple(dataclasses.replace(panel, no_value=text) if panel.no_value == NO_DATA else panel for panel in panels)


def own_labels(query: str, labels: str) -> str:
    """Restores those of the `labels` that a ServiceMonitor also sets on its targets, which makes Prometheus rename ours."""
    for label in ("endpoint", "service"):
        if label in labels.split(", "):
            query = f'label_replace({query}, "{label}", "$1", "exported_{label}", "(.+)")'
    return query


def lag(newest: str, own: str, by: str, while_rising: bool = False) -> str:
    """How far each series of `own` is below the maximum that `newest` had two minutes ago. Omits those that are not below it.

    Targets are scraped at different times, so their current values differ under load even if none of them is behind.
    A maximum that has fallen since then indicates a restore, and is ignored. With `while_rising`, so is one that has
    not changed.
    """
    earlier = f"max by ({by}) ({newest} offset 2m) {'<' if while_rising else '<='} max by ({by}) ({newest})"
    return f"({earlier}) - on ({by}) group_right () {own} > 0"


def quantiles(metric: str, by: str, legend: str) -> tuple[Query, ...]:
    """The 50th and 99th percentile of a histogram, for each value of the labels `by`."""
    buckets = rate(f"{metric}_bucket", f"{by}, le")
    return tuple((f"histogram_quantile({q}, {buckets})", f"{legend} p{q * 100:.0f}") for q in (0.5, 0.99))


def rate(metric: str, by: str) -> str:
    rates = own_labels(f"rate({metric}{{@}}[$__rate_interval])", by)
    return f"sum by ({by}) ({rates})"
