#!/usr/bin/env python3
"""Measures what real requests cost, beside nginx. docs/reference/performance.md has the method.

Needs Linux, Python 3.10, Go and nginx, and takes under five minutes. It uses free loopback ports
from 27500 to 27999. TMPDIR must be on a disk, or no written bytes are counted.
The exit code is 1 if --bin gave a wrong response or, with --check, missed a target.
"""
import argparse
import os
import random
import shutil
import signal
import statistics
import sys
import time
from dataclasses import dataclass, field
from pathlib import Path

sys.dont_write_bytecode = True
from programs import PRESETS, Launcher, Proxy, Rig, Wrong, configuration, raised_plans

NODE, RUN = "dataplane", "apiproxy-run"


@dataclass(frozen=True)
class Case:
    name: str
    target: float | None  # times nginx
    kind: str
    hit: bool
    requests: int  # in one round
    size: int = 0
    connections: int = 16
    plain: bool = False  # the caller does not accept gzip
    aged: bool = False  # the node has served AGEING before
    program: str = NODE
    query: str = ""


CASES = [
    Case("CoinGecko hit, 8 kB", 0.81, "coingecko", True, 1600, 8_000),
    Case("stored miss, 8 kB", 1.22, "coingecko", False, 480, 8_000),
    Case("stored miss, 8 kB, `apiproxy run`", 1.3, "coingecko", False, 480, 8_000, program=RUN),
    Case("Zerion hit, 20 kB", 1.0, "zerion", True, 960, 20_000),
    Case("Zerion hit, 20 kB, caller without gzip", 1.1, "zerion", True, 640, 20_000, plain=True),
    Case("Zerion hit, 200 kB", 1.0, "zerion", True, 320, 200_000),
    Case("Zerion hit, 200 kB, after 50,000 small hits", 1.04, "zerion", True, 320, 200_000, aged=True),
    Case("Zerion hit, 2 MB", 0.77, "zerion", True, 24, 2_000_000, connections=4),
    Case("Zerion miss, 20 kB", 2.3, "zerion", False, 320, 20_000),
    Case("Zerion miss, 20 kB, `%5B` in its link", 2.3, "zerion", False, 320, 20_000, query="?filter%5Bpositions%5D=only_simple"),
    Case("`eth_call` miss", 1.75, "eth_call", False, 640),
    Case("hit of ten combined ids", 1.1, "ids", True, 960),
    Case("miss enlarged to 500 ids", 12, "ids", False, 48, connections=4),
]
ROUNDS, MIN_ROUNDS = 15, 3  # A busy machine gets fewer rounds.

# A buffer pool that adapts to small responses makes large ones more expensive than they are on a new node.
AGEING = Case("small hits", None, "coingecko", True, 50_000, 1_000)

TRICKLE = Case("a miss every 5 s", 8, "coingecko", False, 1, 8_000)  # The target is times the node.
TRICKLE_GAP, TRICKLE_MISSES = 5, 12

GAP_SECONDS, GAP_LAPS, GAP_PROVIDERS = [12, 30, 18, 24, 21], 2, 10
COLD_WRITES = 0.5  # the part of the last lap's transactions that may need a new connection

TIME_PLANNED, TIME_LIMIT = 255, 295  # seconds for the whole run


@dataclass
class Cell:
    text: str
    value: float = 0  # what the target limits
    wrong: str = ""


@dataclass
class Row:
    name: str
    target: float | None
    cells: dict[str, Cell] = field(default_factory=dict)  # by column


def wrong_cell(error: Wrong) -> Cell:
    return Cell("WRONG", wrong=str(error))


def burst(rig: Rig, case: Case, proxy: Proxy) -> float:
    """Sends one round, and returns the proxy's µs of CPU per request."""
    rig.send(Burst={"Kind": case.kind, "Size": case.size, "Hit": case.hit, "Plain": case.plain, "Query": case.query,
                    "Requests": case.requests, "Connections": case.connections, "Bare": case is TRICKLE,
                    "Addr": proxy.addr, "Pid": proxy.pid, "Nginx": proxy.is_nginx})
    return float(rig.receive())


def three_presets(rig: Rig, plans: str = "") -> str:
    return configuration(rig, {name: (preset, rig.providers[0]) for name, preset in PRESETS.items()}, plans)


