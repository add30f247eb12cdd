#!/usr/bin/env python3
"""A Raft key-value store for the course's simulator: replica.py PORT ID PEER...

One line of this file is wrong, so it sometimes loses a write. docs/diagnose.md shows how to find that line.
Section numbers refer to the Raft paper. The state is in memory only, so a replica must not restart.
"""

import json
import random
import select
import socket
import sys
import time

BROADCAST = NO_LEADER = "FFFF"
HEARTBEAT_INTERVAL = 0.1
ELECTION_TIMEOUT = (0.3, 0.6)
START_DELAY = 1.5  # The simulator counts a peer as dead if a message arrives before it has started.
MAX_ENTRIES = 50  # per message, which must fit into a datagram


class Replica:
    def __init__(self, replica_id, peers, transmit):
        self.id, self.peers, self.transmit = replica_id, peers, transmit
        self.majority = (len(peers) + 1) // 2 + 1
        self.role, self.leader = "follower", NO_LEADER
        self.term, self.voted_for = 0, None
        self.log = [{"term": 0, "request": None}]  # Real entries begin at index 1.
        self.commit_index = 0
        self.values = {}
        self.queued = []  # requests that wait until a leader is known to be alive
        self.proposed = []  # entries that this replica appended as the leader, and has not seen committed
        self.supporters = set()  # who voted for this candidate, or has recently replied to this leader
        self.next_index, self.match_index = {}, {}
        self.heartbeat_deadline = 0
        self.reset_election_timer(START_DELAY)

    def send(self, dst, kind, **fields):
        self.transmit({"src": self.id, "dst": dst, "leader": self.leader, "type": kind, **fields})

    def receive(self, message):
        if message["type"] in ("get", "put"):
            self.on_request(message)
            return
        if message["term"] > self.term:
            self.term, self.voted_for = message["term"], None
            self.role, self.leader = "follower", NO_LEADER
        # A sender with an older term learns of the new one from the next heartbeat or election.
        if message["term"] == self.term:
            getattr(self, "on_" + message["type"])(message)

    def tick(self):
        """Acts on the timers that have expired, and returns the seconds until the next one does."""
        now = time.monotonic()
        if now >= self.election_deadline:
            self.start_election()
        if self.role != "leader":
            return self.election_deadline - now
        if now >= self.heartbeat_deadline:
            self.replicate()
        return min(self.election_deadline, self.heartbeat_deadline) - now

    # Elections (5.2)

    def reset_election_timer(self, delay=0):
        self.election_deadline = time.monotonic() + delay + random.uniform(*ELECTION_TIMEOUT)

    def last_entry(self):
        return [self.log[-1]["term"], len(self.log) - 1]

    def start_election(self):
        self.role, self.leader = "candidate", NO_LEADER
        self.term, self.voted_for = self.term + 1, self.id
        self.supporters = {self.id}
        self.reset_election_timer()
        self.send(BROADCAST, "request_vote", term=self.term, last_entry=self.last_entry())

    def on_request_vote(self, message):
        is_up_to_date = message["last_entry"] >= self.last_entry()  # 5.4.1
        if is_up_to_date and self.voted_for in (None, message["src"]):
            self.voted_for = message["src"]
            self.reset_election_timer()
            self.send(message["src"], "vote", term=self.term)

    def on_vote(self, message):
        if self.role == "candidate" and self.count_supporter(message["src"]):
            self.become_leader()

    def count_supporter(self, peer):
        """Returns whether `peer` completes a majority. If so, the count and the election timer start again."""
        self.supporters.add(peer)
        if len(self.supporters) < self.majority:
            return False
        self.supporters = {self.id}
        self.reset_election_timer()
        return True

    def become_leader(self):
        print(f"leader of term {self.term}", flush=True)
        self.role, self.leader = "leader", self.id
        self.next_index = {peer: len(self.log) for peer in self.peers}
        self.match_index = {peer: 0 for peer in self.peers}
        # Inherited entries commit only together with one of this term (5.4.2).
        self.log.append({"term": self.term, "request": None})
        self.replicate()
        while self.queued:
            self.on_request(self.queued.pop(0))

    # Replication (5.3)

    def replicate(self):
        self.heartbeat_deadline = time.monotonic() + HEARTBEAT_INTERVAL
        for peer in self.peers:
            self.send_entries(peer)

    def send_entries(self, peer):
        first = self.next_index[peer]
        self.send(peer, "append", term=self.term, prev_index=first - 1, prev_term=self.log[first - 1]["term"],
                  entries=self.log[first:first + MAX_ENTRIES], commit_index=self.commit_index)

    def on_append(self, message):
        self.role, self.leader = "follower", message["src"]
        self.reset_election_timer()
        while self.queued:
            self.redirect(self.queued.pop(0))
        index = message["prev_index"]
        if index >= len(self.log) or self.log[index]["term"] != message["prev_term"]:
            self.send(self.leader, "append_reply", term=self.term, success=False, index=min(index, len(self.log)))
            return
        for entry in message["entries"]:
            index += 1
            # A delayed message must not remove later entries, so the log is only cut at a conflict.
            if index == len(self.log) or self.log[index]["term"] != entry["term"]:
                self.log[index:] = [entry]
        self.send(self.leader, "append_reply", term=self.term, success=True, index=index)
        self.commit(min(message["commit_index"], index))

    def on_append_reply(self, message):
        if self.role != "leader":
            return
        peer, index = message["src"], message["index"]
        self.count_supporter(peer)  # A leader that no longer hears from a majority times out like a follower.
        if not message["success"]:
            if self.match_index[peer] < index < self.next_index[peer]:
                self.next_index[peer] = index
                self.send_entries(peer)
        elif index > self.match_index[peer]:
            self.match_index[peer], self.next_index[peer] = index, index + 1
            self.advance_commit_index()
            if len(self.log) - index > MAX_ENTRIES:
                self.send_entries(peer)

    def advance_commit_index(self):
        stored = sorted([len(self.log) - 1, *self.match_index.values()])
        index = stored[self.majority]
        if self.log[index]["term"] == self.term:  # 5.4.2
            self.commit(index)

    # Clients (8)

    def on_request(self, request):
        if self.role != "leader":
            self.queued.append(request)  # An immediate redirect could name a dead leader, again and again.
            return
        # Gets go through the log too, so that a deposed leader cannot answer them.
        self.log.append({"term": self.term, "request": request})
        self.proposed.append(self.log[-1])
        self.replicate()

    def commit(self, index):
        while self.commit_index < index:
            self.commit_index += 1
            entry = self.log[self.commit_index]
            if entry["request"]:
                result = self.execute(entry["request"])
                # The leader also answers for inherited entries: their clients may still be waiting.
                if self.role == "leader":
                    self.send(entry["request"]["src"], "ok", MID=entry["request"]["MID"], **result)
            if entry in self.proposed:
                self.proposed.remove(entry)
            # An entry that was overwritten here can still commit elsewhere, until one of a later term has.
            while self.proposed and self.proposed[0]["term"] < entry["term"]:
                self.redirect(self.proposed.pop(0)["request"])

    def execute(self, request):
        if request["type"] == "get":
            return {"value": self.values.get(request["key"], "")}
        self.values[request["key"]] = request["value"]
        return {}

    def redirect(self, request):
        self.send(request["src"], "redirect", MID=request["MID"])


def main(port, replica_id, *peers):
    # Unlike the default seed, this one leads to the same simulated run in every version of Python.
    random.seed(f"{replica_id} {int(time.time())}")
    sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    simulator = ("127.0.0.1", int(port))
    replica = Replica(replica_id, peers, lambda message: sock.sendto(json.dumps(message).encode(), simulator))
    replica.send(BROADCAST, "hello")
    while True:
        if select.select([sock], [], [], replica.tick())[0]:
            replica.receive(json.loads(sock.recv(65535)))


if __name__ == "__main__":
    main(*sys.argv[1:])
