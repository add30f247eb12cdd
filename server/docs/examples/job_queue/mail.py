"""A Celery application on the cluster of `scripts/run cluster`. See server/docs/recipes/job-queue.md."""

import sys

from celery import Celery
from redis import RedisError, Sentinel

SENTINELS = [("127.0.0.1", 27001), ("127.0.0.1", 27002), ("127.0.0.1", 27003)]

app = Celery("mail", broker=[f"sentinel://{host}:{port}" for host, port in SENTINELS])
app.conf.broker_transport_options = {"master_name": "mymaster"}
app.conf.task_acks_late = True  # A job stays in the broker until it has run.

store = Sentinel(SENTINELS).master_for("mymaster")


@app.task(autoretry_for=[RedisError], retry_backoff=True)
def send(number):
    store.sadd("sent", number)  # A job can run twice, so it must be idempotent.


if __name__ == "__main__":
    count = int(sys.argv[1])
    for number in range(count):
        send.delay(number)
    print(f"queued {count} jobs")
