import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";

const firstPort = 24_000;
const portCount = 3_000;

/**
 * Claims a TCP port until this process ends, by binding the UDP port of the same number. Resolves to false if either is
 * in use.
 */
async function claim(port) {
  const marker = createSocket("udp4").unref();
  try {
    await once(marker.bind(port, "127.0.0.1"), "listening");
    const listener = createServer().listen(port);
    await once(listener, "listening");
    await once(listener.close(), "close");
    return true;
  } catch (error) {
    marker.close();
    if (error.code !== "EADDRINUSE")
      throw error;
    return false;
  }
}

/**
 * Resolves to `count` free TCP ports, which no other caller gets while this process runs. They are below Linux's
 * ephemeral range, so that neither `--port 0` nor an outgoing connection takes one before its node has started.
 * Rejects if too few are free.
 */
export async function reservePorts(count) {
  const ports = [];
  const start = randomInt(portCount);
  for (let tried = 0; ports.length < count; tried++) {
    if (tried === portCount)
      throw new Error(`fewer than ${count} of the ${portCount} ports from ${firstPort} on are free`);
    const port = firstPort + (start + tried) % portCount;
    if (await claim(port))
      ports.push(port);
  }
  return ports;
}
