"""What the applications of Celery and RQ share. See test_job_queues.py."""
import os
import sys
import time

URL = f"redis://127.0.0.1:{os.environ['REDIS_PORT']}/{os.environ['REDIS_DATABASE']}"
SENTINEL_PORTS = os.environ["SENTINEL_PORTS"].split()
EVENTS = os.open(os.environ["EVENTS"], os.O_WRONLY | os.O_APPEND)


def report(event, job, detail=""):
    os.write(EVENTS, f"{event} {job} {time.time()} {os.getpid()} {detail}\n".encode())


def produce(enqueue):
    for line in sys.stdin:
        try:
            enqueue(line.strip())
            print("acknowledged", flush=True)
        except Exception as error:
            print(f"{line.strip()}: {error!r}", file=sys.stderr)
            print("unknown", flush=True)
