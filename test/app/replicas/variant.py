#!/usr/bin/python3
"""The tutorial's replica without its bug, but with the changes that the name of a link to this file lists.

`double-vote+renamed` plants one bug, and gives all messages and fields meaningless names. `correct` changes nothing.
A change is a list of pairs of old and new source text.
"""

import json
import os
import sys

COMMIT = "index = stored[-self.majority]"
MAY_VOTE = 'if is_up_to_date and self.voted_for in (None, message["src"]):'
PROPOSE = "# Gets go through the log too, so that a deposed leader cannot answer them."
READ_LOCALLY = 'if request["type"] == "get"%s: return self.send(request["src"], "ok", MID=request["MID"], **self.execute(request))'
QUEUE = "self.queued.append(request)"
TRANSMIT = 'self.transmit({"src"'

BUGS = {
    "ack-before-majority": [(COMMIT, "index = stored[self.majority]")],
    "leader-without-majority": [('self.count_supporter(message["src"]):', "True:")],
    "double-vote": [(MAY_VOTE, "if is_up_to_date:")],
    "vote-for-stale-log": [("if is_up_to_date and ", "if ")],
    "stale-term-accepted": [('if message["term"] == self.term:', 'if message["term"] == self.term or message["type"] == "append":')],
    "unchecked-commit": [('index = message["prev_index"]',
                          'index = message["prev_index"]; self.commit(min(message["commit_index"], len(self.log) - 1))')],
    "read-before-commit": [(PROPOSE, READ_LOCALLY % ' and self.log[self.commit_index]["term"] < self.term')],
    "read-by-deposed-leader": [(PROPOSE, READ_LOCALLY % ' and self.log[self.commit_index]["term"] == self.term'),
                               ("def replicate(self):", "def replicate(self):\n        self.reset_election_timer()")],
    "votes-ignored": [("            self.become_leader()", "            pass")],
    "fails-while-leaderless": [(QUEUE, 'self.send(request["src"], "fail", MID=request["MID"]) if self.leader == NO_LEADER else ' + QUEUE)],
    "stale-redirects": [(QUEUE, "self.redirect(request)")],
    "election-churn": [("(0.3, 0.6)", "(0.15, 0.3)")],
    "slow-repair": [("MAX_ENTRIES = 50", "MAX_ENTRIES = 1"), ("if len(self.log) - index > MAX_ENTRIES:", "if False:")],
    "needless-messages": [("HEARTBEAT_INTERVAL = 0.1", "HEARTBEAT_INTERVAL = 0.03")],
    # Subtler ways to break the same rules.
    "forgets-vote": [('self.role, self.leader = "follower", message["src"]',
                      'self.role, self.leader, self.voted_for = "follower", message["src"], None'),
                     ('self.log.append({"term": self.term, "request": None})', "")],
    "counts-old-votes": [('if message["term"] == self.term:', 'if message["term"] == self.term or message["type"] == "vote":')],
    "counts-refusals": [(MAY_VOTE, 'if self.term > 1: self.send(message["src"], "vote", term=self.term, success=False)\n        el' + MAY_VOTE),
                        ('"vote", term=self.term)', '"vote", term=self.term, success=True)')],
    "compares-lengths": [('message["last_entry"] >= self.last_entry()', 'message["last_entry"][1] >= self.last_entry()[1]')],
    # No rule covers these.
    "never-commits": [(COMMIT, "index = 0")],
    "keeps-first-value": [('self.values[request["key"]] = request["value"]', 'self.values.setdefault(request["key"], request["value"])')],
}


def with_pre_votes(request, reply):
    """`request` and `reply` are the types of the messages. Those of real votes then need the flag."""
    return [("            self.start_election()", f"""
            self.role, self.leader, self.supporters = "hopeful", NO_LEADER, {{self.id}}
            self.reset_election_timer()
            self.send(BROADCAST, "{request}", term=self.term + 1, last_entry=self.last_entry(), trial=True)"""),
            ('        if message["term"] > self.term:', f"""
        if message.get("trial") and "last_entry" in message:
            if message["term"] <= self.term:
                self.send(message["src"], "news", term=self.term)
            elif message["last_entry"] >= self.last_entry():
                self.send(message["src"], "{reply}", term=message["term"], trial=True)
            return
        if message.get("trial"):
            if self.role == "hopeful" and message["term"] == self.term + 1 and self.count_supporter(message["src"]):
                self.start_election()
            return
        if message["term"] < self.term and message["type"] == "append":
            self.send(message["src"], "news", term=self.term)
        if message["term"] > self.term:"""),
            ("    def last_entry(", "    def on_news(self, _): pass\n    def last_entry(")]