def time_case(parent: Launcher, builds: dict[str, Path], case: Case, deadline: float) -> Row:
    """New processes, so that no row depends on another. The rig has one processor, and the proxies share another."""
    cpus = sorted(os.sched_getaffinity(0))
    with Launcher(parent) as launcher:
        rig = launcher.rig(1, cpus[0])
        proxies = {"nginx": launcher.nginx(rig, cpus[-1])}
        for column, build in builds.items():
            proxies[column] = launcher.product(build / case.program, three_presets(rig, raised_plans(build)), cpus[-1])
        return take_turns(rig, case, proxies, deadline)


def take_turns(rig: Rig, case: Case, proxies: dict[str, Proxy], deadline: float) -> Row:
    """Each round is compared with the same round of nginx. The first only warms up."""
    row = Row(case.name, case.target)
    costs: dict[str, list[float]] = {column: [] for column in proxies}
    for done in range(1 + ROUNDS):
        if done > MIN_ROUNDS and time.monotonic() > deadline:
            break
        for column in random.sample(list(costs), len(costs)):
            try:
                if case.aged and done == 0 and column != "nginx":
                    burst(rig, AGEING, proxies[column])
                costs[column].append(burst(rig, case, proxies[column]))
            except Wrong as error:
                if column == "nginx":
                    raise SystemExit(f"FAIL: nginx, {case.name}: {error}")
                row.cells[column] = wrong_cell(error)
                del costs[column]
    peer = costs.pop("nginx")[1:]
    row.cells["nginx"] = Cell(f"{statistics.median(peer):.0f} µs, {len(peer)} rounds")
    for column, own in costs.items():
        low, ratio, high = statistics.quantiles([a / b for a, b in zip(own[1:], peer)], method="inclusive")
        row.cells[column] = Cell(f"{ratio:.2f} ({low:.2f}-{high:.2f})", ratio)
    return row


def trickle(launcher: Launcher, builds: dict[str, Path]) -> list[Row]:
    """A minute of little traffic, with the shipped limits and all processors."""
    rig = launcher.rig(1)
    proxies = {(column, program): launcher.product(build / program, three_presets(rig))
               for column, build in builds.items() for program in (NODE, RUN)}
    wrong: dict[str, Cell] = {}

    def send(misses: int) -> None:
        start = time.monotonic()
        for sent in range(1, misses + 1):
            for (column, _), proxy in proxies.items():
                try:
                    burst(rig, TRICKLE, proxy)
                except Wrong as error:
                    wrong[column] = wrong_cell(error)
            time.sleep(max(0, start + sent * TRICKLE_GAP - time.monotonic()))

    send(2)  # so that starting is over
    before = {key: (proxy.cpu_seconds(), proxy.bytes_written()) for key, proxy in proxies.items()}
    send(TRICKLE_MISSES)
    minutes = TRICKLE_MISSES * TRICKLE_GAP / 60
    ms = {key: (proxy.cpu_seconds() - before[key][0]) * 1e3 / minutes for key, proxy in proxies.items()}
    kb = {key: (proxy.bytes_written() - before[key][1]) / 1e3 / minutes for key, proxy in proxies.items()}

    cpu = Row(f"{TRICKLE.name}: ms of CPU a minute, run / node", TRICKLE.target)
    disk = Row("the same: kB written a minute, run / node", None)
    for column in builds:
        run, node = (column, RUN), (column, NODE)
        ratio = ms[run] / ms[node]
        cpu.cells[column] = wrong.get(column) or Cell(f"{ms[run]:.0f} / {ms[node]:.0f} = {ratio:.1f}", ratio)
        disk.cells[column] = Cell(f"{kb[run]:.0f} / {kb[node]:.0f}")
    return [cpu, disk]


def start_gaps(launcher: Launcher, build: Path) -> Rig:
    rig = launcher.rig(GAP_PROVIDERS)
    providers = {f"alchemy{i}": (PRESETS["alchemy"], addr) for i, addr in enumerate(rig.providers)}
    node = launcher.product(build / NODE, configuration(rig, providers))
    rig.send(Gaps={"Addr": node.addr, "Seconds": GAP_SECONDS, "Laps": GAP_LAPS})
    return rig


