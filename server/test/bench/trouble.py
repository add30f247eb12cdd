"""The measurements of trouble.sh, which describes them."""
import argparse
import itertools
import os
import pathlib
import random
import shutil
import sys
import tempfile

from client import Refusal
from cluster import Cluster
from troubles.clients import KINDS
from troubles.faults import TROUBLES
from troubles.trial import WORKS, Trial

MAX_EXTRA_SECONDS = 2


def print_row(work, role, trouble, waits, seconds, conditions):
    print(f"| {work:9} | {role:8} | {trouble:30} |", *(f"{wait:>{len(kind)}} |" for kind, wait in zip(KINDS, waits)),
          f"{seconds:>6} | {conditions} |", flush=True)


def measure(work, trouble):
    """Prints and returns the outcome of one run. Keeps its logs if it raises AssertionError."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="troupe-trouble-")).resolve()
    with Cluster(directory, options.seed) as cluster:
        programs = pathlib.Path(os.environ["TROUPE_OLD_BIN"]) if options.previous else cluster.programs
        trial = Trial(cluster, options.seed, work, options.voters, options.keys, programs)
        try:
            outcome = trial.run(trouble)
        except (AssertionError, OSError, Refusal) as error:
            raise AssertionError(f"{cluster.first_failure() or repr(error)}. Logs are in {directory}") from error
    shutil.rmtree(directory)
    waits = [f"{outcome.waits[kind]:.2f}" + (f" ({len(errors)})" if errors else "") for kind, errors in outcome.errors.items()]
    print_row(work, "learner" if trial.has_learner else "follower", f"{trouble} {outcome.degree}", waits, f"{outcome.work_seconds:.1f}",
              ", ".join(sorted(outcome.conditions)))
    errors = sorted({error for each in outcome.errors.values() for error in each})
    assert not errors, f"clients get {'; '.join(errors)}"
    return outcome


def check(work, trouble, baseline):
    def delayed_kinds():
        return [kind for kind, wait in measure(work, trouble).waits.items() if wait > baseline.waits[kind] + MAX_EXTRA_SECONDS]
    assert not (kinds := delayed_kinds() and (delayed_kinds() or delayed_kinds())), f"these clients wait too long: {', '.join(kinds)}"


def chosen(names):
    return [name for name in names if name in options.names] or names


troubles = [name for name in TROUBLES if name != "none"]
parser = argparse.ArgumentParser(prog="server/scripts/bench trouble")
parser.add_argument("names", nargs="*")
parser.add_argument("--seed", type=int, default=1)
parser.add_argument("--voters", type=int, choices=[3, 5], default=3)
parser.add_argument("--keys", type=int, default=200_000)
parser.add_argument("--sample", type=int)
parser.add_argument("--previous", action="store_true")
options = parser.parse_intermixed_args()
if unknown := set(options.names) - {*troubles, *WORKS}:
    parser.error(f"{unknown.pop()} is none of {', '.join(troubles + WORKS)}")
if options.keys < 200_000:
    parser.error("expected at least 200000 keys, or the data would fit into the least memory of a node")
pairs = list(itertools.product(chosen(WORKS), chosen(troubles)))
if options.sample is not None:
    if not 1 <= options.sample <= len(pairs):
        parser.error(f"expected a sample of 1 to {len(pairs)} pairs")
    pairs = sorted(random.Random(options.seed).sample(pairs, options.sample), key=pairs.index)

print_row("work", "member", "trouble", KINDS, "work s", "its conditions")
print_row("---", "---", "---", ["--:"] * len(KINDS), "--:", "---")
baselines, findings = {}, []
for work, trouble in pairs:
    try:
        baselines[work] = baselines.get(work) or measure(work, "none")
        check(work, trouble, baselines[work])
    except AssertionError as error:
        findings.append(f"{work} beside {trouble if work in baselines else 'no trouble'}: {error}")
        print(findings[-1], file=sys.stderr)
print(f"\nSeed {options.seed}, {options.voters} voters: {len(pairs) - len(findings)} of {len(pairs)} pairs keep the rule.", *findings, sep="\n")
sys.exit(bool(findings))
