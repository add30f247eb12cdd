"""Builds and runs the mutants of scripts/sweep, which describes them. It reuses the commands of the release build."""
import argparse
import collections
import concurrent.futures
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import time

from switches import Source

ROOT = pathlib.Path.cwd()
BUILD = ROOT / "build/release"
QUICK_SECONDS = 0.05
# Without a mutant, the program prints the number of each switch when it first reads it.
SWITCH = r"""#include <cstdio>
#include <cstdlib>
[[gnu::noinline]] static bool read_switch(int number) {
  static const int mutant = std::atoi(std::getenv("TROUPE_MUTANT"));
  static bool was_read[%d];
  if (mutant < 0 && !was_read[number])
    was_read[number] = std::printf("\nswitch %%d\n", number);
  return number == mutant;
}
static constexpr bool is_dropped(int number) { return !__builtin_is_constant_evaluated() && read_switch(number); }
"""

Test = collections.namedtuple("Test", "seconds pattern switches")


def give_up(reason):
    print(f"scripts/sweep: {reason}", file=sys.stderr)
    sys.exit(2)


def run_tool(command):
    done = subprocess.run(command, shell=True, cwd=BUILD, capture_output=True, text=True, check=False)
    return done.stdout if done.returncode == 0 else give_up(f"the build has failed:\n{(done.stdout + done.stderr)[-4000:]}")


def files_in(paths):
    found = [sorted(path.rglob("*.cpp")) or [path] for path in paths]
    return [file if file.is_file() and file.suffix == ".cpp" else give_up(f"{file} has no C++ source") for files in found for file in files]


def mirror_of(source):
    top = pathlib.Path("server" if source.parts[0] == "server" else "")
    return next(path for folder in source.relative_to(top).parents if (path := top / "test" / folder).is_dir())


def units_of(files):
    """Yields the compile command and the text of each translation unit that has one of the files."""
    for unit in json.loads((BUILD / "compile_commands.json").read_text()):
        text = pathlib.Path(unit["file"]).read_text() if "/Unity/" in unit["file"] else f'#include "{unit["file"]}"\n'
        if any(f'"{ROOT / file}"' in text for file in files):
            yield unit["command"], text


def build(sources, test_files, directory, jobs):
    """Links the tests with mutated objects, which take the place of the libraries' own. Returns the mutants."""
    programs = {name for command, _ in units_of(test_files) for name in re.findall(r"-o \S*/(test_\w+)_[a-z]+\.dir/", command)}
    if len(programs) != 1:
        give_up(f"the tests must be of one program, but are of {len(programs)}; see --tests")
    program, mutants, objects = programs.pop(), [], []
    run_tool(f"ninja -j {jobs} {program}")
    for file in sources:
        (directory / file).parent.mkdir(parents=True, exist_ok=True)
        (directory / file).write_text(Source(file, file.read_text(), mutants).with_switches())
    for number, (command, text) in enumerate(units_of(sources)):
        for file in sources:
            text = text.replace(str(ROOT / file), str(directory / file))
        (unit := directory / f"unit{number}.cpp").write_text(SWITCH % (len(mutants) + 1) + text)
        objects.append(shlex.quote(f"{unit}.o"))
        run_tool(f"$(command -v ccache) {command.partition(' -o ')[0]} -O1 -w -D_GLIBCXX_ASSERTIONS -o {objects[-1]} -c {shlex.quote(str(unit))}")
    link = next(step for step in run_tool(f"ninja -t commands -s bin/{program}").split("&&") if f"-o bin/{program}" in step)
    compiler, arguments = link.split(maxsplit=1)  # the first definition of a symbol counts, and the last -o
    run_tool(f"{compiler} {' '.join(objects)} {arguments} -Wl,--allow-multiple-definition -o {shlex.quote(str(directory / 'tests'))}")
    return mutants


class Runner:
    def __init__(self, program, test_files):
        self.command = [program, "--abort-after=1", "--source-file=" + ",".join(f"*{file}" for file in test_files)]

    def run(self, mutant, option, cpu_seconds=600):
        environment = {"TROUPE_SEEDS": "4", "RC_PARAMS": "seed=1 noshrink=1", **os.environ, "TROUPE_MUTANT": str(mutant)}
        done = subprocess.run(["timeout", "-sKILL", str(30 * cpu_seconds), "prlimit", f"--cpu={cpu_seconds}", f"--data={1 << 30}", "--core=1",
                               *self.command, option], env=environment, capture_output=True, errors="replace", check=False)
        return give_up(f"cannot run the tests: {done.stderr}") if done.returncode in (125, 126, 127) else done

    def list_tests(self):
        """They must pass in one process, or a dependence on their order would seem to kill mutants."""
        if (done := self.run(-1, "--quiet")).returncode != 0:
            give_up(f"the tests fail without a mutant\n{done.stderr[-1000:]}")
        return re.split(r"^=+\n", self.run(-1, "--list-test-cases").stdout, flags=re.M)[1].splitlines()

    def measure(self, name):
        began, pattern = time.monotonic(), re.sub(r"[,\\]", "?", name)
        if (done := self.run(-1, f"--test-case={pattern}")).returncode != 0:
            give_up(f'the test "{name}" fails without a mutant')
        return Test(time.monotonic() - began, pattern, set(map(int, re.findall(r"^switch (\d+)$", done.stdout, re.M))))

    def survives(self, mutant, tests):
        """The quick tests run first, and in one process."""
        relevant = [test for test in tests if mutant in test.switches]
        quick = [test for test in relevant if test.seconds < QUICK_SECONDS]
        return all(self.run(mutant, "--test-case=" + ",".join(test.pattern for test in batch), 2 + int(2 * sum(test.seconds for test in batch))).returncode == 0
                   for batch in [quick, *([test] for test in relevant[len(quick):])] if batch)


def main():
    def in_repository(text):
        return pathlib.Path(text).resolve().relative_to(ROOT)
    parser = argparse.ArgumentParser(prog="scripts/sweep")
    parser.add_argument("sources", nargs="+", type=in_repository)
    parser.add_argument("--tests", nargs="+", type=in_repository)
    parser.add_argument("--again", action="store_true")
    parser.add_argument("--max-survivors", type=float, default=100)
    parser.add_argument("--jobs", type=int)
    options = parser.parse_args()
    sources = files_in(options.sources)
    test_files = files_in(options.tests or [mirror_of(sources[0])])
    directory = ROOT / "build/sweep" / "-".join(options.sources[0].parts)
    mutants = build(sources, test_files, directory, options.jobs)
    lines, record = ["{}:{}: {}".format(*mutant) for mutant in mutants], directory / "last.json"
    last = json.loads(record.read_text()) if record.exists() else {}
    if options.again and last.get("mutants") != lines:
        give_up("--again needs an earlier sweep of the same sources, without changes")
    chosen = last["survivors"] if options.again else sorted(range(len(mutants)), key=mutants.__getitem__)
    runner, survivors = Runner(directory / "tests", test_files), []
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        tests = sorted(pool.map(runner.measure, runner.list_tests()))
        for number, survives in zip(chosen, pool.map(lambda number: runner.survives(number, tests), chosen)):
            if survives:
                survivors.append(number)
                print(lines[number] + ("" if any(number in test.switches for test in tests) else " (not reached)"), flush=True)
    record.write_text(json.dumps({"mutants": lines, "survivors": survivors}))
    print(f"{len(survivors)} of {len(mutants)} mutants survive {len(tests)} tests")
    return 100 * len(survivors) > options.max_survivors * len(mutants)


if __name__ == "__main__":
    sys.exit(main())
