"""Sends the shapes of tests/cluster/overload, and reports memory, crashes and elections."""

import argparse
import contextlib
import dataclasses
import functools
import re

import harness
from overload import burst, catalog, testbed
from report import Report, at_most

ALL = "all shapes"


def measure(name: str, options: argparse.Namespace, report: Report) -> list[str]:
    """Returns the faults."""
    long_form = dataclasses.replace(testbed.LONG, seconds=options.seconds / 2)
    form = testbed.SHORT if options.quick else long_form
    faults = []
    results = []
    flags = [*testbed.FLAGS, *options.flag]
    security = "permissive" if options.peer_tls else None
    new_cluster = functools.partial(harness.Cluster, flags, security=security)
    with contextlib.ExitStack() as stack:
        bed = testbed.Testbed(
            lambda: stack.enter_context(contextlib.closing(new_cluster())), form)
        for title, bursts in catalog.floods(form).items():
            if not re.search(options.match, title):
                continue
            results.append(burst.run(bed, bursts))
            add_row(report, title, name, results[-1:])
            for fault in results[-1].faults():
                faults.append(f"{title}: {fault}")
                print(f"  {faults[-1]}", flush=True)  # A full run is long, so show it at once.
    if not results:
        raise SystemExit(f"no shape matches '{options.match}'")
    add_row(report, ALL, name, results)
    report.expect(ALL, memory_ratio=at_most(testbed.MEMORY_RATIO_MAX), crashes=at_most(0),
                  elections=at_most(0), wrong_responses=at_most(0))
    return faults


def add_row(report: Report, title: str, name: str, results: list[burst.Result]) -> None:
    report.add(
        title,
        name,
        memory_ratio=max(result.memory_ratio for result in results),
        served=sum(result.served for result in results),
        refused=sum(result.refused for result in results),
        crashes=sum(len(result.crashes) for result in results),
        elections=sum(result.elections for result in results),
        wrong_responses=sum(len(result.wrong_responses) for result in results),
    )
