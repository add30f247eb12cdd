"""Runs the examples of Markdown pages. scripts/examples starts it, with the pages as arguments.

Every code block must be indented by four spaces, and is by default a transcript: each line that begins
with "$ " is a command, and the lines after it are its output on a terminal. A backslash continues a
command. In the output, a line "..." stands for any number of lines, and " ..." for the rest of a line.

The commands of a page run in order, each in a new shell, in a temporary directory that looks like a
built clone. Comments directly before a block change how it is checked:

    <!-- example: varies REGEX -->  ignores what REGEX matches, such as a time or which node leads
    <!-- example: retry -->         repeats each command until its output matches, as a reader would
    <!-- example: status N -->      expects the exit status N instead of 0
    <!-- example: background -->    waits for the output, and leaves the command running
    <!-- example: file PATH -->     the block is an excerpt of that file, apart from white space
    <!-- example: skip REASON -->   does not check the block
"""

import contextlib
import dataclasses
import os
import pathlib
import pty
import re
import select
import signal
import subprocess
import sys
import tempfile
import textwrap
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
TIMEOUT_SECONDS = 150  # for each command, with its retries
DIRECTIVES = r"retry|background|status \d+|(?:varies|file|skip) .+"


class Failure(Exception):
    pass


@dataclasses.dataclass
class Block:
    line_number: int
    directives: dict
    lines: list


def parse_directive(line):
    match = re.fullmatch(f"<!-- example: ({DIRECTIVES}) -->", line)
    if not match:
        raise Failure(f"unknown or incomplete directive: {line}")
    name, _, argument = match[1].partition(" ")
    return {name: argument}


def parse_blocks(text):
    blocks, directives, is_in_block = [], {}, False
    for number, line in enumerate(text.splitlines(), 1):
        if line.lstrip().startswith(("```", "~~~")):
            raise Failure(f"line {number}: a fenced block would not be checked; indent it instead")
        if line.startswith("    ") or (is_in_block and not line):
            if not is_in_block:
                blocks.append(Block(number, directives, []))
            blocks[-1].lines.append(line[4:])
            directives, is_in_block = {}, True
        elif line.startswith("<!-- example"):
            directives, is_in_block = directives | parse_directive(line), False
        elif line:
            directives, is_in_block = {}, False
    return blocks


def parse_transcript(block):
    """Returns pairs of a command and its expected output."""
    before, *steps = re.split(r"^\$ ", "\n".join(block.lines) + "\n", flags=re.M)
    if before:
        raise Failure('the block neither begins with "$ ", nor has a directive "file" or "skip"')
    return [re.split(r"(?<!\\)\n", step, maxsplit=1) for step in steps]


def matches(expected, actual, varies=None):
    def normalize(text):
        text = re.sub(varies, "", text) if varies else text
        return [line.rstrip() for line in text.strip("\n").splitlines()]

    def to_regex(line):
        if line == "...":
            return r"(?:.*\n)*?"
        return re.escape(line[:-4]) + r".*\n" if line.endswith(" ...") else re.escape(line) + r"\n"

    pattern = "".join(map(to_regex, normalize(expected)))
    return re.fullmatch(pattern, "".join(line + "\n" for line in normalize(actual))) is not None


def check_excerpt(block):
    def unindent(lines):
        return "\n".join(line.strip() for line in lines if line.strip())

    path = block.directives["file"]
    source = (ROOT / path).read_text().splitlines()
    if not matches(unindent(["...", *block.lines, "..."]), unindent(source)):
        raise Failure(f"the block is not an excerpt of {path}")