def on_the_wire(encode, decode):
    return [("json.dumps(", f"(lambda m: json.dumps({encode}(m)))("), ("json.loads(", f"(lambda m: {decode}(json.loads(m)))(")]


LEGAL = {
    "correct": [],
    "pre-votes": with_pre_votes("request_pre_vote", "pre_vote"),
    "flagged-pre-votes": with_pre_votes("request_vote", "vote"),
    "late-acks": [("self.values = {}", "self.values, self.late = {}, []"),
                  (TRANSMIT, '(self.delay if kind == "append_reply" else self.transmit)({"src"'),
                  ("replica.tick()", "min(replica.tick(), replica.send_late())"),
                  ("    def tick(", """
    def delay(self, message):
        self.late = sorted(self.late + [(time.monotonic() + random.choice([0.01, 0.05, 0.7]), message)], key=lambda item: item[0])
    def send_late(self):
        while self.late and self.late[0][0] <= time.monotonic():
            self.transmit(self.late.pop(0)[1])
        return max(0, self.late[0][0] - time.monotonic()) if self.late else 1
    def tick(""")],
    "encoded": on_the_wire("pack_above(0)", "unpack"),
    "encoded-batches": on_the_wire("pack_above(1)", "unpack"),
    "zero-based": on_the_wire("shift_by(-1)", "shift_by(1)"),
    "fixed-first-leader": [("            self.start_election()", """
            if self.term == 0 and self.id == "0000" and len(self.log) == 1:
                self.reset_election_timer()
                self.become_leader()
            else:
                self.start_election()"""), ("timer(START_DELAY)", 'timer(START_DELAY + (self.id != "0000"))')],
    # Refusals and pre-votes that are easy to mistake for consent.
    "names-its-choice": [('    self.send(message["src"], "vote", term=self.term)',
                          'self.send(message["src"], "vote", term=self.term, voted_for=int(self.voted_for or "-1"))'),
                         ('== "candidate" and ', '== "candidate" and message["voted_for"] == int(self.id) and ')],
    "two-flags": [("success=False,", "success=False, log_ok=False,"), ("success=True,", "success=True, log_ok=True,"),
                  ("# A sender with an older", 'if message["term"] < self.term and message["type"] == "append": '
                   'self.send(message["src"], "append_reply", term=self.term, success=False, log_ok=True, index=1) #')],
    "numbered-phases": with_pre_votes("request_vote", "vote") + on_the_wire("number_phase", "read_phase"),
    "names-itself": [('"leader": self.leader,', '"leader": self.leader if "MID" in fields else self.id,')],
    "renamed": on_the_wire("rename_with(ALIASES)", "rename_with(NAMES)"),
}

NAMES = dict(zip("qwzxjkymhvgf", "request_vote vote append append_reply term last_entry prev_index prev_term entries "
                                 "commit_index success index".split()))
ALIASES = {name: alias for alias, name in NAMES.items()}


def rename_with(names):
    return lambda message: {names.get(name, name): names.get(value, value) if name == "type" else value
                            for name, value in message.items()}


def shift_by(offset):
    return lambda message: {name: value + offset if name.endswith("index") else value for name, value in message.items()}


def pack_above(count):
    return lambda message: {name: json.dumps(value).encode().hex() if name == "entries" and len(value) > count else value
                            for name, value in message.items()}


def number_phase(message):
    phase = 1 if message.pop("trial", False) else 2
    return {**message, "phase": phase} if "vote" in message["type"] else message


def read_phase(message):
    return {**message, "trial": message.get("phase") == 1}


def unpack(message):
    return {name: json.loads(bytes.fromhex(value)) if name == "entries" and isinstance(value, str) else value
            for name, value in message.items()}


with open(os.path.join(os.path.dirname(os.path.realpath(__file__)), "../../../docs/examples/flaky/replica.py")) as example:
    source = example.read().replace("index = stored[self.majority]", COMMIT)
for change in os.path.basename(sys.argv[0]).split("+"):
    for old, new in {**BUGS, **LEGAL}[change]:
        assert source.count(old) == 1, old
        source = source.replace(old, new)
exec(source)
