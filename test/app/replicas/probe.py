#!/usr/bin/env python3
"""A replica for process_cluster_test.cpp. For each message `{name}`, it calls that function and sends `{result}`."""
import asyncio, fcntl, itertools, logging, os, queue, random, select, selectors, shutil, signal, socket
import subprocess, sys, threading, time

transport = os.environ["PROBE_TRANSPORT"]
if transport == "datagram":
    sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    sock.bind(("localhost", 0))
elif transport != "standard_io":
    sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM if transport == "stream" else socket.SOCK_SEQPACKET)
    sock.connect(sys.argv[1])
os.chdir(os.environ["PROBE_DIRECTORY"])
lines = sys.stdin if transport == "standard_io" else sock.makefile() if transport == "stream" else None


def send(value):
    text = "{%s}" % (value,)
    if transport == "standard_io":
        print(text, flush=True)
    elif transport == "datagram":
        sock.sendto(text.encode(), ("localhost", int(sys.argv[1])))
    else:
        sock.sendall(text.encode() + (b"\n" if transport == "stream" else b""))


def receive():
    return (lines.readline() if lines else sock.recv(65535).decode()).strip("{}\n")


def ping():
    print("pinged", file=sys.stderr)
    return "pong"


def spawned_event():
    """The child is a new program, so it maps the event's semaphores at other addresses."""
    program = """import multiprocessing, time
context = multiprocessing.get_context("spawn")
event, start = context.Event(), time.time()
context.Process(target=exec, args=("import time; time.sleep(1); event.set()", {"event": event})).start()
print(event.wait(5), round(time.time() - start))"""
    return subprocess.check_output([sys.executable, "-c", program], text=True).strip()


def attempt(function, *args):
    try:
        return function(*args)
    except (OSError, queue.Empty):
        return None


def in_thread(function):
    thread = threading.Thread(target=function, daemon=True)
    thread.start()
    return thread


# Each of these waits for one second.


def wait_sleep():
    time.sleep(1)


def wait_select():
    select.select([sock], [], [], 1)


def wait_selectors():
    with selectors.DefaultSelector() as selector:
        selector.register(sock, selectors.EVENT_READ)
        selector.select(1)


def wait_socket_timeout():
    sock.settimeout(1)
    attempt(receive)
    sock.settimeout(None)


def wait_queue():
    attempt(queue.Queue().get, True, 1)


def wait_timer_thread():
    event = threading.Event()
    threading.Timer(1, event.set).start()
    event.wait()


def wait_join():
    in_thread(wait_sleep).join()


def wait_alarm():
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.alarm(1)
    signal.pause()


def wait_interval_timer():
    ticks = queue.Queue()
    signal.signal(signal.SIGALRM, lambda *_: ticks.put(1))
    signal.setitimer(signal.ITIMER_REAL, 0.25, 0.25)
    while ticks.qsize() < 4:
        time.sleep(0.005)
    signal.setitimer(signal.ITIMER_REAL, 0)


def wait_asyncio():
    async def main():
        await asyncio.sleep(0.5)
        await loop.run_in_executor(None, time.sleep, 0.5)

    loop = asyncio.new_event_loop()
    loop.run_until_complete(main())
    loop.close()


def wait_subprocess():
    subprocess.check_output("sleep 1 | cat", shell=True)


def spin(step):
    end = time.time() + 1
    while time.time() < end:
        step()


def wait_spinning_on_clock():
    spin(lambda: None)


def wait_spinning_on_select():
    spin(lambda: select.select([sock], [sock], [], 0))


def wait_spinning_on_recv():
    spin(lambda: attempt(sock.recv, 100, socket.MSG_DONTWAIT))


def wait_spinning_beside_thread():
    thread = in_thread(wait_sleep)
    while thread.is_alive():
        time.time()


# Each of these waits for the next message, and returns it.


def receive_spinning():
    while not select.select([sock], [], [], 0)[0]:
        pass
    return receive()


def receive_in_thread():
    inbox = queue.Queue()
    in_thread(lambda: inbox.put(receive()))
    return inbox.get()


def receive_with_asyncio():
    loop = asyncio.new_event_loop()
    sock.setblocking(False)
    data = loop.run_until_complete(loop.sock_recv(sock, 100))
    sock.setblocking(True)
    loop.close()
    return data.decode().strip("{}")


# What differs between two runs on real time.


def random_numbers():
    with open("/dev/urandom", "rb") as device:
        return random.random(), os.urandom(8), device.read(8), hash("text"), os.getpid(), time.time()


def addresses():
    return sys.argv[1:], sock.getsockname(), os.getppid(), time.monotonic(), time.process_time()


def race():
    order = []
    start = threading.Event()
    threads = [in_thread(lambda i=i: start.wait() and order.append(i)) for i in range(6)]
    start.set()
    for thread in threads:
        thread.join()
    return order


