#!/usr/bin/env python3
"""A node for Maelstrom's lin-kv workload: the corrected Raft of docs/examples/flaky behind an adaptor.

The name of a link to it can add changes of variant.py, as in `node+relays`.
With "stale", every node answers reads from its own state.
"""

import json
import os
import select
import sys

sys.dont_write_bytecode = True
import variant

NAME = os.path.basename(sys.argv[0])
KEY_DOES_NOT_EXIST, PRECONDITION_FAILED = 20, 22

example = {"__name__": "example"}
exec(variant.source_of(NAME.partition("+")[2] or "correct"), example)


def transmit(message):
    body = {name: value for name, value in message.items() if name not in ("src", "dst", "leader")}
    if body["type"] == "ok":
        body = {"in_reply_to": body["MID"], **body["reply"]}
    print(json.dumps({"src": message["src"], "dest": message["dst"], "body": body}), flush=True)


class Node(example["Replica"]):
    def send(self, dst, kind, **fields):
        for receiver in self.peers if dst == example["BROADCAST"] else [dst]:
            super().send(receiver, kind, **fields)

    def receive(self, message):
        if message["type"] == "read" and "stale" in NAME:
            self.send(message["src"], "ok", MID=message["msg_id"], **self.execute(message))
        elif message["type"] in ("read", "write", "cas"):
            self.on_request({"MID": message["msg_id"], **message})
        elif message["type"] == "forward":
            self.on_request(message["request"])
        else:
            super().receive(message)

    def redirect(self, request):
        if self.role == "leader":
            self.on_request(request)
        else:
            self.send(self.leader, "forward", request=request)

    def execute(self, request):
        kind, key = request["type"], request["key"]
        if kind != "write" and key not in self.values:
            return {"reply": {"type": "error", "code": KEY_DOES_NOT_EXIST}}
        if kind == "read":
            return {"reply": {"type": "read_ok", "value": self.values[key]}}
        if kind == "cas" and self.values[key] != request["from"]:
            return {"reply": {"type": "error", "code": PRECONDITION_FAILED}}
        if key not in self.values or "keeps-first-value" not in NAME:
            self.values[key] = request["to" if kind == "cas" else "value"]
        return {"reply": {"type": kind + "_ok"}}


def main():
    example["print"] = lambda text, **_: print(text, file=sys.stderr)  # Standard output is the network.
    node, unread = None, b""
    while True:
        if not select.select([0], [], [], node.tick() if node else None)[0]:
            continue
        received = os.read(0, 65536)
        if not received:
            return
        *lines, unread = (unread + received).split(b"\n")
        for message in map(json.loads, lines):
            body = message["body"]
            if body["type"] == "init":
                node = Node(body["node_id"], [peer for peer in body["node_ids"] if peer != body["node_id"]], transmit)
                node.send(message["src"], "init_ok", in_reply_to=body["msg_id"])
            else:
                node.receive({"src": message["src"], **body})


main()
