"""Reports the source lines that a Python replica runs in chosen turns. See executed_lines.hpp.

troupe-sim installs this file as sitecustomize.py. It must work in Python 2 and 3, and must not change the run. So it
reads the time from the simulator's shared memory instead of a clock, and only prints, which takes no virtual time.
"""

import mmap
import os
import struct
import sys
import threading


def install():
    # The offset of the turn's time in the shared memory, and then the first and last nanosecond of each period.
    numbers = [int(word) for word in os.environ["TROUPE_LINES"].split()]
    offset, periods = numbers[0], list(zip(numbers[1::2], numbers[2::2]))
    with open(os.environ["TROUPE_VIRTUAL_TIME"], "rb") as state:
        memory = mmap.mmap(state.fileno(), offset + 8, access=mmap.ACCESS_READ)
    library = os.path.dirname(os.__file__)
    turn = {"time": None, "before": 0, "lines": None}

    def on_line(frame, event, _):
        now = memory[offset:offset + 8]
        if now != turn["time"]:
            time = struct.unpack("q", now)[0]
            # A replica that is busy or asleep takes its turn after the period.
            is_wanted = any(first <= time and (time <= last or turn["before"] < first) for first, last in periods)
            turn.update(time=now, before=time, lines=set() if is_wanted else None)
        if turn["lines"] is not None and event == "line":
            line = (frame.f_lineno, frame.f_code.co_name, frame.f_code.co_filename)
            if line not in turn["lines"]:
                turn["lines"].add(line)
                report("%d %s %s" % line)
        return on_line

    def on_call(frame, *_):
        path = frame.f_code.co_filename
        return None if path.startswith((library, "<")) or "-packages" in path else on_line

    report("")
    threading.settrace(on_call)
    sys.settrace(on_call)


def report(text):
    text = "\ntroupe-line:" + text + "\n"
    os.write(2, text if isinstance(text, bytes) else os.fsencode(text))


install()
