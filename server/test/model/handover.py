#!/usr/bin/env python3
"""Explores every order of the entries that move one slot between shards (server/cluster/shards/handover.cpp).

Usage: handover.py [SHARDS MOVES WRITES RESTARTS LEAVES [MUTANT]]

Without arguments, it checks small configurations, and that each mutant fails. RESTARTS counts the streams that
a new leader begins.

A shard is its committed state: Raft is assumed, and a step applies one log entry. Every status and chunk that
has ever been sent stays available for ever. Any entry that one of them justifies may be applied at any time,
any number of times, or never. That covers lost, late and repeated messages, lagging followers, deposed leaders,
restarts and timeouts: the protocol keeps nothing else.

Several slots, TTLs, MEET and FORGET FORCE are left out."""
import sys
from collections import deque, namedtuple

# `owner` and `epoch` are this shard's table. `starts` stands for its applied index, and so gives a move its id.
# `gone` has the shards that it knows to have left, which may include itself. `copy` is its leader's stream.
Shard = namedtuple("Shard", "owner epoch starts out inc gone data copy")
Outgoing = namedtuple("Outgoing", "id target phase")
Incoming = namedtuple("Incoming", "source id epoch stream next is_complete staged")
Stream = namedtuple("Stream", "id next view")
Chunk = namedtuple("Chunk", "source target id epoch stream number changes is_last")
# `unused` has the restarts that are left, and `admitted` the shard at which a write has arrived.
State = namedtuple("State", "shards statuses chunks writes unused admitted")
Size = namedtuple("Size", "shards moves writes restarts leaves")

COPYING, FROZEN, RELEASED = range(3)
NO_KEYS = (None, None)
NAMES = "ABCD"

SMALL = [Size(2, 1, 2, 1, 1), Size(2, 2, 1, 0, 1), Size(2, 3, 0, 0, 0), Size(3, 1, 0, 0, 1)]
MUTANTS = {
    "check_on_arrival": "ownership is checked when a request arrives, not at its log position or read index",
    "write_while_frozen": "a frozen slot accepts writes",
    "read_after_release": "the source serves reads until it learns of the new owner",
    "cancel_after_release": "the source's timeout also cancels a released move",
    "release_any_id": "release does not compare the move id",
    "release_early": "release does not wait for the last chunk",
    "acquire_unreleased": "the target acquires as soon as it has all chunks",
    "acquire_any_id": "acquire does not compare the move id",
    "target_timeout": "the target discards a complete copy on its own timeout",
    "discard_on_lagging_status": "discard trusts a status from before the move",
    "restart_complete_copy": "chunk 0 may replace a complete copy",
    "no_epoch_fence": "chunk 0 does not compare the table's owner and epoch",
    "no_chunk_number": "chunks are staged without checking their number",
    "learn_any_epoch": "the table takes a status without comparing epochs",
    "no_discard": "the target never discards a cancelled copy",
    "last_round_before_freeze": "a round whose view precedes the freeze may be the last",
    "round_without_deletions": "a later round leaves out the keys that have gone",
    "mixed_streams": "a chunk may continue another stream of the same move",
    "keep_staged_keys": "chunk 0 keeps what an earlier stream has staged",
    "leave_while_importing": "a shard may leave although it has an incoming move",
    "import_after_leaving": "a shard that has left still accepts chunks",
}


def keys_after(writes):
    """Each write changes the first key, and deletes or restores the second."""
    return (writes, None if writes % 2 else 0)


def stage(keys, changes):
    changed = dict(changes)
    return tuple(changed.get(key, value) for key, value in enumerate(keys))


def status_of(i, shard):
    inc = shard.inc and shard.inc._replace(stream=None, next=None, staged=None)
    return i, shard._replace(inc=inc, data=None, copy=None)


