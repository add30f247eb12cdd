// Sends one large pipeline with ioredis, and prints a hash of the replies. See ../harness/test_bulk_clients.py.
//
//   node bulk.mjs PORT writes|reads|both|small MEGABYTES [CA_FILE]
//   node bulk.mjs PORT oversized                                      prints the errors instead
//   node bulk.mjs PORT count                                          increments a key until its input ends, and prints how often
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import Redis from "ioredis";

const [port, shape, megabytes, ca] = process.argv.slice(2);
const client = new Redis(Number(port), "127.0.0.1", ca ? { tls: { ca: readFileSync(ca) } } : {});

if (shape === "oversized") {
  const pairs = Array.from({ length: 20_000 }, (_, n) => [n, "x".repeat(1000)]).flat();
  for (const result of await Promise.allSettled([client.incr("n"), client.set("k", "x".repeat(20e6)), client.mset(pairs)]))
    console.log(result.reason?.message ?? result.value);
} else if (shape === "count") {
  let count = 0;
  for (process.stdin.resume(); !process.stdin.readableEnded; count += 10) {
    await Promise.all(Array.from({ length: 10 }, () => client.incr("counter")));
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  console.log(count);
} else {
  const pipeline = client.pipeline();
  for (let n = 0; n < megabytes * { writes: 1000, reads: 1000, both: 100, small: 20_000 }[shape]; ++n) {
    const key = String(n).padStart(200, "0");
    if (shape === "writes" || shape === "both") pipeline.set(key, key.repeat(shape === "writes" ? 5 : 50));
    if (shape === "reads" || shape === "both") pipeline.get(key);
    if (shape === "small") pipeline.incrby(n % 1000, 1e12);
  }
  const hash = createHash("sha1");
  for (const [error, reply] of await pipeline.exec()) {
    if (error) throw error;
    hash.update(`${reply}\n`);
  }
  console.log(hash.digest("hex"));
}
client.disconnect();
