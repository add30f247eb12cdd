// BullMQ. See test_job_queues.py.
import { openSync, writeSync } from "node:fs";
import { createInterface } from "node:readline";
import { Queue, Worker } from "bullmq";

const connection = { host: "127.0.0.1", port: Number(process.env.REDIS_PORT), db: Number(process.env.REDIS_DATABASE) };
const events = openSync(process.env.EVENTS, "a");
const logError = (error) => console.error(error.message);

if (process.argv[2] === "worker") {
  const run = async (job) => {
    for (const event of ["received", "ran"])
      writeSync(events, `${event} ${job.name} ${Date.now() / 1000}\n`);
  };
  // If the reply that hands a job to a worker is lost, the job stalls: for a minute with BullMQ's defaults.
  new Worker("jobs", run, { connection, concurrency: 5, lockDuration: 15_000, stalledInterval: 5000 }).on("error", logError);
} else {
  const queue = new Queue("jobs", { connection }).on("error", logError);
  for await (const id of createInterface({ input: process.stdin }))
    console.log(await queue.add(id, {}, { removeOnComplete: true }).then(() => "acknowledged", () => "unknown"));
}
