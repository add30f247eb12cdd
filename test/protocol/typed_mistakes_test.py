#!/usr/bin/env python3
"""Checks that each likely mistake in a typed state machine gives one compiler error, which says what to change.

Usage: typed_mistakes_test.py COMPILER [OPTION...]

All mistakes are in one unit, because its headers take most of the time.
"""

import re
import subprocess
import sys

PRELUDE = """
#include <troupe/node.hpp>
#include <troupe/testkit.hpp>
#include <queue>
#include <unordered_map>
struct add { int amount; TROUPE_FIELDS("add", amount); };
struct get { TROUPE_FIELDS("get"); };
"""
ADD = "using commands = troupe::commands<add>; void apply(const add&) {}"
NO_FIELDS = 'TROUPE_FIELDS("state");'
NODE = "troupe::typed_node<state> node({});"
CLUSTER = "troupe::testkit::typed_cluster<state> cluster; (void)cluster.execute(add{1});"
CHAOS = "troupe::testkit::run_chaos<state>();"


def member(declaration):
    return f'struct state {{ {ADD} {declaration}; TROUPE_FIELDS("state", x); }};'


def handlers(command, text):
    return f"struct state {{ using commands = troupe::commands<{command}>; {NO_FIELDS} {text} }};"


# The definitions, their use, and a part of the error.
MISTAKES = [
    (handlers("add, get", "void apply(const add&) {}"), CLUSTER, "has no public handler for get. Add apply("),
    (handlers("get", "int read(const get&) { return 1; }"), NODE, "for get must be const"),
    (handlers("add", "void apply(add&) {}"), CHAOS, "has no public handler for add"),
    (handlers("add", "void apply(const add&) {} int read(const add&) const;"), NODE, "both an apply and a read"),
    (handlers("get", "const char* read(const get&) const;"), NODE, "in the reply to get: const char"),
    (handlers("add", "void apply(const add&) {}"), NODE + "node.submit(get{});", "get is not a command of"),
    (handlers("add", "void apply(const add&) {}"), NODE + "node.submit(add{}, troupe::freshness::stale);",
     "only a read can be stale"),
    (handlers("add", "void apply(const add&) {}"), NODE + "node.submit(add{}, [](troupe::reply) {});",
     "the callback must take a troupe::result_of"),
    (f"struct state {{ {NO_FIELDS} void apply(const add&) {{}} }};", CLUSTER, "needs a public list of its commands"),
    (f"struct state {{ {ADD} int x; }};", CHAOS, "state needs a list of its fields. Add a public TROUPE_FIELDS("),
    ("struct put { int x; };" + handlers("put", "void apply(put) {}"), NODE + "node.submit(put{});",
     "put needs a list of its fields"),
    (member("bool x, forgotten"), CLUSTER, "lacks a member"),
    (f'class state {{ bool x, forgotten; public: {ADD} TROUPE_FIELDS("state", x); }};', NODE, "lacks a member"),
    ("struct more : add { int y; };" + member("more x"), NODE, "more lacks a member"),
    (member("int* x"), CLUSTER, "points to memory that the other nodes lack"),
    (member("std::vector<std::unique_ptr<int>> x"), CHAOS, "points to memory"),
    (member("std::unordered_map<int, int> x"), NODE, "Use std::map or std::set"),
    (member("std::string_view x"), NODE, "Use std::string"),
    (member("std::chrono::steady_clock::time_point x"), NODE, "Use troupe::wall_time"),
    ("constexpr char x[1]{}; struct put { int y; TROUPE_FIELDS(x, y); };", "", "the name of the struct, in quotes"),
    (member("const int x = 1"), NODE, "Remove the const"),
    (member("int x[3]"), NODE, "Use std::array"),
    (member("std::queue<int> x"), NODE, "cannot be stored. Use another type"),
    (member("std::function<void()> x"), NODE, "troupe::local"),
    ("enum class colour { red };" + member("colour x"), NODE, "Write TROUPE_ENUM("),
    ("enum class colour { red, green }; TROUPE_ENUM(colour, red);", "", "green"),
    ('struct made { explicit made(int); int y; TROUPE_FIELDS("made", y); };' + member("std::vector<made> x"), NODE,
     "needs a default constructor"),
    ('struct state { int x; TROUPE_FIELDS("state", x); TROUPE_CHANGES(added(2, &state::x)); };', "",
     "an added field needs its value for old data"),
]
MAX_LINES_BEFORE = 8


def errors_of(source):
    """Returns each error, and how many lines precede the first."""
    result = subprocess.run([*sys.argv[1:], "-std=c++23", "-fsyntax-only", "-xc++", "-"], input=source, text=True,
                            capture_output=True, check=False)
    lines = result.stderr.splitlines()
    found = [(number, line) for number, line in enumerate(lines) if re.search(r": (fatal )?error: ", line)]
    return [line for _, line in found], found[0][0] if found else 0


def unit(numbers):
    return PRELUDE + "".join(
        f"namespace mistake_{n} {{ {MISTAKES[n][0]}\nvoid use() {{ {MISTAKES[n][1]} }} }}\n" for n in numbers)


def main():
    errors, _ = errors_of(unit(range(len(MISTAKES))))
    problems = []
    for _, _, expected in MISTAKES:
        match = next((line for line in errors if expected in line), None)
        if match:
            errors.remove(match)
        else:
            problems.append(f"no error says: {expected}")
    problems += [f"a further error: {line[:400]}" for line in errors]
    if (before := errors_of(unit([0]))[1]) > MAX_LINES_BEFORE:
        problems.append(f"{before} lines precede the error")
    print("\n".join(problems) or f"each of {len(MISTAKES)} mistakes gives its one error")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