class Process:
    """A shell command on a terminal of its own, because redis-cli formats its replies only there."""

    def __init__(self, command, directory):
        self.terminal, child_end = pty.openpty()
        self.received = b""
        self.is_at_end = False
        self.shell = subprocess.Popen(["sh", "-c", command], cwd=directory, start_new_session=True,
                                      stdin=subprocess.DEVNULL, stdout=child_end, stderr=child_end)
        os.close(child_end)

    def read_until(self, condition, deadline):
        while not condition() and not self.is_at_end and time.monotonic() < deadline:
            if select.select([self.terminal], [], [], 0.1)[0]:
                try:
                    self.received += os.read(self.terminal, 65536)
                except OSError:  # Linux reports EIO once all writers have closed the terminal.
                    self.is_at_end = True

    def output(self):
        """Returns what a reader sees: no colours, and no lines that were overwritten."""
        text = re.sub(r"\r+\n", "\n", self.received.decode(errors="replace"))
        return re.sub(r"\x1b\[[0-9;]*[A-Za-z]|(?m:^.*\r)", "", text)

    def wait(self, deadline):
        """Returns the exit status, or None if the deadline has passed."""
        self.read_until(lambda: False, deadline)
        with contextlib.suppress(subprocess.TimeoutExpired):
            return self.shell.wait(max(deadline - time.monotonic(), 0.1))

    def close(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.shell.pid, signal.SIGKILL)
        self.shell.wait()
        self.wait(time.monotonic() + 5)  # The shell's children hold their ports until they have exited too.
        os.close(self.terminal)


class Session:
    """The directory and the background processes of one page."""

    def __init__(self, cleanup):
        self.cleanup = cleanup
        self.directory = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="troupe-examples-")))
        for name in ("docs", "scripts", "server", "test", "third_party.cmake"):
            (self.directory / name).symlink_to(ROOT / name)
        (self.directory / "build/release").mkdir(parents=True)
        (self.directory / "build/release/bin").symlink_to(os.environ["TROUPE_BIN"])

    def start(self, command):
        return contextlib.closing(Process(f"export TMPDIR=$PWD; {command}", self.directory))

    def run_in_background(self, command, expected, directives):
        process = self.cleanup.enter_context(self.start(command))

        def is_ready():
            return matches(expected, process.output(), directives.get("varies"))

        process.read_until(is_ready, time.monotonic() + TIMEOUT_SECONDS)
        if process.is_at_end or not is_ready():
            raise mismatch(command, expected, process.output(), "exited" if process.is_at_end else "timed out")

    def run(self, command, expected, directives):
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while True:
            with self.start(command) as process:
                status = process.wait(deadline)
                output = process.output()
            if status == int(directives.get("status", 0)) and matches(expected, output, directives.get("varies")):
                return
            # Stop early enough that the failure shows the output of a whole attempt.
            if "retry" not in directives or time.monotonic() > deadline - 10:
                raise mismatch(command, expected, output, "timed out" if status is None else f"status {status}")
            time.sleep(0.2)

    def check(self, block):
        if "file" in block.directives:
            check_excerpt(block)
        elif "skip" not in block.directives:
            run = self.run_in_background if "background" in block.directives else self.run
            for command, expected in parse_transcript(block):
                run(command, expected, block.directives)


def mismatch(command, expected, actual, outcome):
    shown, printed = (textwrap.indent(text.strip("\n"), "    ") for text in (expected, actual))
    return Failure(f"$ {command}\nThe page shows:\n{shown}\nThe command printed ({outcome}):\n{printed}")


def check_page(page):
    with contextlib.ExitStack() as cleanup:
        session = Session(cleanup)
        for block in parse_blocks(pathlib.Path(page).read_text()):
            try:
                session.check(block)
            except Failure as failure:
                raise Failure(f"block at line {block.line_number}: {failure}") from None


def main(pages):
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit(130))  # The exception runs the cleanup.
    # The pages assume the defaults, and the modules of the examples must not leave caches in the clone.
    for name in list(os.environ):
        if name != "TROUPE_BIN" and re.match(r"TROUPE_|REDISCLI_|(?i:.*_proxy$)", name):
            del os.environ[name]
    os.environ.update(TERM="xterm", PYTHONDONTWRITEBYTECODE="1")
    status = 0
    for page in pages:
        try:
            check_page(page)
            print(f"ok      {os.path.relpath(page)}", flush=True)
        except (Failure, OSError) as failure:
            print(f"FAILED  {os.path.relpath(page)}: {failure}", flush=True)
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
