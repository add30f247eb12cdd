import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";

async function listen(address) {
  const listener = createServer().listen(address).unref();
  await once(listener, "listening");
  return listener;
}

/**
 * Resolves to `count` free TCP ports, which no other caller gets while this process runs. They are below Linux's
 * ephemeral range, so that neither `--port 0` nor an outgoing connection takes one before its node has started.
 */
export async function reservePorts(count) {
  const ports = [];
  while (ports.length < count) {
    const port = randomInt(24_000, 27_000);
    try {
      await listen(`\0troupe-test-port-${port}`);
      await once((await listen(port)).close(), "close");
      ports.push(port);
    } catch (error) {
      if (error.code !== "EADDRINUSE")
        throw error;
    }
  }
  return ports;
}
