#!/usr/bin/env python3
"""Reads and applies the mutants for scripts/mutants. docs/internals/mutants.md describes their format.

  mutate.py list [NAME...]        prints a line for each mutant: name, unit test or "-", files separated by ";"
  mutate.py drills [NAME...]      prints a line for each mutant that names drills: its name, and those
  mutate.py check                 checks that every mutant applies, and that each drill which the core cites has one
  mutate.py apply NAME DIRECTORY  writes the mutated files into a copy of the source tree
"""
import re
import sys
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


class Invalid(Exception):
    pass


@dataclass
class Edit:
    file: str
    find: list = field(default_factory=list)
    replacement: list = field(default_factory=list)

    def apply(self, source):
        words = " ".join(self.find).split()
        matches = list(re.finditer(r"\s+".join(map(re.escape, words)), source))
        if len(matches) != 1:
            raise Invalid(f"{self.file} has {len(matches)} occurrences of: {' '.join(words)}")
        before, after = source[:matches[0].start()], source[matches[0].end():]
        line = before.rpartition("\n")[2]
        indentation = re.match(" *", line)[0]
        if not any(self.replacement) and line == indentation and after.startswith("\n"):
            return before.rstrip(" ") + after[1:]
        return before + re.sub(r"\n(?=.)", "\n" + indentation, "\n".join(self.replacement)) + after


@dataclass
class Mutant:
    name: str
    unit_test: str = "-"
    drills: list = field(default_factory=list)
    edits: list = field(default_factory=list)

    def mutated_files(self):
        sources = {}
        try:
            if not self.edits:
                raise Invalid("it has no edit")
            for edit in self.edits:
                sources[edit.file] = edit.apply(sources.get(edit.file) or (ROOT / edit.file).read_text())
        except (Invalid, OSError) as error:
            raise Invalid(f"{self.name} does not apply: {error}") from None
        return sources


def parse(path):
    heading = file = mutant = edit = None
    for number, line in enumerate(path.read_text().splitlines(), 1):
        if match := re.fullmatch(r"\[(\S+)\]", line):
            heading, mutant = match[1], None
        elif heading and (match := re.fullmatch(r"([a-z0-9-]+): .+", line)):
            file, mutant, edit = heading, Mutant(match[1]), None
            yield mutant
        elif mutant and (match := re.fullmatch(r"  Unit test: (\S+)", line)):
            mutant.unit_test = match[1]
        elif mutant and (match := re.fullmatch(r"  Drills: (.+)", line)):
            mutant.drills = match[1].split()
        elif mutant and (match := re.fullmatch(r"  \[(\S+)\]", line)):
            file, edit = match[1], None
        elif mutant and line.startswith("  - "):
            if not edit or edit.replacement:
                edit = Edit(file)
                mutant.edits.append(edit)
            edit.find.append(line[4:])
        elif mutant and edit and re.fullmatch(r"  \+( .*)?", line):
            edit.replacement.append(line[4:])
        elif line and not line.startswith("#"):
            raise Invalid(f"{path.relative_to(ROOT)}:{number}: unexpected line")


def select(names):
    """Returns the named mutants, or else all."""
    mutants = {}
    for path in [*ROOT.glob("test/mutants/*.txt"), *ROOT.glob("server/test/mutants/*.txt")]:
        for mutant in parse(path):
            if mutants.setdefault(mutant.name, mutant) is not mutant:
                raise Invalid(f"two mutants are named {mutant.name}")
    for name in set(names) - set(mutants):
        raise Invalid(f"no mutant is named {name}")
    return [mutants[name] for name in names or sorted(mutants)]


def cited_drills():
    """Yields each drill that a comment of the core cites for a safety argument, with that file."""
    for path in sorted(ROOT.glob("protocol/raft/*.?pp")):
        comments = re.sub(r"\s*\n\s*///? ?", " ", path.read_text())
        for citation in re.findall(r"Drills?: ([^.]+)\.", comments):
            for drill in re.split(r", | and ", citation):
                yield drill, path.relative_to(ROOT)


def check(mutants):
    named = {drill for mutant in mutants for drill in mutant.drills}
    problems = [f"{path} cites the drill {drill}, which no mutant names" for drill, path in cited_drills() if drill not in named]
    problems += [f"{mutant.name} names both drills and a unit test" for mutant in mutants if mutant.drills and mutant.unit_test != "-"]
    problems += [f"there is no drill {drill}" for drill in named if not (ROOT / f"test/drills/{drill}.txt").exists()]
    for mutant in mutants:
        try:
            mutant.mutated_files()
        except Invalid as problem:
            problems.append(str(problem))
    if problems:
        raise Invalid("\n".join(problems))
    print(f"mutants: all {len(mutants)} apply")


def main(command="", *arguments):
    if command == "list":
        for mutant in select(arguments):
            print(mutant.name, mutant.unit_test, ";".join(dict.fromkeys(edit.file for edit in mutant.edits)))
    elif command == "drills":
        for mutant in select(arguments):
            if mutant.drills:
                print(mutant.name, *mutant.drills)
    elif command == "check":
        check(select([]))
    elif command == "apply" and len(arguments) == 2:
        for file, source in select(arguments[:1])[0].mutated_files().items():
            Path(arguments[1], file).write_text(source)
    else:
        sys.exit(__doc__)


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except Invalid as error:
        print(re.sub("(?m)^", "scripts/mutants: ", str(error)), file=sys.stderr)
        sys.exit(2)
