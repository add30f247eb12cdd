#!/usr/bin/python3
"""Diagnoses each planted bug and each legal design of test/app/replicas/variant.py, with timeouts and blocking.

A bug is named if its rule is among the findings, and is first if no other violation comes before it. A legal design
must have no violation. Advice on progress is listed for it, with the runs that show it, and so are its failed runs.
A failed scenario of a bug has its true cause if it is blamed on the bug's rule, or on a finding that is marked as its
effect. The others are counted by what they are blamed on: only a symptom, another rule, or nothing.
The exit status is 1 if a legal design has a violation.
"""

import argparse
import concurrent.futures
import json
import os
import pathlib
import runpy
import subprocess
import sys
import tempfile

VARIANT = pathlib.Path(__file__).resolve().parent.parent / "app/replicas/variant.py"
VARIANTS = runpy.run_path(str(VARIANT))
GRADES = {"election-churn", "fails-while-leaderless", "stale-redirects", "needless-messages"}
STYLES = {"timeouts": "", "blocking": "+blocking"}


def diagnose(options, name, seed):
    with tempfile.TemporaryDirectory() as scratch:
        directory = pathlib.Path(options.keep or scratch, f"{name}-{seed}")
        directory.mkdir(parents=True, exist_ok=True)
        (directory / name).unlink(missing_ok=True)
        (directory / name).symlink_to(VARIANT)
        command = [os.path.abspath(options.simulator), "diagnose", "--replica", "./" + name, "--seed", str(seed), "--jobs", "1"]
        with open(directory / "report.txt", "w") as text:
            subprocess.run(command + ["--verbose", "--json", "report.json"], cwd=directory, stdout=text, stderr=text, check=False)
        return json.loads((directory / "report.json").read_text())


def judge_bug(rule, report):
    rules = [found["rule"] for found in report["findings"] if found["kind"] == "violation" or found["rule"] == rule]
    return "missed" if rule not in rules else "first" if rules[0] == rule else "named", " ".join(rules)


def judge_failures(rule, report):
    """Returns a verdict for each failed scenario of the course, with the findings that it is blamed on."""
    for run in report["runs"]:
        if run["course"] and not run["passed"]:
            blamed = [found for found in report["findings"] if run["scenario"] in found["fails"]]
            names = [found["rule"] for found in blamed]
            is_true = any(rule in (found["rule"], *found["may_follow_from"]) for found in blamed)
            yield "true cause" if is_true else "no cause" if not blamed else "symptom" if names == [run.get("symptom", {}).get("rule")] else "other rule", names


def judge_design(report):
    findings = [found for found in report["findings"] if found["rule"] not in GRADES]
    notes = [f"{found['rule']} in {','.join(found['runs'])}" for found in findings]
    notes += [f"{run['scenario']} failed" for run in report["runs"] if not run["passed"]]
    verdict = "accused" if any(found["kind"] == "violation" for found in findings) else "advised" if findings else "failed" if notes else "clean"
    return verdict, "; ".join([f"{len(report['checked'])} rules not seen broken", *notes])


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("simulator")
    parser.add_argument("names", nargs="*", help="variants, or `bugs` or `legal` (default: both)")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--runs", type=int, help="diagnoses of each (default: 1 for a bug, 3 for a legal design)")
    parser.add_argument("--style", choices=STYLES, help="(default: both)")
    parser.add_argument("--keep", metavar="DIRECTORY", help="keep the reports there")
    options = parser.parse_intermixed_args()
    bugs = VARIANTS["BUGS"]
    groups = {"bugs": bugs, "legal": [name for name in VARIANTS["LEGAL"] if name != "blocking"]}
    names = [name for word in options.names or groups for name in groups.get(word, [word])]
    if unknown := [name for name in names if name not in bugs and name not in groups["legal"]]:
        parser.error(f"unknown variant: {unknown[0]}")
    cases = [(name, style, options.seed + run) for name in names for style in ([options.style] if options.style else STYLES)
             for run in range(options.runs or (1 if name in bugs else 3))]
    totals, failures = {}, []
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        reports = pool.map(lambda case: diagnose(options, case[0] + STYLES[case[1]], case[2]), cases)
        for (name, style, seed), report in zip(cases, reports):
            verdict, details = judge_bug(bugs[name][0], report) if name in bugs else judge_design(report)
            totals.setdefault(("bugs" if name in bugs else "legal designs", style), []).append(verdict)
            for judged, blamed in judge_failures(bugs[name][0], report) if name in bugs else []:
                failures.append(judged)
                details += f"; {judged}" + f" ({' '.join(blamed)})" * (judged in ("symptom", "other rule"))
            print(f"{name:<25} {style} seed {seed}  {verdict:<8} {details}", flush=True)
    for (group, style), verdicts in totals.items():
        print(f"{len(verdicts)} diagnoses of {group}, {style}:", ", ".join(f"{verdicts.count(each)} {each}" for each in sorted(set(verdicts))))
    print(f"{len(failures)} failed scenarios of bugs:", ", ".join(f"{failures.count(each)} {each}" for each in sorted(set(failures))))
    return any("accused" in verdicts for verdicts in totals.values())


if __name__ == "__main__":
    sys.exit(main())
