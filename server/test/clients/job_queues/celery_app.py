"""Celery with late acknowledgements, as in the recipe. See test_job_queues.py."""
import contextlib
import functools
import os
import re
import socket
import sys

import redis
from celery import Celery
from kombu.transport import redis as transport

from python_app import SENTINEL_PORTS, URL, produce, report

app = Celery("jobs", broker=[f"sentinel://127.0.0.1:{port}" for port in SENTINEL_PORTS] or URL)
app.conf.task_acks_late = True
# By default, an unacknowledged job returns after an hour, and a worker looks for such jobs every 100 seconds. If its
# connection breaks while it looks, no worker looks again for five minutes.
app.conf.broker_transport_options = {"visibility_timeout": 15, "unacked_mutex_expire": 5, "master_name": "mymaster"}
transport.QoS.restore_visible = functools.partialmethod(transport.QoS.restore_visible, interval=1)


@app.task(name="run")
def run(job):
    report("ran", job)


def reporting_deliver(self, message, queue, deliver=transport.Transport._deliver):
    """Kombu calls this with the reply to BRPOP, before it records the job as unacknowledged."""
    if job := message["headers"].get("id"):
        report("received", job)
    try:
        deliver(self, message, queue)
    except Exception as error:
        report("dropped", job, f"because it could not record it: {error!r}")
        raise
    report("recorded", job)


def reporting_disconnect(self, *arguments, disconnect=redis.Connection.disconnect):
    """A worker that loses one connection closes the others, also with a reply to BRPOP that it has not read."""
    if self._sock and self.pid == os.getpid():
        unread = b""
        with contextlib.suppress(OSError):
            self._sock.shutdown(socket.SHUT_WR)
            self._sock.settimeout(0.5)
            while received := self._sock.recv(1 << 16):
                unread += received
        for job in re.findall(rb'"id": "(job-\d+)"', unread):
            report("received", job.decode())
            report("dropped", job.decode(), f"by closing its connection to port {self.port} with the reply unread")
    disconnect(self, *arguments)


if sys.argv[1:] == ["worker"]:
    redis.Connection.disconnect = reporting_disconnect
    transport.Transport._deliver = reporting_deliver
    app.worker_main(["worker", "--concurrency=2", f"--hostname=worker-{os.getpid()}", "--without-gossip",
                     "--without-mingle", "--without-heartbeat"])
else:
    produce(lambda job: run.apply_async([job], task_id=job))
