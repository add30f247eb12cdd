#!/usr/bin/env python3
"""The minimal replica of docs/simulator.md. The name of the link that starts it selects a defect."""

import json
import os
import socket
import sys
import threading
import time

defect = os.path.basename(sys.argv[0])
port, me, peers = int(sys.argv[1]), sys.argv[2], sys.argv[3:]
leader = min(peers + [me])
values = {}
messages = 0
sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)


def send(to, kind, **fields):
    message = {"src": me, "dst": to, "leader": "FFFF" if defect == "names-no-leader" else leader, "type": kind, **fields}
    sock.sendto(json.dumps(message).encode(), ("127.0.0.1", port))


if defect == "throws":
    sys.exit("Error: no such module\n" + "\tat Main.run(Main.java:1)\n" * 40)
send("FFFF", "hello")
started = time.time()
while True:
    m = json.loads(sock.recv(65535))
    messages += 1
    if defect == "mute" or (defect == "ignores-gets" and m["type"] == "get"):
        continue
    if defect == "hesitates" and time.time() < started + 2.5:
        send(m["src"], "fail", MID=m["MID"])
        continue
    if defect == "hesitates" and m["type"] == "put":
        print("put at", time.time() - started)
    if defect == "forgets" and messages % 60 == 0:
        values.clear()
    if defect == "raises" and me == leader:
        for line in range(20):
            print("message", messages, "line", line)
        if messages == 100:
            raise ValueError("the hundredth message")
    if defect == "floods" and messages == 150:
        while True:
            send("FFFF", "copy", key="", value="")
    if defect == "blocks" and messages == 100 and me == leader:
        threading.Event().wait()
    while defect == "greets" and messages == 100 and me == leader:
        send("FFFF", "hello")
    if m["type"] == "copy":
        values[m["key"]] = m["value"]
    elif leader != me and defect != "names-no-leader":
        send(m["src"], "redirect", MID=m["MID"])
    elif m["type"] == "get":
        send(m["src"], "ok", MID=m["MID"], value=values.get(m["key"], ""))
    else:
        values[m["key"]] = m["value"]
        send("FFFF", "copy", key=m["key"], value=m["value"])
        send(m["src"], "ok", MID=m["MID"])
