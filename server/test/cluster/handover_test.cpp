// The guards and effects of a shard's entries, without Raft and without keys.

#include "server/cluster/shards/handover.hpp"
#include "server/cluster/shards/shard_messages.hpp"

#include <doctest/doctest.h>

namespace troupe::cluster {
namespace {

/// A shard with one node, whose log has only the entries that a test applies.
struct lone_shard {
  explicit lone_shard(const std::string& name, std::vector<slot_range> slots = {}) : node(name + "0") {
    passes(enable_slots{name});
    passes(claim_slots{std::move(slots)});
  }

  /// The error, or nothing.
  std::string apply(const shard_change& change) {
    REQUIRE(is_valid(change));
    auto result = apply_change(state, change, ++applied, time);
    if (const auto* const refused = std::get_if<refusal>(&result))
      return refused->message;
    state = std::get<transition>(result).next;
    effect = std::get<transition>(result).effect;
    REQUIRE(state.is_valid());
    return {};
  }
  void passes(const shard_change& change) { REQUIRE(apply(change) == ""); }
  bool refuses(const shard_change& change, std::string_view reason = "STALE") {
    return apply(change).find(reason) != std::string::npos;
  }

  shard_knowledge knowledge() const {
    return {{state.name, state.generation, state.has_left, applied, {{"id", node, "host:1", "host", 2}}},
            state.table,
            state.directory};
  }
  void learn(const lone_shard& other) { passes(learn_slots{other.knowledge()}); }
  void meet(lone_shard& other) {
    other.passes(add_shard{knowledge()});
    passes(add_shard{other.knowledge()});
  }
  const std::string& owner_of(hash_slot slot) const { return state.table.find(slot).owner; }

  /// Of the outgoing move.
  import_chunk chunk(std::uint64_t number, bool is_last, std::uint64_t attempt = 1) const {
    const auto& move = state.outgoing.value();
    return {state.name, move.id, move.slot, state.table.find(move.slot).epoch, {term_number{1}, attempt},
            number,     time,    is_last};
  }
  /// Takes a move to where the target has a complete copy.
  move_id copy_to(lone_shard& target, hash_slot slot) {
    passes(start_move{slot, target.state.name, true});
    target.passes(chunk(0, true));
    return state.outgoing.value().id;
  }
  void move_to(lone_shard& target, hash_slot slot) {
    const auto id = copy_to(target, slot);
    passes(release_slot{id});
    target.passes(acquire_slot{state.name, id});
    learn(target);
  }
  lone_shard restored_as(const std::string& name) const {
    auto copy = *this;
    copy.state = state.isolated();
    copy.passes(enable_slots{name});
    return copy;
  }

