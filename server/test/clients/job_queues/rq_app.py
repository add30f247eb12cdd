"""RQ, with the worker that does not fork for each job. See test_job_queues.py."""
import sys

from redis import Redis
from rq import Queue, SimpleWorker

from python_app import URL, produce, report


class ReportingRedis(Redis):
    def parse_response(self, connection, command_name, **options):
        reply = super().parse_response(connection, command_name, **options)
        if reply and command_name in ("BLPOP", "BLMOVE"):
            report("received", (reply[1] if command_name == "BLPOP" else reply).decode())
        return reply


queue = Queue(connection=ReportingRedis.from_url(URL))
if sys.argv[1:] == ["worker"]:
    SimpleWorker([queue], connection=queue.connection).work(logging_level="WARNING")
else:
    produce(lambda job: queue.enqueue(report, "ran", job, job_id=job, result_ttl=0))
