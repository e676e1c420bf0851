"""Searches for false passes and false alarms, with scripts that know nothing of the bugs.

    python3 tests/trust/naive/run.py --master target/release/master --pairs 1..5000 --jobs 2

A pair depends only on its number and kind. The exit code is 1 if a pair has a false pass, a false alarm, a proven
violation that is undecided or an error, or if the pairs prove too little. Read pairs.py first, and then oracle.py and
alarms.py, which define these problems.
"""

from __future__ import annotations

import argparse
import os
import sys
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from functools import partial

from pairs import Result, run_pair
from setups import KINDS, NODE_PROTOCOL

PROBLEMS = {
    "false pass": "false passes",
    "false alarm": "false alarms",
    "undecided violation": "proven violations that were undecided",
    "error": "errors",
}
MIN_PAIRS_FOR_SHARES = 60
MIN_SHARE_OF_BUGS_SHOWN = 0.15
MIN_PAIRS_FOR_UNDECIDED_SHARE = 500
MAX_SHARE_OF_UNDECIDED_RUNS = 0.05


def main() -> int:
    arguments = parse_arguments()
    results = []
    counts: Counter[str] = Counter()
    with ProcessPoolExecutor(arguments.jobs) as pool:
        run = partial(run_pair, os.path.abspath(arguments.master), arguments.kind)
        for result in pool.map(run, arguments.pairs):
            results.append(result)
            counts.update(result.problems.keys())
            for problem, report in result.problems.items():
                text = report if counts[problem] <= arguments.reports else report.splitlines()[0]
                print(f"pair {result.pair} ({result.bug}): {problem}: {text}", flush=True)
    print_bugs(results)
    print_totals(results, counts)
    weakness = find_weakness(results)
    if weakness is not None:
        print(f"these pairs prove too little: {weakness}")
    return 1 if counts or weakness else 0


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--master", required=True, metavar="PATH", help="the program to test")
    parser.add_argument("--pairs", required=True, type=pair_range, metavar="A..B", help="an inclusive range, or one")
    parser.add_argument("--kind", choices=KINDS, default=NODE_PROTOCOL, help="how scripts reach the servers")
    parser.add_argument("--jobs", type=int, default=1, metavar="N", help="how many pairs run at once")
    parser.add_argument("--reports", type=int, default=3, metavar="N", help="how many scripts to print per problem")
    return parser.parse_args()


def pair_range(text: str) -> range:
    first, _, last = text.partition("..")
    numbers = range(int(first), int(last or first) + 1)
    if not numbers or numbers.start < 0:
        raise ValueError(text)
    return numbers


def print_bugs(results: list[Result]) -> None:
    print(f"{'bug':34} pairs  showed  false passes")
    for bug in sorted({result.bug for result in results}):
        own = [result for result in results if result.bug == bug]
        false_passes = sum("false pass" in result.problems for result in own)
        print(f"{bug:34} {len(own):5}  {len(with_broken_promise(own)):6}  {false_passes:12}")


def print_totals(results: list[Result], counts: Counter[str]) -> None:
    showed = with_broken_promise(results)
    print(f"pairs: {len(results)}")
    print(f"bugs that showed: {len(showed)}")
    print(f"  of these, undecided instead of failed: {sum(result.exit_code == 5 for result in showed)}")
    print(f"correct runs that were undecided: {count_undecided(results)}")
    for problem, plural in PROBLEMS.items():
        print(f"{plural}: {counts[problem]}")


def with_broken_promise(results: list[Result]) -> list[Result]:
    return [result for result in results if result.broken_promise is not None]


def count_undecided(results: list[Result]) -> int:
    return sum(result.correct_exit_code == 5 for result in results)


def find_weakness(results: list[Result]) -> str | None:
    if len(results) < MIN_PAIRS_FOR_SHARES:
        return None
    if len(with_broken_promise(results)) < MIN_SHARE_OF_BUGS_SHOWN * len(results):
        return f"fewer than {MIN_SHARE_OF_BUGS_SHOWN:.0%} of the bugs showed"
    too_many = MAX_SHARE_OF_UNDECIDED_RUNS * len(results)
    if len(results) >= MIN_PAIRS_FOR_UNDECIDED_SHARE and count_undecided(results) > too_many:
        return f"more than {MAX_SHARE_OF_UNDECIDED_RUNS:.0%} of the correct runs were undecided"
    return None


if __name__ == "__main__":
    sys.exit(main())
