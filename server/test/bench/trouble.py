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
from troubles.faults import SHARED_TROUBLES, TROUBLES
from troubles.trial import VICTIMS, WORKS, Trial

MAX_EXTRA_SECONDS = 2


def print_row(work, role, trouble, waits, seconds, changes, conditions):
    print(f"| {work:9} | {role:8} | {trouble:30} |", *(f"{wait:>{len(kind)}} |" for kind, wait in zip(KINDS, waits)),
          f"{seconds:>6} | {changes:>11} | {conditions} |", flush=True)


def measure(victim, work, trouble):
    """Prints and returns the outcome of one run. Keeps its logs if it raises AssertionError."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="troupe-trouble-")).resolve()
    with Cluster(directory, options.seed) as cluster:
        programs = pathlib.Path(os.environ["TROUPE_OLD_BIN"]) if options.previous else cluster.programs
        trial = Trial(cluster, options.seed, work, victim, options.voters, options.keys, programs)
        try:
            outcome = trial.run(trouble)
        except (AssertionError, OSError, Refusal) as error:
            raise AssertionError(f"{cluster.first_failure() or repr(error)}. Logs are in {directory}") from error
    shutil.rmtree(directory)
    cells = {kind: f"{outcome.waits[kind]:.2f}" + (f" ({len(errors)})" if errors else "") for kind, errors in outcome.errors.items()}
    waits = [cells.get(kind, "") for kind in KINDS]
    print_row(work, "learner" if trial.has_learner else victim, f"{trouble} {outcome.degree}", waits, f"{outcome.work_seconds:.1f}",
              outcome.leader_changes, ", ".join(sorted(outcome.conditions)))
    errors = sorted({error for each in outcome.errors.values() for error in each})
    assert not errors, f"clients get {'; '.join(errors)}"
    assert outcome.leader_changes < (1 if trouble == "none" else options.voters), f"the leader changes {outcome.leader_changes} times"
    return outcome


def check(victim, work, trouble, baseline):
    def delayed_kinds():
        waits = measure(victim, work, trouble).waits
        return [kind for kind in (["reader"] if victim == "all" else KINDS) if waits[kind] > baseline.waits[kind] + MAX_EXTRA_SECONDS]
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
if unknown := set(options.names) - {*VICTIMS, *troubles, *WORKS}:
    parser.error(f"{unknown.pop()} is none of {', '.join(VICTIMS + troubles + WORKS)}")
if options.keys < 200_000:
    parser.error("expected at least 200000 keys, or the data would fit into the least memory of a node")
pairs = [(victim, work, trouble) for victim, work, trouble in itertools.product(chosen(VICTIMS), chosen(WORKS), chosen(troubles))
         if victim != "all" or trouble in SHARED_TROUBLES]
if not pairs:
    parser.error(f"the troubles of all nodes are {', '.join(SHARED_TROUBLES)}")
if options.sample is not None:
    if not 1 <= options.sample <= len(pairs):
        parser.error(f"expected a sample of 1 to {len(pairs)} pairs")
    pairs = sorted(random.Random(options.seed).sample(pairs, options.sample), key=pairs.index)

print_row("work", "victim", "trouble", KINDS, "work s", "new leaders", "its conditions")
print_row("---", "---", "---", ["--:"] * len(KINDS), "--:", "--:", "---")
baselines, findings = {}, []
for victim, work, trouble in pairs:
    setting = victim == "follower", work  # the other two victims have the same roles
    try:
        baselines[setting] = baselines.get(setting) or measure(victim, work, "none")
        check(victim, work, trouble, baselines[setting])
    except AssertionError as error:
        findings.append(f"{work} beside {trouble if setting in baselines else 'no trouble'} on {victim}: {error}")
        print(findings[-1], file=sys.stderr)
print(f"\nSeed {options.seed}, {options.voters} voters: {len(pairs) - len(findings)} of {len(pairs)} pairs keep the rule.", *findings, sep="\n")
sys.exit(bool(findings))