  std::string node;
  shard_state state;
  key_effect effect = key_effect::none;
  log_index applied;
  wall_time time{1'000};
};

struct three_shards {
  three_shards() {
    a.meet(b);
    a.meet(c);
    b.learn(a);
  }
  lone_shard a{"a", {{0, 99}}};
  lone_shard b{"b", {{100, 16383}}};
  lone_shard c{"c"};
};

TEST_CASE("a shard serves nothing until every slot has an owner") {
  lone_shard a("a", {{0, 99}}), b("b", {{100, 16383}});
  CHECK(a.state.access(0) == slot_access::unassigned);
  a.meet(b);
  CHECK(a.state.access(99) == slot_access::served);
  CHECK(a.state.access(100) == slot_access::foreign);
  CHECK(a.state.table == b.state.table);
  CHECK(a.refuses(claim_slots{{{5, 5}}}, "only before"));
}

TEST_CASE("slots that no shard has claimed go to a new one") {
  lone_shard a("a", {{0, 99}}), b("b", {{200, 16383}}), c("c", {{100, 199}});
  a.meet(b);
  CHECK(a.refuses(claim_slots{{{100, 199}}}, "to a new shard"));
  a.meet(c);
  CHECK(a.state.access(99) == slot_access::served);
}

TEST_CASE("a shard cannot claim a slot twice") {
  lone_shard a("a", {{10, 20}});
  CHECK(a.refuses(claim_slots{{{0, 10}}}, "Slot 10 is already busy"));
  CHECK(a.refuses(claim_slots{{{0, 5}, {5, 6}}}, "Slot 5 specified multiple times"));
}

TEST_CASE_FIXTURE(three_shards, "shards with the same slots or node names cannot meet") {
  lone_shard rival("rival", {{200, 200}});
  CHECK(c.refuses(add_shard{rival.knowledge()}, "overlap"));
  CHECK(rival.refuses(add_shard{c.knowledge()}, "overlap"));
  lone_shard namesake("namesake");
  namesake.node = b.node;
  CHECK(a.refuses(add_shard{namesake.knowledge()}, "a node named b0"));
  CHECK(a.refuses(learn_slots{namesake.knowledge()}));

  b.move_to(c, 200); // different hints are no overlap
  a.meet(c);
  CHECK(a.owner_of(200) == "c");
}

TEST_CASE_FIXTURE(three_shards, "at most one shard serves a slot during its move") {
  for (const auto slot : {hash_slot{100}, hash_slot{16383}}) {
    b.passes(start_move{slot, "a"});
    const auto id = b.applied;
    CHECK(b.state.access(slot) == slot_access::served);
    CHECK(b.refuses(start_move{300, "c"}, "still moving"));
    CHECK(b.refuses(release_slot{id}));
    a.passes(b.chunk(0, false));
    CHECK(a.effect == key_effect::restage);
    CHECK(a.refuses(acquire_slot{"b", id}));
    b.passes(freeze_slot{id});
    CHECK(b.state.access(slot) == slot_access::paused);
    a.passes(b.chunk(1, true));
    CHECK(a.state.access(slot) == slot_access::foreign);
    b.passes(release_slot{id});
    CHECK(b.effect == key_effect::delete_slot);
    b.learn(a);
    CHECK(b.state.access(slot) == slot_access::paused);
    a.passes(acquire_slot{"b", id});
    CHECK(a.effect == key_effect::publish);
    CHECK(a.state.access(slot) == slot_access::served);
    b.learn(a);
    CHECK(b.state.access(slot) == slot_access::foreign);
  }
  CHECK(b.state.completed_moves == 2);
}

TEST_CASE_FIXTURE(three_shards, "no timeout ends a released move or a complete copy") {
  const auto id = a.copy_to(b, 0);
  CHECK(b.refuses(discard_import{"a", id, false}));
  CHECK(b.refuses(a.chunk(0, false, 2)));
  a.passes(release_slot{id});
  CHECK(a.refuses(cancel_move{id, "late"}));
  CHECK(a.refuses(freeze_slot{id}));
  CHECK(a.state.stored_slots() == std::vector<slot_range>{{1, 99}});
}

TEST_CASE_FIXTURE(three_shards, "the entries of a cancelled move do not affect the next one") {
  const auto first = a.copy_to(b, 0);
  a.passes(cancel_move{first, "slow"});
  CHECK(a.state.access(0) == slot_access::served);
  CHECK(a.state.last_cancelled.reason == "slow");
  b.passes(discard_import{"a", first, true});
  CHECK(b.effect == key_effect::clear_staging);
  a.copy_to(b, 0);
  CHECK(a.refuses(release_slot{first}));
  CHECK(a.refuses(cancel_move{first, ""}));
  CHECK(b.refuses(acquire_slot{"a", first}));
  CHECK(b.refuses(discard_import{"a", first, true}));
}

TEST_CASE_FIXTURE(three_shards, "a target stages only the next chunk of the newest stream") {
  a.passes(start_move{0, "b"});
  b.time = {4'000};
  CHECK(b.refuses(a.chunk(1, false)));
  b.passes(a.chunk(0, false));
  CHECK(b.state.incoming.value().clock_difference_ms == 3'000);
  CHECK(b.refuses(a.chunk(0, false)));
  CHECK(b.refuses(a.chunk(2, false)));
  b.passes(a.chunk(0, false, 2));
  CHECK(b.refuses(a.chunk(0, false, 1)));
  CHECK(b.refuses(a.chunk(1, false, 1)));
  b.passes(a.chunk(1, false, 2));
}

TEST_CASE_FIXTURE(three_shards,
                  "old chunks and statuses do not undo a move, even after the slot has returned") {
  const auto id = a.copy_to(b, 0);
  const auto old_chunk = a.chunk(0, true);
  const auto old_status = a.knowledge();
  a.passes(release_slot{id});
  b.passes(acquire_slot{"a", id});
  CHECK(b.refuses(old_chunk));
  b.passes(learn_slots{old_status});
  CHECK(b.owner_of(0) == "b");
  a.learn(b);
  b.move_to(a, 0);
  CHECK(b.refuses(old_chunk));
}

TEST_CASE_FIXTURE(three_shards, "a shard leaves only without slots and moves, and can be met again") {
  CHECK(a.refuses(leave_cluster{}, "still owns 100 slots"));
  const auto id = a.copy_to(c, 0);
  CHECK(c.refuses(leave_cluster{}, "importing slot 0"));
  a.passes(cancel_move{id, ""});
  c.passes(discard_import{"a", id, true});

  const auto old_a = a.knowledge(), old_c = c.knowledge();
  a.passes(start_move{0, "c"});
  c.passes(leave_cluster{});
  CHECK(c.refuses(a.chunk(0, false)));
  a.learn(c);
  CHECK(a.state.find("c") == nullptr);
  CHECK_FALSE(a.state.outgoing);
  CHECK(a.refuses(learn_slots{old_c}));
  CHECK(a.refuses(add_shard{old_c}, "removed"));
  CHECK(c.refuses(add_shard{old_a}, "try again"));

  SUBCASE("from outside") { c.meet(a); }
  SUBCASE("from inside") { a.meet(c); }
  CHECK(c.refuses(leave_cluster{0}));
  b.learn(a);
  b.move_to(c, 100);
  CHECK(c.state.access(100) == slot_access::served);
}

TEST_CASE_FIXTURE(three_shards, "a move ends when its partner is removed by force") {
  const auto id = a.copy_to(c, 0);
  SUBCASE("the source keeps a frozen slot") {
    a.passes(remove_shard{"c"});
    CHECK(a.state.access(0) == slot_access::served);
  }
  SUBCASE("the source keeps the proof of a release") {
    a.passes(release_slot{id});
    b.passes(remove_shard{"c"});
    a.learn(b);
    CHECK_FALSE(a.state.outgoing);
    CHECK(a.state.recovery.releases == std::vector<unconfirmed_release>{{"a", id, 0, 1}});
    CHECK(a.state.access(0) == slot_access::unassigned);
    CHECK(a.state.access(1) == slot_access::served);
  }
  SUBCASE("the target keeps a complete copy, and does not serve it") {
    c.passes(remove_shard{"a"});
    CHECK(c.effect == key_effect::none);
    CHECK(c.state.kept_copy() != nullptr);
    CHECK(c.state.access(0) == slot_access::unassigned);
    CHECK(c.refuses(leave_cluster{}, "importing"));
  }
}

TEST_CASE_FIXTURE(three_shards, "a kept copy outlasts a shard that claims its slot") {
  const auto id = a.copy_to(c, 0);
  b.passes(remove_shard{"a"});
  lone_shard empty("empty", {{0, 99}});
  empty.meet(b);
  b.learn(empty);
  SUBCASE("the target hears of both at once") {}
  SUBCASE("the target has forgotten the source before") { c.passes(remove_shard{"a"}); }
  c.learn(b);
  CHECK(c.owner_of(0) == "empty");
  CHECK(c.state.kept_copy() != nullptr);
  CHECK(c.refuses(acquire_slot{"a", id}, "owns slot 0"));
}

TEST_CASE_FIXTURE(three_shards, "a copy is discarded if its source has given the slot to a third shard") {
  c.learn(a);
  a.passes(cancel_move{a.copy_to(c, 0), ""});
  a.move_to(b, 0);
  b.passes(remove_shard{"a"});
  c.learn(b);
  CHECK_FALSE(c.state.incoming);
}

TEST_CASE_FIXTURE(three_shards, "a backup has the copy of a move, and how the move has ended") {
  const auto id = a.copy_to(b, 0);
  CHECK(a.restored_as("r").state.recovery == recovery_record{"a", id});
  a.passes(release_slot{id});
  const auto source = a.restored_as("r").restored_as("s");
  CHECK(source.state.stored_slots() == std::vector<slot_range>{{1, 99}});
  CHECK(source.state.recovery.releases == std::vector<unconfirmed_release>{{"a", id, 0, 1}});
  auto target = b.restored_as("t");
  CHECK(target.effect == key_effect::none);
  CHECK(target.state.kept_copy() != nullptr);
  CHECK(target.refuses(claim_slots{{{0, 0}}}, "keeps a copy"));
}

TEST_CASE_FIXTURE(three_shards, "of two shards that claim a slot, at most one serves it") {
  b.passes(remove_shard{"a"});
  c.passes(remove_shard{"a"});
  lone_shard x("x", {{0, 99}}), y("y", {{50, 50}});
  const auto exchange = [&] {
    x.meet(b);
    y.meet(c);
    b.learn(c);
    c.learn(b);
    x.learn(b);
    y.learn(c);
    x.learn(y);
    y.learn(x);
  };
  SUBCASE("equal epochs") {
    exchange();
    CHECK(x.state.access(50) == slot_access::unassigned);
    CHECK(x.refuses(start_move{50, "b"}, "Shard y claims slot 50 too"));
  }
  SUBCASE("a higher epoch") {
    x.state.table.assign({{50, 50}, "x", 7});
    exchange();
    CHECK(x.state.access(50) == slot_access::served);
    b.learn(x);
    x.move_to(b, 50);
    y.learn(b);
    y.passes(remove_shard{"x"}); // the slot is no longer its own
  }
  CHECK(x.state.access(49) == slot_access::served);
  CHECK(y.state.access(50) == slot_access::unassigned);
  CHECK(y.state.stored_slots() == std::vector<slot_range>{{50, 50}});
  x.passes(remove_shard{"y"});
  CHECK(x.state.recovery.rivals == slot_table());
}

TEST_CASE_FIXTURE(three_shards, "a shard that learns of its removal stops serving, and keeps its keys") {
  b.passes(remove_shard{"a"});
  CHECK(b.refuses(learn_slots{a.knowledge()}));
  a.learn(b);
  CHECK(a.state.access(0) == slot_access::unassigned);
  CHECK(a.state.stored_slots() == std::vector<slot_range>{{0, 99}});
  CHECK(a.refuses(add_shard{b.knowledge()}, "removed by force"));
  CHECK(b.refuses(add_shard{a.knowledge()}, "removed by force"));
}

TEST_CASE_FIXTURE(three_shards, "a restored shard replaces a lost one, but not one that is alive") {
  auto restored = a.restored_as("r");
  a.move_to(b, 0);
  b.move_to(a, 0); // the backup has an older epoch
  c.learn(a);
  CHECK(restored.state.access(0) == slot_access::unassigned);
  CHECK(b.refuses(add_shard{restored.knowledge()}, "overlap"));
  b.passes(remove_shard{"a"});
  restored.meet(b);
  CHECK(restored.state.access(0) == slot_access::served);
  b.learn(restored);
  b.learn(c); // which has not heard of the loss
  c.learn(b);
  CHECK(b.owner_of(0) == "r");
  CHECK(c.state.table == b.state.table);
}

TEST_CASE_FIXTURE(three_shards, "the epoch of a lost shard does not end a released move") {
  auto restored = a.restored_as("r");
  a.move_to(c, 0);
  c.move_to(a, 0);
  b.passes(remove_shard{"a"}); // it knows nothing of these moves
  restored.meet(b);
  b.learn(restored);
  const auto id = restored.copy_to(b, 0);
  restored.passes(release_slot{id});
  restored.learn(c);
  b.learn(c);
  restored.learn(b);
  REQUIRE(restored.state.outgoing);
  b.passes(acquire_slot{"r", id});
  restored.learn(b);
  CHECK(restored.owner_of(0) == "b");
}

TEST_CASE_FIXTURE(three_shards, "what another shard sends is checked before it is used") {
  const auto is_valid_after = [this](auto damage) {
    shard_status status{term_number{1}, a.applied, a.state};
    damage(status.state);
    return is_valid(shard_message(status));
  };
  CHECK(is_valid_after([](shard_state&) {}));
  CHECK_FALSE(is_valid_after([](shard_state& state) { state.name = "a\r\n+OK"; }));
  CHECK_FALSE(is_valid_after([](shard_state& state) { state.outgoing = outgoing_move{{}, 16384, "b"}; }));
  CHECK_FALSE(is_valid_after([](shard_state& state) { state.directory[0].name = "z"; }));
  CHECK_FALSE(is_valid_after([](shard_state& state) { state.directory[0].name = "a"; }));
  CHECK_FALSE(is_valid_after([](shard_state& state) { state.table.assign({{7, 7}, "b\r\n+OK", 9}); }));
  CHECK_FALSE(is_valid_after([](shard_state& state) { state.directory[0].nodes.resize(300'000); }));
  CHECK_FALSE(is_valid_after([](shard_state& state) { state.recovery.releases = {{"a", {}, 16384}}; }));
  CHECK_FALSE(is_valid(shard_message(slot_chunk{{"a", {}, 16384}})));
  CHECK_FALSE(is_valid(shard_change(claim_slots{{{2, 1}}})));
}

TEST_CASE_FIXTURE(three_shards, "the added fields of a status do not change the response to a MEET") {
  shard_status status{term_number{1}, a.applied, a.state};
  const auto response_bytes = [&] {
    std::string bytes;
    encoding::write(bytes, meet_response{1, {status}, "error"});
    return bytes;
  };
  const auto before = response_bytes();
  status.version.value = 4;
  status.is_importing.value = true;
  CHECK(response_bytes() == before);
}

} // namespace
} // namespace troupe::cluster
