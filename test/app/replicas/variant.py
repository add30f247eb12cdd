#!/usr/bin/python3 -S
"""The tutorial's replica without its bug, but with the changes that the name of a link to this file lists.

`double-vote+renamed` plants one bug, and gives all messages and fields meaningless names. `correct` changes nothing.
A change is a list of pairs of old and new source text. `variant.py NAME` prints the result.
"""

import json
import os
import sys
import zlib

COMMIT = "index = stored[-self.majority]"
MAY_VOTE = 'if is_up_to_date and self.voted_for in (None, message["src"]):'
PROPOSE = "# Gets go through the log too, so that a deposed leader cannot answer them."
READ_LOCALLY = 'if request["type"] == "get"%s: return self.send(request["src"], "ok", MID=request["MID"], **self.execute(request))'
QUEUE = "self.queued.append(request)"
TRANSMIT = 'self.transmit({"src"'
NEW_TERM = 'if message["term"] > self.term:'
SAME_TERM = 'if message["term"] == self.term:'
UP_TO_DATE = 'message["last_entry"] >= self.last_entry()'
FOLLOW = 'self.role, self.leader = "follower", message["src"]'
PREVIOUS = 'index = message["prev_index"]'
MISMATCH = 'index >= len(self.log) or self.log[index]["term"] != message["prev_term"]'
IS_NEW = 'if index == len(self.log) or self.log[index]["term"] != entry["term"]:'
STORE = "self.log[index:] = [entry]"
MERGE = 'for entry in message["entries"]:'
ACK = "success=True, index=index)"
READ_REPLY = 'peer, index = message["src"], message["index"]'
WIN = 'self.role, self.leader = "leader", self.id'
APPLY = 'result = self.execute(entry["request"])'


def before(line, code):
    """Inserts code at the top level of a method."""
    return line, code + "\n        " + line


def methods(code):
    return "    def last_entry(", code + "\n    def last_entry("


# Legal changes, without which some bugs do no harm.
NO_NO_OP = [('self.log.append({"term": self.term, "request": None})', "")]
NO_CHECK_QUORUM = [("def replicate(self):", "def replicate(self):\n        self.reset_election_timer()")]
TELLS_TERM = [before("# A sender with an older", 'if message["term"] < self.term and message["type"] == "append": '
                     'self.send(message["src"], "append_reply", term=self.term, success=False, index=1)')]
CLAMPS_INDEX = [(READ_REPLY, READ_REPLY + '; index = min(index, len(self.log) - message["success"])')]
FORWARDS = [("self.redirect(self.queued.pop(0))", 'self.send(self.leader, "forward", term=self.term, request=self.queued.pop(0))'),
            methods('    def on_forward(self, message): self.on_request(message["request"])')]

