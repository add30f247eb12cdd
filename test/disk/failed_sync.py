"""Makes a sync fail on a loop device, restarts the program, and checks its writes after a remount.

scripts/failed-sync runs this in network and mount namespaces of its own.
"""

import contextlib
import errno
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import programs
from cluster import Failure

WITHOUT_JOURNAL = "mkfs.ext4 -q -O ^has_journal"
FILE_SYSTEMS = ["mkfs.ext4 -q", "mkfs.xfs -q", "mkfs.btrfs -q"]


def run(*command):
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


class Volume:
    def __init__(self, folder, mkfs):
        self.image, self.root = folder / "image", folder / "volume"
        self.data, self.filler = self.root / "data", self.root / "filler"
        self.root.mkdir()
        run("truncate", "--size=320M", self.image)
        run(*mkfs.split(), self.image)

    @contextlib.contextmanager
    def mounted(self):
        run("mount", "-o", "loop", self.image, self.root)
        try:
            yield
        finally:
            run("umount", self.root)

    def sync(self):
        run("sync", "--file-system", self.root)

    @contextlib.contextmanager
    def failing(self):
        """The loop device cannot write to an immutable image."""
        run("chattr", "+i", self.image)
        try:
            yield
        finally:
            run("chattr", "-i", self.image)

    @contextlib.contextmanager
    def full(self):
        with open(self.filler, "wb") as filler:
            for step in (16 << 20, 1 << 20, 64 << 10, 4 << 10):
                try:
                    while True:
                        os.posix_fallocate(filler.fileno(), os.fstat(filler.fileno()).st_size, step)
                except OSError as error:
                    if error.errno != errno.ENOSPC:
                        raise
        yield
        os.truncate(self.filler, 0)  # a removal would write the directory


def fail_log_sync(program, volume):
    volume.sync()
    with volume.failing():
        try:
            is_acknowledged = program.put("large", "x" * 20_000)
        except Failure:  # it has exited
            is_acknowledged = False
        program.kill()
    if is_acknowledged:
        raise Failure("it has acknowledged a write that the disk has refused")


def fail_directory_sync(program, volume):
    """Leaves the directory as a program does whose sync fails after it has given a segment its name."""
    program.kill()
    segment = max(volume.data.glob("log-*"))
    temporary = segment.rename(segment.with_suffix(".new"))
    volume.sync()
    temporary.rename(segment)
    with volume.failing():
        if subprocess.run(["sync", volume.data], stderr=subprocess.DEVNULL).returncode == 0:
            raise Failure("the sync of the directory has not failed")


def write(program, prefix, count):
    writes = {f"{prefix}{number}": f"value{number}" for number in range(count)}
    if not all(program.put(key, value) for key, value in writes.items()):
        raise Failure("a write has failed")
    return writes


@contextlib.contextmanager
def running(program):
    try:
        program.start()
        yield
    finally:
        program.kill()


def check(program, volume, fail_sync, is_full):
    with volume.mounted(), running(program):
        writes = write(program, "before", 10)
        fail_sync(program, volume)
        with volume.full() if is_full else contextlib.nullcontext():
            program.start()
        writes |= write(program, "after", 100)
    with volume.mounted(), running(program):
        if not program.has(writes):
            raise Failure("acknowledged writes are lost")


def passes(kind, binaries, mkfs, fail_sync, is_full):
    title = f"{kind.file}, {mkfs}, {fail_sync.__name__}{', restart on a full disk' if is_full else ''}"
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        volume = Volume(folder, mkfs)
        try:
            check(kind(binaries, str(volume.data), folder / "log"), volume, fail_sync, is_full)
        except Failure as failure:
            print(f"FAILED: {title}: {failure}", *(folder / "log").read_text().splitlines()[-2:], sep="\n    ")
            return False
    print(f"ok: {title}", flush=True)
    return True


def obstacle():
    """Returns why this machine cannot make a loop device fail, or nothing."""
    with tempfile.TemporaryDirectory() as name:
        try:
            volume = Volume(pathlib.Path(name), FILE_SYSTEMS[0])
            with volume.mounted(), volume.failing():
                return None
        except (OSError, subprocess.CalledProcessError) as error:
            return error


def is_supported(mkfs):
    program = mkfs.split()[0]
    if shutil.which(program) and program.removeprefix("mkfs.") in pathlib.Path("/proc/filesystems").read_text().split():
        return True
    print(f"skipped: {mkfs}, because this machine lacks that program or file system")
    return False


def main(binaries, *files):
    if reason := obstacle():
        print(f"skipped, and nothing was checked: {reason}")
        return 77
    cases = [(mkfs, fail_log_sync) for mkfs in FILE_SYSTEMS if is_supported(mkfs)]
    cases.append((WITHOUT_JOURNAL, fail_directory_sync))  # with a journal, the file system itself stops
    results = [passes(kind, binaries, mkfs, fail_sync, is_full)
               for kind in (programs.Node, programs.Replica, programs.Server) if kind.file in files
               for mkfs, fail_sync in cases for is_full in (False, True)]
    print(f"{sum(results)} of {len(results)} passed")
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