def chatter():
    """Sends at random times, and prints a lot in between if the environment says so."""
    for _ in range(5):
        if "PROBE_VERBOSE" in os.environ:
            print("x" * 300000)
            logging.warning("sending")
            with open("log.txt", "a") as log:
                log.write("sending\n")
        in_thread(lambda: time.sleep(random.random()))
        time.sleep(random.random())
        send(time.time())
    return "done"


# Files.


def list_files():
    paths = sorted(os.path.join(folder, name) for folder, _, names in os.walk(".") for name in names)
    return " ".join("%s=%s" % (path[2:], open(path).read()) for path in paths)


def change_files():
    with open("log", "a") as log:
        log.write("+new")
    with open(os.path.abspath("draft"), "w") as draft:
        draft.write("new")
        os.fsync(draft.fileno())
    os.replace("draft", "state")
    os.remove("obsolete")
    attempt(os.rmdir, "kept")
    shutil.rmtree("data")
    os.makedirs("data/deep")
    shutil.copy("data/../kept/file", "data/deep/copy")
    os.chdir("data")
    with open("file", "w") as file:
        file.write(os.path.relpath(os.getcwd(), os.environ["PROBE_DIRECTORY"]))
    os.chdir("..")
    return list_files()


# Linux as the oracle.


def load_oracle():
    sys.dont_write_bytecode = True
    import oracle
    oracle.send = send
    return oracle


def prepare_oracle():
    load_oracle().prepare()


def describe_tree():
    return load_oracle().tree()


def compare():
    """Sends one message for each case of oracle.py."""
    oracle = load_oracle()
    for name, case in oracle.cases.items():
        os.chdir(os.path.join(os.environ["PROBE_DIRECTORY"], name))
        send((name, oracle.outcome(list, case()), oracle.tree()))
    return "done"


# Misbehaviour.


def crash():
    raise RuntimeError("last words")


def segfault():
    os.kill(os.getpid(), signal.SIGSEGV)


def overwrite_shared_memory():
    os.write(os.open(os.environ["TROUPE_VIRTUAL_TIME"], os.O_WRONLY), bytes(4096))
    while True:
        pass


def disconnect():
    os.close(sock.fileno())
    time.sleep(1000)


def stop_reading():
    send("stopped")
    time.sleep(1000)


def loop_forever():
    while True:
        pass


def loop_beside_thread():
    in_thread(wait_sleep)
    loop_forever()


def print_forever():
    while True:
        print("x" * 10000)


def write_one_line_forever():
    while True:
        os.write(1, b"x" * 100000)


def wake_each_other():
    """Returns how often two threads did that in a second."""
    turns, end = [queue.Queue(), queue.Queue()], time.time() + 1
    in_thread(lambda: [turns[0].put(turns[1].get()) for _ in itertools.count()])
    for count in itertools.count():
        turns[1].put(1)
        turns[0].get()
        if time.time() > end or count == 50000:
            return count


def send_forever():
    for number in itertools.count():
        send(number)


def send_times():
    start = time.monotonic_ns()
    for _ in range(60):
        send(time.monotonic_ns() - start)


def send_in_pieces():
    for piece in "{" + "x" * 1000 + "}\n":
        os.write(1, piece.encode())


def lock_twice():
    files = [open("lock", "w"), open("lock", "w")]
    for file in files:
        fcntl.flock(file, fcntl.LOCK_EX)


def change_removed_file():
    with open("old") as file:
        os.remove("old")
        os.fchmod(file.fileno(), 0)


def trace_itself():
    import ctypes
    ctypes.CDLL(None).ptrace(0, 0, 0, 0)


def stop_child():
    subprocess.run("kill -STOP $$", shell=True)


def use_tcp():
    socket.socket().listen()


def send_elsewhere():
    sock.sendto(b"", sock.getsockname())


def daemonize():
    """The daemon holds a lock on the directory for as long as it lives."""
    fcntl.flock(os.open(".", os.O_RDONLY), fcntl.LOCK_EX)
    ready, report = os.pipe()
    if os.fork() == 0:
        os.setsid()
        os.write(report, b"!")
        time.sleep(1000)
    os.read(ready, 1)


def ignore_sigterm():
    signal.signal(signal.SIGTERM, signal.SIG_IGN)


def handle_sigterm():
    def leave(*_):
        time.sleep(0.1)
        print("goodbye")
        sys.exit(0)

    signal.signal(signal.SIGTERM, leave)
    in_thread(lambda: time.sleep(1000))


send("hello")
while True:
    name = receive()
    if name:
        send(globals()[name]())
    else:
        time.sleep(1000)  # the simulator has closed the connection, and SIGTERM follows