def finish_gaps(rigs: dict[str, Rig]) -> list[Row]:
    """Each lap is counted by itself, because a node may learn how long a provider keeps connections."""
    reads = Row("new connections after idle gaps: reads", None)
    writes = Row(f"the same: transactions, for each {sum(GAP_SECONDS)} s", COLD_WRITES)
    twice = Row("transactions that arrived twice", 0)

    def share(flags: list[bool]) -> str:
        return f"{sum(flags)} of {len(flags)}"

    for column, rig in rigs.items():
        try:
            calls = rig.receive()
        except Wrong as error:
            twice.cells[column] = wrong_cell(error)
            continue
        sent = [call for call in calls if call["Kind"] != "read"]
        repeated = [call["Arrivals"] > 1 for call in sent]
        reads.cells[column] = Cell(share([call["Cold"] for call in calls if call["Kind"] == "read"]))
        laps = [[call["Cold"] for call in sent if call["Lap"] == lap] for lap in range(GAP_LAPS)]
        writes.cells[column] = Cell(", ".join(map(share, laps)), statistics.fmean(laps[-1]))
        twice.cells[column] = Cell(share(repeated), wrong="a transaction arrived twice" if any(repeated) else "")
    return [reads, writes, twice]


def print_table(rows: list[Row], columns: list[str]) -> None:
    lines = [["CPU per request, × nginx (quartiles)", *columns, "target"]]
    for row in rows:
        cells = [row.cells[column].text if column in row.cells else "" for column in columns]
        lines.append([row.name, *cells, "" if row.target is None else f"{row.target:g}"])
    widths = [max(map(len, column)) for column in zip(*lines)]
    lines.insert(1, ["-" * width for width in widths])
    for line in lines:
        print("| " + " | ".join(text.ljust(width) for text, width in zip(line, widths)) + " |")
    for row in rows:
        for column, cell in row.cells.items():
            if cell.wrong:
                print(f"WRONG, {column}, {row.name}: {cell.wrong}")


def judge(rows: list[Row], check: bool) -> int:
    """Prints the summary and returns the exit code. Only the column "now" is judged."""
    cells = [(row, row.cells["now"]) for row in rows if "now" in row.cells]
    wrong = sum(bool(cell.wrong) for _, cell in cells)
    targets = [(row, cell) for row, cell in cells if row.target is not None]
    missed = [row.name for row, cell in targets if cell.wrong or cell.value > (row.target or 0)]
    if check:
        print(f"{'FAIL' if wrong or missed else 'PASS'}: {len(targets) - len(missed)} of {len(targets)} targets met, "
              f"{wrong} rows with wrong responses" + (f"; missed: {' | '.join(missed)}" if missed else ""))
    return 1 if wrong or check and missed else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", required=True, type=Path, metavar="DIR", help="has dataplane and apiproxy-run")
    parser.add_argument("--before", type=Path, metavar="DIR", help="another build, measured in the same run")
    parser.add_argument("--check", action="store_true", help="exit 1 if --bin misses a target")
    parser.add_argument("--only", metavar="TEXT", help="measure only the rows of CPU per request whose name has this text")
    options = parser.parse_args()
    if sys.platform != "linux":
        parser.error("this benchmark needs Linux")
    for tool, package in (("go", "Go"), ("nginx", "Debian's package nginx-light")):
        if not shutil.which(tool):
            parser.error(f"{tool} is not in PATH; install {package}")
    cases = [case for case in CASES if (options.only or "") in case.name]
    if not cases:
        parser.error(f"no row has {options.only!r} in its name; the rows are: {'; '.join(case.name for case in CASES)}")
    builds = {column: build.resolve() for column, build in (("before", options.before), ("now", options.bin)) if build}
    for program in (build / name for build in builds.values() for name in (NODE, RUN)):
        if not program.is_file():
            parser.error(f"{program} does not exist; run make build")

    signal.signal(signal.SIGTERM, lambda *_: sys.exit("FAIL: terminated"))
    signal.signal(signal.SIGALRM, lambda *_: sys.exit(f"FAIL: not finished in {TIME_LIMIT} s; is the machine busy?"))
    signal.alarm(TIME_LIMIT)
    start, load = time.monotonic(), os.getloadavg()[0]
    with Launcher() as launcher:
        waiting: dict[str, Rig] = {}
        quiet: list[Row] = []
        if not options.only:
            waiting = {column: start_gaps(launcher, build) for column, build in builds.items()}  # They mostly sleep.
            quiet = trickle(launcher, builds)
        rows = []
        for left, case in zip(range(len(cases), 0, -1), cases):
            now = time.monotonic()
            rows.append(time_case(launcher, builds, case, now + (start + TIME_PLANNED - now) / left))
        if not options.only:
            rows += finish_gaps(waiting) + quiet
        signal.alarm(0)
    print_table(rows, ["nginx", *builds])
    print(f"\n{time.monotonic() - start:.0f} s; load {load:.1f} at the start, {os.getloadavg()[0]:.1f} at the end")
    return judge(rows, options.check)


if __name__ == "__main__":
    sys.exit(main())