class Model:
    def __init__(self, size, mutant=None):
        self.size, self.mutant = size, mutant

    def has(self, mutant):
        return self.mutant == mutant

    def serves(self, i, shard, is_write):
        if shard.owner != i or i in shard.gone:
            return False
        if not shard.out or shard.out.phase == COPYING:
            return True
        if is_write:
            return self.has("write_while_frozen") and shard.out.phase == FROZEN
        return self.has("read_after_release")

    # The following functions yield steps: a label, the shard's next state, and what else changes.

    def client_steps(self, state, i, shard):
        if state.writes == self.size.writes:
            return
        may_apply = self.serves(i, shard, True)
        if self.has("check_on_arrival"):
            if may_apply and state.admitted is None:
                yield "write arrives", shard, {"admitted": i}
            may_apply = state.admitted == i
        if may_apply:
            writes = state.writes + 1
            yield "write", shard._replace(data=keys_after(writes)), {"writes": writes, "admitted": None}

    def send_round(self, state, i, shard):
        """The first round of a stream has a chunk for each key, and a later one has one for all changes."""
        copy, out = shard.copy, shard.out
        changes = [(key, new) for key, new in enumerate(shard.data) if new != copy.view[key]]
        if self.has("round_without_deletions"):
            changes = [(key, new) for key, new in changes if new is not None]
        parts = [changes[:1], changes[1:]] if copy.next == 0 else [changes]
        is_final = out.phase == FROZEN or self.has("last_round_before_freeze")
        chunks = {Chunk(i, out.target, out.id, shard.epoch, copy.id, copy.next + n, tuple(part),
                        is_final and n + 1 == len(parts)) for n, part in enumerate(parts)}
        copy = Stream(copy.id, copy.next + len(parts), shard.data)
        return shard._replace(copy=copy), {"chunks": state.chunks | chunks}

    def source_steps(self, state, i, shard):
        out = shard.out
        if not out:
            if shard.owner == i and sum(any_shard.starts for any_shard in state.shards) < self.size.moves:
                for target in set(range(self.size.shards)) - {i} - shard.gone:
                    move = Outgoing(shard.starts + 1, target, COPYING)
                    started = shard._replace(starts=move.id, out=move, copy=Stream(0, 0, NO_KEYS))
                    yield f"start_move to {NAMES[target]}", *self.send_round(state, i, started)
            return
        if out.phase != RELEASED or self.has("cancel_after_release"):
            yield "cancel_move", shard._replace(out=None, copy=None), {}
        if out.phase == COPYING:
            frozen = shard._replace(out=out._replace(phase=FROZEN))
            yield "freeze_slot", *self.send_round(state, i, frozen)
            if shard.data != shard.copy.view:
                yield "another round", *self.send_round(state, i, shard)
        if out.phase != RELEASED and state.unused > 0:
            restarted, changes = self.send_round(state, i, shard._replace(copy=Stream(shard.copy.id + 1, 0, NO_KEYS)))
            yield "a new stream", restarted, {**changes, "unused": state.unused - 1}
        for j, other in state.statuses:
            inc = other.inc
            if out.phase == FROZEN and j == out.target and inc and inc.source == i \
                    and (inc.id == out.id or self.has("release_any_id")) \
                    and (inc.is_complete or self.has("release_early")):
                yield "release_slot", shard._replace(out=out._replace(phase=RELEASED), data=NO_KEYS, copy=None), {}

    def may_begin_stream(self, i, shard, chunk):
        if chunk.source in shard.gone or (i in shard.gone and not self.has("import_after_leaving")):
            return False
        if (shard.owner, shard.epoch) != (chunk.source, chunk.epoch) and not self.has("no_epoch_fence"):
            return False
        inc = shard.inc
        return not inc or ((inc.source, inc.id) == (chunk.source, chunk.id) and chunk.stream > inc.stream
                           and (not inc.is_complete or self.has("restart_complete_copy")))

    def continues_stream(self, inc, chunk):
        return inc and (inc.source, inc.id) == (chunk.source, chunk.id) and not inc.is_complete \
            and (chunk.stream == inc.stream or self.has("mixed_streams")) \
            and (chunk.number == inc.next or self.has("no_chunk_number"))

    def target_steps(self, state, i, shard):
        inc = shard.inc
        for chunk in state.chunks:
            if chunk.target != i:
                continue
            if chunk.number == 0 and self.may_begin_stream(i, shard, chunk):
                staged = inc.staged if inc and self.has("keep_staged_keys") else NO_KEYS
                before = Incoming(chunk.source, chunk.id, chunk.epoch, chunk.stream, 0, False, staged)
            elif chunk.number > 0 and self.continues_stream(inc, chunk):
                before = inc
            else:
                continue
            after = before._replace(next=chunk.number + 1, is_complete=chunk.is_last,
                                    staged=stage(before.staged, chunk.changes))
            yield f"import_chunk {chunk.number} of {chunk.id}.{chunk.stream}", shard._replace(inc=after), {}
        if not inc:
            return
        if not inc.is_complete or self.has("target_timeout"):
            yield "discard_import (stalled)", shard._replace(inc=None), {}
        for j, other in state.statuses:
            if j != inc.source:
                continue
            is_same = other.out and other.out.id == inc.id
            if inc.is_complete and other.out and (is_same or self.has("acquire_any_id")) \
                    and (other.out.phase == RELEASED or self.has("acquire_unreleased")):
                yield "acquire_slot", shard._replace(owner=i, epoch=inc.epoch + 1, inc=None, data=inc.staged), {}
            if not is_same and not self.has("no_discard") \
                    and (other.starts >= inc.id or self.has("discard_on_lagging_status")):
                yield "discard_import", shard._replace(inc=None), {}

    def learn(self, i, shard, j, other):
        shard = shard._replace(gone=shard.gone | other.gone)
        if shard.out and shard.out.target in shard.gone:
            if shard.out.phase == RELEASED:
                shard = shard._replace(owner=None, epoch=shard.epoch + 1)
            shard = shard._replace(out=None, copy=None)
        if shard.inc and shard.inc.source in shard.gone:
            shard = shard._replace(inc=None)
        if shard.owner in shard.gone - {i}:
            shard = shard._replace(owner=None)
        if other.owner == i or shard.inc:
            return shard
        owner = None if other.owner in shard.gone else other.owner
        if shard.owner == i:
            is_acquired = shard.out and shard.out.phase == RELEASED and other.epoch > shard.epoch \
                and (owner is not None or j == shard.out.target)
            return shard._replace(owner=owner, epoch=other.epoch, out=None) if is_acquired else shard
        if other.epoch > shard.epoch or (owner is None and other.epoch == shard.epoch) or self.has("learn_any_epoch"):
            return shard._replace(owner=owner, epoch=other.epoch)
        return shard

    def directory_steps(self, state, i, shard):
        for j, other in state.statuses:
            if j != i and j not in shard.gone:
                yield f"learn_slots from {NAMES[j]}", self.learn(i, shard, j, other), {}
        departures = sum(j in any_shard.gone for j, any_shard in enumerate(state.shards))
        if departures < self.size.leaves and shard.owner != i and (not shard.inc or self.has("leave_while_importing")):
            yield "leave_cluster", shard._replace(gone=shard.gone | {i}), {}

    def steps(self, state):
        for i, shard in enumerate(state.shards):
            for rules in self.client_steps, self.source_steps, self.target_steps, self.directory_steps:
                for label, new, changes in rules(state, i, shard):
                    if new != shard or changes:
                        shards = state.shards[:i] + (new,) + state.shards[i + 1:]
                        statuses = state.statuses | {status_of(i, new)}
                        yield f"{NAMES[i]}: {label}", state._replace(shards=shards, statuses=statuses, **changes)

    def violation(self, state):
        shards, truth = state.shards, keys_after(state.writes)
        serving = [shard for i, shard in enumerate(shards) if self.serves(i, shard, False)]
        if len(serving) > 1:
            return "two shards serve the slot"
        if any(shard.data != truth for shard in serving):
            return "the owner lacks an acknowledged write"
        members = [shard for i, shard in enumerate(shards) if i not in shard.gone]
        if not any(truth in (shard.data, shard.inc and shard.inc.staged) for shard in members):
            return "no shard has the acknowledged data"
        for i, shard in enumerate(shards):
            if shard.owner not in (i, None):
                named = shards[shard.owner]
                if named.owner != shard.owner and named.epoch <= shard.epoch:
                    return "MOVED can loop"
        return None

    def is_settled(self, shards):
        """No move is left, and all members name the one that serves the slot."""
        owners = {shard.owner for i, shard in enumerate(shards) if i not in shard.gone}
        return not any(shard.out or shard.inc for shard in shards) and len(owners) == 1 \
            and any(self.serves(i, shard, True) for i, shard in enumerate(shards) if i in owners)

    def check(self):
        """Returns the number of states, and the first problem with the steps that lead to it, or None."""
        shards = tuple(Shard(0, 0, 0, None, None, frozenset(), keys_after(0) if i == 0 else NO_KEYS, None)
                       for i in range(self.size.shards))
        statuses = frozenset(status_of(i, shard) for i, shard in enumerate(shards))
        states = [State(shards, statuses, frozenset(), 0, self.size.restarts, None)]
        numbers, parents, predecessors, shared_parts = {states[0]: 0}, [None], [[]], {}

        def failure(problem, n):
            labels = []
            while parents[n]:
                n, label = parents[n]
                labels.append(label)
            return len(states), f"{problem}: {'; '.join(reversed(labels))}"

        for n, state in enumerate(states):
            if problem := self.violation(state):
                return failure(problem, n)
            for label, new in self.steps(state):
                k = numbers.get(new)
                if k is None:
                    new = State(*(shared_parts.setdefault(part, part) for part in new))
                    k = numbers[new] = len(states)
                    states.append(new)
                    parents.append((n, sys.intern(label)))
                    predecessors.append([])
                # A move must end without the help of an operator.
                if "start_move" not in label and "leave_cluster" not in label:
                    predecessors[k].append(n)
        can_settle = {n for n, state in enumerate(states) if self.is_settled(state.shards)}
        queue = deque(can_settle)
        while queue:
            for n in set(predecessors[queue.popleft()]) - can_settle:
                can_settle.add(n)
                queue.append(n)
        stuck = next((n for n in range(len(states)) if n not in can_settle), None)
        return (len(states), None) if stuck is None else failure("stuck for ever", stuck)


def holds(size, mutant=None):
    count, problem = Model(size, mutant).check()
    print(f"{mutant or 'design'} {tuple(size)}:", f"FAILS, {problem}" if problem else f"holds in {count:,} states",
          flush=True)
    return problem is None


def main(arguments):
    if not arguments:
        survivors = [mutant for mutant in MUTANTS if all(holds(size, mutant) for size in SMALL)]
        if survivors:
            print("not found:", *survivors)
        return all(holds(size) for size in SMALL) and not survivors
    numbers, mutants = arguments[:5], arguments[5:]
    if len(numbers) < 5 or not all(map(str.isdigit, numbers)) or len(mutants) > 1 or set(mutants) - set(MUTANTS):
        sys.exit(__doc__ + "\n\nMutants:\n" + "\n".join(f"  {name}: {text}" for name, text in MUTANTS.items()))
    return holds(Size(*map(int, numbers)), *mutants)


if __name__ == "__main__":
    sys.exit(0 if main(sys.argv[1:]) else 1)
