#!/usr/bin/env python3
"""compile_alone.py BUILD_DIRECTORY JOBS: compiles each source of a configured build, without generating code.

Generated sources are left out. The exit status is 1 if any source has an error.
"""

import concurrent.futures
import json
import pathlib
import subprocess
import sys


def compiles(unit):
    return subprocess.run(unit["command"] + " -fsyntax-only -w", shell=True, cwd=unit["directory"], check=False).returncode == 0


def main(directory, jobs):
    build = pathlib.Path(directory).resolve()
    units = {unit["file"]: unit for unit in json.loads((build / "compile_commands.json").read_text())
             if build not in pathlib.Path(unit["file"]).parents}
    with concurrent.futures.ThreadPoolExecutor(int(jobs)) as pool:
        failed = [name for name, passed in zip(units, pool.map(compiles, units.values())) if not passed]
    print(f"{len(failed)} of {len(units)} sources do not compile alone", *failed, sep="\n")
    return bool(failed) or not units


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