# The rule that names each bug, and its changes. The headings are those of the paper's Figure 2.
BUGS = {
    # State, and the rules for all servers
    "keeps-vote": ("needless-refusal", [('message["term"], None', 'message["term"], self.voted_for')]),
    "forgets-vote": ("double-vote", [(FOLLOW, FOLLOW + "; self.voted_for = None")] + NO_NO_OP),
    "winner-clears-vote": ("double-vote", [(WIN, WIN + "; self.voted_for = None")] + NO_NO_OP),
    "keeps-match-index": ("commit-without-majority", [("{peer: 0 for", "{peer: self.match_index.get(peer, 0) for")]),
    "assumes-match": ("commit-without-majority", [("{peer: 0 for", "{peer: len(self.log) + 1 for"), (COMMIT, COMMIT + "; index = min(index, len(self.log) - 1)"),
                                                  before(READ_REPLY, "self.advance_commit_index()"), ("self.match_index[peer] < index <", "0 < index <")]),
    "leader-ignores-terms": ("term-ignored", [(NEW_TERM, 'if message["term"] > self.term and self.role != "leader":')] + NO_CHECK_QUORUM),
    "ignores-reply-terms": ("term-ignored", [(NEW_TERM, 'if message["term"] > self.term and message["type"] != "append_reply":')] + TELLS_TERM),
    "stays-leader": ("leader-without-majority", [('self.role, self.leader = "follower", NO_LEADER\n        #', 'self.role = self.role if self.role == "leader" else "follower"\n        #')]),
    "applies-last-only": ("skipped-entry", [("self.commit_index += 1", 'self.commit_index = self.commit_index + 1 if self.role == "leader" else index')]),
    "only-leader-applies": ("skipped-entry", [(APPLY, APPLY + ' if self.role == "leader" else {}')]),
    "keeps-first-value": ("skipped-entry", [('self.values[request["key"]] = request["value"]', 'self.values.setdefault(request["key"], request["value"])')]),
    "applies-on-receipt": ("unchecked-commit", [('self.commit(min(message["commit_index"], index))', "self.commit(index)")]),
    # AppendEntries, steps 1 to 5
    "stale-term-accepted": ("stale-term-accepted", [(SAME_TERM, 'if message["term"] == self.term or message["type"] == "append":')]),
    "ignores-prev-term": ("accepted-mismatch", [(MISMATCH, "index >= len(self.log)")]),
    "accepts-gaps": ("accepted-mismatch", [(PREVIOUS, PREVIOUS + '; self.log += [{"term": message["prev_term"], "request": None}] * (index + 1 - len(self.log))')]),
    "checks-beyond-log": ("crash", [(MISMATCH, MISMATCH.replace(">=", ">"))]),
    "keeps-tail": ("kept-conflict", [(STORE, "self.log[index:index + 1] = [entry]")]),
    "never-overwrites": ("kept-conflict", [(IS_NEW, "if index == len(self.log):")]),
    "inserts-entries": ("kept-conflict", [(STORE, "self.log.insert(index, entry)")]),
    "always-cuts": ("dropped-entry", [before(MERGE, "del self.log[max(index, self.commit_index) + 1:]")]),
    "appends-blindly": ("phantom-entry", [(IS_NEW, 'if index < len(self.log) and self.log[index]["term"] == entry["term"]: self.log.append(entry)\n            else:')]),
    "acks-own-length": ("ack-beyond-append", [(ACK, "success=True, index=len(self.log) - 1)")] + NO_NO_OP + CLAMPS_INDEX),
    "unchecked-commit": ("unchecked-commit", [(PREVIOUS, PREVIOUS + '; self.commit(min(message["commit_index"], len(self.log) - 1))')]),
    # RequestVote, steps 1 and 2
    "votes-in-old-term": ("stale-term-accepted", [(SAME_TERM, 'if message["term"] == self.term or message["type"] == "request_vote":')]),
    "double-vote": ("double-vote", [(MAY_VOTE, "if is_up_to_date:")]),
    "vote-for-stale-log": ("vote-for-stale-log", [("if is_up_to_date and ", "if ")]),
    "compares-lengths": ("vote-for-stale-log", [(UP_TO_DATE, 'message["last_entry"][1] >= self.last_entry()[1]')]),
    "compares-terms": ("vote-for-stale-log", [(UP_TO_DATE, 'message["last_entry"][0] >= self.last_entry()[0]')]),
    "wants-longer-log": ("needless-refusal", [(UP_TO_DATE, UP_TO_DATE.replace(">=", ">"))]),
    # Followers
    "old-heartbeat-resets": ("no-campaign", [before(NEW_TERM, 'if message["type"] == "append": self.reset_election_timer()')]),
    "refusal-resets": ("no-campaign", [before(NEW_TERM, 'if message["type"] == "request_vote": self.reset_election_timer()')]),
    "heartbeat-does-not-reset": ("leader-ignored", [(FOLLOW + "\n        self.", FOLLOW + '\n        if message["entries"]: self.')]),
    # Candidates
    "no-vote-for-itself": ("double-vote", [("self.term + 1, self.id", "self.term + 1, None")]),
    "repeats-term": ("double-vote", [("self.term + 1, self.id", "self.term + (self.voted_for in (None, self.id)), self.id")]),
    "candidate-cuts-log": ("dropped-entry", [before('self.role, self.leader = "candidate", NO_LEADER', "del self.log[self.commit_index + 1:]")]),
    "leader-without-majority": ("leader-without-majority", [('self.count_supporter(message["src"]):', "True:")]),
    "counts-old-votes": ("leader-without-majority", [(SAME_TERM, 'if message["term"] == self.term or message["type"] == "vote":')]),
    "counts-refusals": ("leader-without-majority", [
        (MAY_VOTE, 'if self.term > 1: self.send(message["src"], "vote", term=self.term, success=False)\n        el' + MAY_VOTE),
        ('"vote", term=self.term)', '"vote", term=self.term, success=True)')]),
    "votes-ignored": ("votes-ignored", [("            self.become_leader()", "            pass")]),
    "candidate-ignores-leader": ("leader-ignored", [before(FOLLOW, 'if self.role == "candidate": return')]),
    "campaigns-once": ("no-campaign", [("            self.start_election()", '            self.reset_election_timer() if self.role == "candidate" else self.start_election()')]),
    # Leaders
    "election-churn": ("election-churn", [("(0.3, 0.6)", "(0.15, 0.3)")]),
    "rare-heartbeats": ("election-churn", [("HEARTBEAT_INTERVAL = 0.1", "HEARTBEAT_INTERVAL = 0.35")]),
    "winner-cuts-log": ("dropped-entry", [before(WIN, "del self.log[self.commit_index + 1:]")]),
    "answers-last-only": ("unanswered-commit", [('waiting.\n                if self.role == "leader":', 'waiting.\n                if self.role == "leader" and self.commit_index == index:')]),
    "answers-each-reply": ("needless-messages", [before(READ_REPLY, 'self.send_entries(message["src"])')]),
    "never-commits": ("unanswered-commit", [(COMMIT, "index = 0")]),
    "sends-once": ("slow-repair", [("first = self.next_index[peer]", "first, self.next_index[peer] = self.next_index[peer], len(self.log)"),
                                   ("if self.match_index[peer] < index < self.next_index[peer]:", "if False:")]),
    "never-goes-back": ("slow-repair", [("if self.match_index[peer] < index < self.next_index[peer]:", "if False:")]),
    "slow-repair": ("slow-repair", [("MAX_ENTRIES = 50", "MAX_ENTRIES = 1"), ("if len(self.log) - index > MAX_ENTRIES:", "if False:")]),
    "sends-newest-only": ("misplaced-entry", [("self.log[first:first + MAX_ENTRIES]", "self.log[first:][-1:]")]),
    "matches-own-length": ("commit-without-majority", [(READ_REPLY, READ_REPLY + ' if not message["success"] else len(self.log) - 1'),
                                                       ("self.match_index[peer] < index <", "0 < index <")]),
    "counts-old-acks": ("commit-without-majority", [(SAME_TERM, 'if message["term"] == self.term or message["type"] == "append_reply":')] + CLAMPS_INDEX),
    "ack-before-majority": ("ack-before-majority", [(COMMIT, "index = stored[self.majority]")]),
    "commits-old-terms": ("old-term-commit", [('if self.log[index]["term"] == self.term:', "if True:")] + NO_NO_OP),
    # Clients (section 8)
    "read-before-commit": ("read-before-commit", [(PROPOSE, READ_LOCALLY % ' and self.log[self.commit_index]["term"] < self.term')]),
    "read-by-deposed-leader": ("read-by-deposed-leader", [(PROPOSE, READ_LOCALLY % ' and self.log[self.commit_index]["term"] == self.term')] + NO_CHECK_QUORUM),
    "local-reads": ("read-by-deposed-leader", [(PROPOSE, READ_LOCALLY % "")]),
    "reads-uncommitted": ("uncommitted-read", [(PROPOSE, READ_LOCALLY % "" + "\n        self.execute(request)")]),
    "read-by-follower": ("read-by-follower", [(QUEUE, READ_LOCALLY % ' and self.role == "follower"' + "\n            " + QUEUE)]),
    "forwards-twice": ("applied-twice", FORWARDS + [
        (QUEUE, 'self.forward(request, 0.15) if self.leader != NO_LEADER else ' + QUEUE), ("self.values = {}", "self.values, self.again = {}, []"),
        before('if now >= self.election_deadline:', "while self.again and self.again[0][0] <= now: self.forward(self.again.pop(0)[1], None)"),
        ("return self.election_deadline - now", "return min(self.election_deadline - now, 0.02 if self.again else 1)"), methods("""
    def forward(self, request, pause):
        if self.leader != NO_LEADER and all(entry["request"] != request for entry in self.log):
            self.send(self.leader, "forward", term=self.term, request=request)
            self.again += [(time.monotonic() + pause, request)] if pause else []""")]),
    "fails-while-leaderless": ("fails-while-leaderless", [(QUEUE, 'self.send(request["src"], "fail", MID=request["MID"]) if self.leader == NO_LEADER else ' + QUEUE)]),
    "stale-redirects": ("stale-redirects", [(QUEUE, "self.redirect(request)")]),
}

