#!/usr/bin/env python3
"""Plants findings in a small project that has Troupe's settings, and checks which of them scripts/tidy reports."""

import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

PROJECT = {
    "CMakeLists.txt": """
        cmake_minimum_required(VERSION 4.4)
        project(planted CXX)
        include_directories(.)
        add_library(actors actors/first.cpp actors/second.cpp)
        add_library(app app/main.cpp)
        add_library(bench test/bench.cpp)
        target_include_directories(bench PRIVATE app)
        target_compile_definitions(bench PRIVATE IS_BENCH)
        add_library(tests test/first_test.cpp test/second_test.cpp)
    """,
    "actors/first.cpp": '#include "actors/outer.hpp"\nint first() { return 1; }\n',
    "actors/second.cpp": "int second() { return 2; }",
    "actors/outer.hpp": '#pragma once\n#include "actors/inner.hpp"\n',
    "actors/inner.hpp": "#pragma once\n",
    "actors/unused.hpp": "#pragma once\n",
    "app/main.cpp": "int main() {}\n",
    "app/unbuilt.cpp": "",
    "app/example.hpp": "#pragma once\n#ifndef IS_BENCH\n#error it needs the options of its includer\n#endif\n",
    "test/bench.cpp": '#include "example.hpp"\n',
    "test/first_test.cpp": "int first_test() { return 1; }\n",
    "test/second_test.cpp": "int second_test() { return 2; }\n",
}
REDUNDANT = "inline bool planted(int n) { return n == n; }"
STATIC = "struct holder { ~holder(); } planted;"
EMPTY_CATCH = "void run(); void planted() { try { run(); } catch (...) {} }"


class Tidy(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.project = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="with space"))).resolve()
        cls.restore()
        for settings in (".clang-tidy", "test/.clang-tidy", ".gitignore"):
            shutil.copy(ROOT / settings, cls.project / settings)
        for command in ("git init", "cmake -B build -GNinja -DCMAKE_UNITY_BUILD=ON -DCMAKE_EXPORT_COMPILE_COMMANDS=ON"):
            subprocess.run(command.split(), cwd=cls.project, check=True, capture_output=True)

    @classmethod
    def restore(cls):
        for name, text in PROJECT.items():
            (cls.project / name).parent.mkdir(exist_ok=True)
            (cls.project / name).write_text(text)

    def tidy(self, files):
        command = [ROOT / "scripts/tidy", "build", "--without-statics", "actors"]
        return subprocess.run(command, cwd=self.project, input="\n".join(files), stdout=subprocess.PIPE, text=True)

    def checks_that_find(self, line, file, listed=PROJECT):
        """Appends the line to the file. Each finding must name that place, and fail the run."""
        text = f"{PROJECT[file]}\n{line}"
        (self.project / file).write_text(text)
        result = self.tidy(name for name in listed if name.endswith("pp"))
        self.restore()
        findings = re.findall(r"^(.*:\d+):\d+: error: .*\[([^],]+)", result.stdout, re.MULTILINE)
        self.assertEqual(result.returncode, 1 if findings else 0, result.stdout)
        for place, _ in findings:
            self.assertEqual(self.project / place, self.project / f"{file}:{len(text.splitlines())}")
        return {check for _, check in findings}

    def test_a_finding_in_any_listed_file_fails(self):
        for file in list(PROJECT)[1:]:
            with self.subTest(file):
                self.assertEqual(self.checks_that_find(REDUNDANT, file, [file]), {"misc-redundant-expression"})

    def test_a_finding_in_another_file_does_not_count(self):
        for file in ("actors/first.cpp", "actors/outer.hpp", "actors/second.cpp", "test/first_test.cpp"):
            with self.subTest(file):
                listed = ["actors/inner.hpp", "test/second_test.cpp"]
                self.assertEqual(self.checks_that_find(REDUNDANT, file, listed), set())

    def test_the_checks_of_the_main_file_see_each_source(self):
        self.assertEqual(self.checks_that_find("int planted() { int* p = nullptr; return *p; }", "actors/second.cpp"),
                         {"clang-analyzer-core.NullDereference"})
        self.assertEqual(self.checks_that_find("namespace n { struct s; } using n::s;", "test/second_test.cpp"),
                         {"misc-unused-using-decls"})

    def test_a_folder_keeps_its_own_settings(self):
        self.assertEqual(self.checks_that_find(EMPTY_CATCH, "actors/second.cpp"), {"bugprone-empty-catch"})
        self.assertEqual(self.checks_that_find(EMPTY_CATCH, "test/second_test.cpp"), set())

    def test_a_static_object_fails_in_the_given_folders_whether_listed_or_not(self):
        for file in ("actors/second.cpp", "actors/inner.hpp"):
            for listed in ([], PROJECT):
                with self.subTest(file, listed=bool(listed)):
                    self.assertEqual(self.checks_that_find(STATIC, file, listed),
                                     {"clang-diagnostic-exit-time-destructors"})
        self.assertEqual(self.checks_that_find(STATIC, "app/main.cpp"), set())

    def test_the_sources_of_a_unit_are_parsed_once(self):
        result = self.tidy(["actors/second.cpp", "actors/inner.hpp", "test/first_test.cpp", "test/second_test.cpp"])
        self.assertEqual(result.stdout, "clang-tidy: 4 files are clean, in 2 translation units\n")

    def test_an_empty_selection_is_not_called_clean(self):
        self.assertIn("no file was checked", self.tidy([]).stdout)


if __name__ == "__main__":
    unittest.main()
