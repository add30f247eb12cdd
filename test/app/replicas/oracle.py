"""Small programs whose results must be the same on Linux and on virtual time. probe.py runs them; see `compare`.

Each yields what it observes. It starts in a directory that `prepare` has filled before the run.
"""
import errno, fcntl, mmap, os, queue, resource, select, shutil, signal, socket, subprocess, sys, tempfile, threading, time

cases = {}
send = None  # probe.py sets it


def case(function):
    cases[function.__name__] = function


def outcome(function, *args, **options):
    try:
        return function(*args, **options)
    except OSError as error:
        return errno.errorcode.get(error.errno, type(error).__name__)


def write(path, text, mode="w"):
    with open(path, mode) as file:
        file.write(text)


def read(path):
    with open(path) as file:
        return file.read()


def tree():
    """Describes everything below the working directory."""
    paths = sorted(os.path.join(top, name) for top, folders, files in os.walk(".") for name in folders + files)
    return [(path, oct(os.lstat(path).st_mode), outcome(read, path)) for path in paths]


def prepare():
    for name in cases:
        os.makedirs(name + "/data/deep")
        write(name + "/file", "old")
        write(name + "/data/log", "old")
        for link, target in ("alias", "data"), ("deep", "data/deep"), ("link", "file"), ("dangling", "missing"):
            os.symlink(target, name + "/" + link)


def in_thread(function):
    thread = threading.Thread(target=function)
    thread.start()
    return thread


def in_child(function):
    child = os.fork()
    if child == 0:
        os._exit(function() or 0)
    return child


# Clocks


@case
def sending_takes_time():
    before = time.time(), time.monotonic_ns()
    send("ignore")
    yield time.time() > before[0], time.monotonic_ns() > before[1]


@case
def sleeping_uses_no_cpu():
    clocks = time.process_time, time.thread_time, lambda: os.times()[0], lambda: resource.getrusage(0)[0]
    before = [clock() for clock in clocks]
    time.sleep(0.4)
    yield [clock() - start < 0.2 for clock, start in zip(clocks, before)]


@case
def spinning_uses_cpu():
    for clock in time.process_time, time.thread_time:
        start, end = time.monotonic(), clock() + 0.02
        while clock() < end:
            pass
        yield time.monotonic() - start > 0.01


@case
def unknown_clock():
    yield outcome(time.clock_gettime, 99)


@case
def alarm_interrupts_sleep():
    signal.signal(signal.SIGALRM, signal.default_int_handler)
    try:
        signal.setitimer(signal.ITIMER_REAL, 0.01)
        time.sleep(20)
    except KeyboardInterrupt:
        yield signal.getitimer(signal.ITIMER_REAL)


# Files. After each case, the whole directory is compared too.


@case
def write_through_new_link():
    os.symlink(os.path.abspath("file"), "absolute")
    os.symlink("data/log", "relative")
    yield write("absolute", "new"), write("relative", "+new", "a")


@case
def write_through_old_links():
    for path in "alias/log", "alias/new", "link", "dangling", "deep/../beside":
        yield write(path, "+new", "a")


@case
def write_through_proc():
    with open("file") as file:
        yield write("/dev/fd/%d" % file.fileno(), "new"), write("/proc/self/cwd/data/log", "new")


@case
def reader_sees_append():
    with open("file", "rb", buffering=0) as reader:
        yield reader.read(2), write("file", "+new", "a"), reader.read()


@case
def reader_keeps_replaced_file():
    with open("file") as replaced, open("data/log") as removed:
        write("draft", "new")
        yield os.replace("draft", "file"), os.remove("data/log"), replaced.read(), removed.read()


@case
def links_are_moved_and_removed_themselves():
    yield os.rename("link", "moved"), os.remove("alias"), os.readlink("moved")
    yield os.link("file", "hard"), write("hard", "new")


@case
def errors_of_paths():
    os.symlink("loop", "loop")
    yield outcome(os.rmdir, "deep/")
    for function in read, os.mkdir, os.rmdir, lambda path: write(path, "", "x"), os.remove:
        for path in "loop", "file/", "file/x", "file/../file", "missing/x", "missing/../file", "data", "dangling", "":
            yield outcome(function, path)


@case
def attributes():
    modified = os.stat("file").st_mtime_ns
    with open("file") as file:
        yield os.fchmod(file.fileno(), 0o600), os.stat("file").st_mtime_ns == modified
    yield os.utime("alias/log", (1, 2)), os.stat("data/log").st_mtime, os.truncate("link", 1)


@case
def directory_is_listed_twice():
    write("data/new", "new")
    directory = os.open("data", os.O_RDONLY)
    yield sorted(os.listdir(directory)), sorted(os.listdir(directory))


@case
def directories_are_replaced():
    yield shutil.move("data", "moved"), os.makedirs("data/inner")
    os.chdir("alias/inner")
    yield os.getcwd().split("/")[-2:], write("../../file", "new"), os.chdir("../..")


@case
def mapped_and_temporary_files():
    with open("file", "r+b") as file, mmap.mmap(file.fileno(), 0) as memory, tempfile.TemporaryFile(dir=".") as other:
        memory[:] = b"new"
        yield other.write(b"x"), outcome(os.fsync, 999)


@case
def locks_exclude():
    with open("file", "a") as first, open("link", "a") as second:
        yield [outcome(fcntl.flock, file, fcntl.LOCK_EX | fcntl.LOCK_NB) for file in (first, second)]


# Sockets and pipes


@case
def datagram_errors():
    simulator = "127.0.0.1", int(sys.argv[1])
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        yield outcome(udp.bind, simulator), outcome(udp.sendto, bytes(70000), simulator)
        yield outcome(udp.recv, 1, socket.MSG_DONTWAIT), udp.settimeout(0.01), outcome(udp.recv, 1)


@case
def stream_is_larger_than_its_buffer():
    left, right = socket.socketpair()
    sender = in_thread(lambda: (left.sendall(bytes(500000)), left.close()))
    yield len(right.recv(400000, socket.MSG_WAITALL)), len(right.recv(400000, socket.MSG_WAITALL)), sender.join()


@case
def closed_ends():
    reader, writer = os.pipe()
    yield os.read(reader, 0), os.close(reader), outcome(os.write, writer, b"x")
    yield outcome(select.select, [reader], [], [], 0)


# Threads and child processes


@case
def threads_hand_over_in_order():
    items = queue.Queue(1)
    producer = in_thread(lambda: [items.put(i) for i in range(20)])
    yield [items.get() for _ in range(20)], producer.join()


@case
def threads_have_their_own_ids():
    ids = [threading.get_native_id()]
    in_thread(lambda: ids.extend([threading.get_native_id(), os.getpid()])).join()
    yield [each == os.getpid() for each in ids]


@case
def children_report_their_status():
    parent = os.getpid()
    yield os.waitpid(in_child(lambda: 7 if os.getppid() == parent else 1), 0)[1]
    for number in signal.SIGTERM, signal.SIGKILL:
        child = in_child(lambda: time.sleep(20))
        yield os.waitpid(child, os.WNOHANG), os.kill(child, number), os.waitpid(child, 0) == (child, number)
    yield outcome(os.wait)


@case
def children_share_files():
    write("script", "#!/bin/sh\ncat file; echo new >alias/log\n")
    os.chmod("script", 0o755)
    # With `cwd`, every Python learns of a failed exec through a pipe. 3.13 would use posix_spawn; see docs/reference/virtual-time.md.
    yield subprocess.check_output("./script"), *(outcome(subprocess.run, name, cwd=".") for name in ("./missing", "./file"))