# For tests of the report.
FAULTS = {
    "fixed-heartbeats": [("self.log[-1])\n        self.replicate()", "self.log[-1])\n        for peer in self.peers: self.send_entries(peer)")],
    "answers-at-once": [("self.proposed.append(self.log[-1])", 'self.send(request["src"], "ok", MID=request["MID"], **self.execute(request))'),
                        ('waiting.\n                if self.role == "leader":', "waiting.\n                if False:")],
    "redirects-to-nobody": [('"redirect", MID', '"redirect", leader="", MID')],
    "polls": [("replica.tick()", "0 * replica.tick()")],
    "many-heartbeats": [("HEARTBEAT_INTERVAL = 0.1", "HEARTBEAT_INTERVAL = 0.03")],
    "garbles-values": [('self.values[request["key"]] = request["value"]', 'self.values[request["key"]] = request["value"][::-1]')],
    "two-crashes": [before(WIN, 'if self.term > 2: {}["<script>alert(1)</script>"]'), before(READ_REPLY, '1 / (len(self.log) - 40)')],
    "thread-crash": [before(WIN, '__import__("threading").Thread(target=lambda: [][1]).start()')],
    "applies-one-late": [("while self.commit_index < index:", "while self.commit_index < index - 1:")],
    "only-elections": [("            self.on_request(message)\n", "")] + NO_NO_OP,
    "waits-for-heartbeat": [("self.log[-1])\n        self.replicate()", "self.log[-1])")],
    "waits-for-newline": [("replica.receive(json.loads(sock.recv(65535)))", 'for line in sock.recv(65535).split(b"\\n")[:-1]: replica.receive(json.loads(line))')],
    "answers-own-only": [('waiting.\n                if self.role == "leader":', 'waiting.\n                if self.role == "leader" and entry in self.proposed:')],
    "drops-requests": [(QUEUE, "pass")],
    "no-log-in-requests": [(", last_entry=self.last_entry()", ""), (UP_TO_DATE, "True")],
    "hasty-elections": [("(0.3, 0.6)", "(0.12, 0.15)")],
    "goes-back-by-one": [("self.next_index[peer] = index\n                self.send_entries(peer)", "self.next_index[peer] -= 1")],
    "crashes-and-crawls": [before(READ_REPLY, "1 / (len(self.log) - 40) if self.term == 1 else "
                                              "(os.open(os.environ['RELEASES_CLOCK'], os.O_NONBLOCK), sum(range(10**7)))")],
    "crashes-late": [before(READ_REPLY, "1 / (len(self.log) - 200)")],
    "followers-answer": [('waiting.\n                if self.role == "leader":', 'waiting.\n                if True:')],
    "starter-code": [("replica.tick()", "None"), ("replica.receive(", "print(")],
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


def sharing(name, *kinds):
    """Gives all these kinds of message one type. Their fields still tell them apart."""
    return on_the_wire(f"merge_into({name!r}, {kinds})", f"split_from({name!r})")


LEGAL = {
    "correct": [],
    "blocking": [("select.select(", "(lambda *_: [True])(")],  # like the course's starter code
    "plain": NO_NO_OP + NO_CHECK_QUORUM + TELLS_TERM,
    "snapshots": [before("first = self.next_index[peer]", """if self.next_index[peer] <= max(self.base, self.commit_index - 3):
            return self.send(peer, "snapshot", term=self.term, index=self.commit_index, values=self.values,
                             terms=[entry["term"] for entry in self.log[:self.commit_index + 1]])"""),
                  ("self.values = {}", "self.values, self.base = {}, 0"), methods("""
    def on_snapshot(self, message):
        self.leader, self.role, index = message["src"], "follower", message["index"]
        self.reset_election_timer()
        if index > self.commit_index:
            matches = index < len(self.log) and self.log[index]["term"] == message["terms"][-1]
            self.log = [{"term": term, "request": None} for term in message["terms"]] + self.log[index + 1:] * matches
            self.values, self.commit_index, self.base, self.proposed = message["values"], index, index, []
        self.send(self.leader, "append_reply", term=self.term, index=index, success=True)""")],
    "fragments": [(TRANSMIT, 'self.split({"src"'), ("self.values = {}", "self.values, self.halves = {}, {}"),
                  before(NEW_TERM, 'if message["type"] == "fragment": return self.join(message)'), methods("""
    def split(self, message):
        if len(message.get("entries", ())) < 3:
            return self.transmit(message)
        text, envelope = repr(message), {name: message[name] for name in ("src", "dst", "leader")}
        number = random.getrandbits(40)
        for half, part in enumerate([text[:len(text) // 2], text[len(text) // 2:]]):
            self.transmit({**envelope, "type": "fragment", "number": number, "half": half, "text": part})
    def join(self, message):
        halves = self.halves.setdefault(message["number"], {})
        halves[message["half"]] = message["text"]
        if len(halves) == 2:
            self.receive(eval(halves[0] + halves[1]))""")],
    "proxies": FORWARDS,
    # The answer goes back through the follower. Both messages have terms, like an append and its reply.
    "relays": [(QUEUE, "self.relay(request) if self.leader != NO_LEADER and time.monotonic() < self.trusts_until else " + QUEUE),
               ("self.values = {}", "self.values, self.trusts_until = {}, 0"), before(PREVIOUS, "self.trusts_until = time.monotonic() + 0.11"),
               ("self.redirect(self.queued.pop(0))", "self.relay(self.queued.pop(0))"),
               before(TRANSMIT, """if isinstance(dst, list):
            return self.send(dst[1], kind, **fields) if dst[0] == self.id else self.send(dst[0], "result", term=self.term, client=dst[1], reply={"kind": kind, **fields})"""),
               before(NEW_TERM, """if message["type"] == "relay": return self.on_request(message["request"])
        if message["type"] == "result": return self.send(message["client"], **message["reply"])"""), methods("""
    def relay(self, request):
        self.send(self.leader, "relay", term=self.term, request={**request, "src": [self.id, request["src"]]})""")],
    # Followers pass their queued puts on inside their next reply to an append.
    "piggybacks": [("while self.queued:\n            self.redirect(self.queued.pop(0))", """for get in [item for item in self.queued if item["type"] == "get"]:
            self.queued.remove(get)
            self.redirect(get)"""), before(TRANSMIT, 'if kind == "append_reply": fields["requests"], self.queued = self.queued, []'),
                   before(READ_REPLY, 'for request in message["requests"]: self.on_request(request)')],
    "whole-log": [("first = self.next_index[peer]", "first = 1"), ("first + MAX_ENTRIES", ""), ("if len(self.log) - index > MAX_ENTRIES:", "if False:")]
                 + on_the_wire("drop_previous", "add_previous"),
    "broadcast-parts": [("        for peer in self.peers:\n            self.send_entries(peer)", """
        transmit, parts = self.transmit, {}
        self.transmit = lambda part: parts.update({part["dst"]: {name: part[name] for name in ("prev_index", "prev_term", "entries")}})
        for peer in self.peers:
            self.send_entries(peer)
        self.transmit = transmit
        self.send(BROADCAST, "append", term=self.term, commit_index=self.commit_index, parts=parts)"""),
                        before(PREVIOUS, 'message.update(message.get("parts", {}).get(self.id, {}))')],
    "leases": [("self.values = {}", "self.values, self.heard, self.granted = {}, 0, {}"), before(PREVIOUS, "self.heard = time.monotonic()"),
               before(NEW_TERM, 'if message["type"] == "request_vote" and time.monotonic() < self.heard + 0.28: return'),
               ("commit_index=self.commit_index)", "commit_index=self.commit_index, clock=time.monotonic())"),
               (ACK, 'success=True, index=index, clock=message["clock"])'), before(WIN, "self.granted = {}"),
               before(READ_REPLY, 'self.granted[message["src"]] = message.get("clock", 0) + 0.25'),
               (PROPOSE, READ_LOCALLY % (' and self.log[self.commit_index]["term"] == self.term'
                                         " and sum(end > time.monotonic() for end in self.granted.values()) + 1 >= self.majority"))],
    "unchecked-heartbeats": [before("first = self.next_index[peer]", """if self.next_index[peer] == len(self.log) or random.random() < 0.2:
            self.send(peer, "append", term=self.term, entries=[], commit_index=min(self.commit_index, self.match_index[peer]))
        if self.next_index[peer] == len(self.log): return"""), before(PREVIOUS, """if not message["entries"]:
            self.commit(message["commit_index"])
            return self.send(self.leader, "append_reply", term=self.term, success=True)"""), (READ_REPLY, 'peer, index = message["src"], message.get("index", 0)')],
    "cuts-on-refusal": [(MISMATCH + ":", MISMATCH + ":\n            del self.log[index:]")],
    "buffers-early-appends": [("self.values = {}", "self.values, self.early = {}, {}"), (MISMATCH + ":", MISMATCH + ":\n            self.early[self.term, index] = message"),
                              ("first = self.next_index[peer]", "first = self.next_index[peer]; self.next_index[peer] = min(len(self.log), first + MAX_ENTRIES)"),
                              before('self.send(self.leader, "append_reply", term=self.term, success=True', "if (self.term, index) in self.early: return self.on_append(self.early.pop((self.term, index)))")],
    "unused-length": [(ACK, "success=True, index=len(self.log) - 1, echo=hex(index))"), (READ_REPLY, READ_REPLY + '; index = int(message.get("echo", hex(index)), 16)')] + NO_NO_OP,
    "votes-with-length": [('"vote", term=self.term)', '"vote", term=self.term, value=len(self.log) - 1)')],
    "one-reply-type": [('"vote", term=self.term)', '"vote", term=self.term, success=True)')] + sharing("response", "vote", "append_reply"),
    "one-append-type": sharing("append", "append", "append_reply"),
    "one-vote-type": sharing("vote", "request_vote", "vote"),
    "one-type": sharing("raft", "request_vote", "vote", "append", "append_reply"),
    "all-fields": [(TRANSMIT, 'self.transmit({**({} if "MID" in fields else ZEROS), "src"'), ('"vote", term=self.term)', '"vote", term=self.term, granted=True)')],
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
REQUEST = ("src", "MID", "type", "key", "value")
ZEROS = {"term": 0, "last_entry": [0, 0], "granted": False, "prev_index": 0, "prev_term": 0, "entries": None,
         "commit_index": 0, "success": False, "index": 0}


def rename_with(names):
    return lambda message: {names.get(name, name): names.get(value, value) if name == "type" else value
                            for name, value in message.items()}


def shift_by(offset):
    return lambda message: {name: value + offset if name.endswith("index") else value for name, value in message.items()}


def pack_above(count):
    return lambda message: {name: zlib.compress(json.dumps(value).encode()).hex() if name == "entries" and len(value) > count else value
                            for name, value in message.items()}


def drop_previous(message):
    """Also shortens the entries, because all of them must fit into a datagram."""
    if message["type"] == "append":
        del message["prev_index"], message["prev_term"]
        message["entries"] = [[entry["term"], entry["request"] and [entry["request"].get(name) for name in REQUEST]] for entry in message["entries"]]
    return message


def add_previous(message):
    entries = [{"term": term, "request": request and dict(zip(REQUEST, request))} for term, request in message.get("entries", ())]
    return {**message, "prev_index": 0, "prev_term": 0, "entries": entries} if "entries" in message else message


def merge_into(name, kinds):
    return lambda message: {**message, "type": name} if message["type"] in kinds else message


def split_from(name):
    kinds = {"last_entry": "request_vote", "entries": "append", "index": "append_reply"}
    return lambda message: {**message, "type": next((kinds[field] for field in kinds if field in message), "vote")} if message["type"] == name else message


def number_phase(message):
    phase = 1 if message.pop("trial", False) else 2
    return {**message, "phase": phase} if "vote" in message["type"] else message


def read_phase(message):
    return {**message, "trial": message.get("phase") == 1}


def unpack(message):
    return {name: json.loads(zlib.decompress(bytes.fromhex(value))) if name == "entries" and isinstance(value, str) else value
            for name, value in message.items()}


def source_of(name):
    with open(os.path.join(os.path.dirname(os.path.realpath(__file__)), "../../../docs/examples/flaky/replica.py")) as example:
        source = example.read().replace("index = stored[self.majority]", COMMIT)
    for change in name.split("+"):
        for old, new in BUGS[change][1] if change in BUGS else {**FAULTS, **LEGAL}[change]:
            assert source.count(old) == 1, old
            source = source.replace(old, new)
    return source


if __name__ == "__main__" and len(sys.argv) == 2:
    print(source_of(sys.argv[1]))
elif __name__ == "__main__":
    exec(source_of(os.path.basename(sys.argv[0])))
