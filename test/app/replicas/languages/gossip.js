#!/usr/bin/env node
// Sends random numbers at random times, and counts what arrives. See scripts/replay-languages.
const crypto = require("node:crypto");
const socket = require("node:dgram").createSocket("udp4");
const [port, id, ...peers] = process.argv.slice(2);

function post(dst, fields) {
  socket.send(JSON.stringify({ src: id, dst, leader: "FFFF", ...fields }), Number(port), "localhost");
}

let received = 0;
function gossip() {
  const peer = peers[Math.floor(Math.random() * peers.length)];
  post(peer, { type: "gossip", received, number: crypto.randomUUID(), time: Date.now(), pid: process.pid });
  setTimeout(gossip, 100 + Math.random() * 100);
}

socket.on("message", (message) => (received += message.length));
post("FFFF", { type: "hello" });
setTimeout(gossip, 100);
