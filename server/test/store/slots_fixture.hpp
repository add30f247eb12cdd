#pragma once
// Two shards side by side, without a network.

#include "server/store/replicated_store.hpp"
#include "server/store/slots/staging.hpp"
#include "server/store/snapshots/snapshot_loader.hpp"
#include "server/test/store/keyspace_fixture.hpp"
#include "test/support/snapshot_chunks.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <map>

namespace troupe::test::slots {

using cluster::hash_slot;
using store::slot_exporter;

// The source owns the lower half of the slots, with the hash tags {b} and {c}. The target has {a}.
inline constexpr hash_slot slot_b = 3'300;
inline constexpr hash_slot slot_a = 15'495;
inline constexpr std::int64_t hour_ms = 3'600'000;

struct shard : keyspace_fixture {
  shard(const std::string& name, cluster::slot_range owned) {
    must(cluster::enable_slots{name});
    must(cluster::claim_slots{{owned}});
  }

  const cluster::shard_state& info() const { return *state.state().shard; }
  const store::database& staged() const { return state.state().databases[store::staging_database]; }
  cluster::shard_knowledge knowledge() const {
    const cluster::shard_node node{info().name + "-id", info().name + "-node", "host:1", "host", 1};
    return {{info().name, 0, false, last_index, {node}}, info().table};
  }

  store::result change(cluster::shard_change step) { return submit(cluster::change_shard{std::move(step)}); }
  void must(cluster::shard_change step) { REQUIRE(change(std::move(step)).reply == "+OK\r\n"); }
  void wait(std::int64_t ms) {
    now.ms += ms;
    state.advance_time(now);
  }
  /// Returns the reply, or where the outcome sends the client.
  std::string ask(const cluster::operation& op) {
    const auto result = submit(op);
    const auto* const misdirected = std::get_if<cluster::outcomes::misdirected>(&result.outcome);
    return misdirected ? fmt::format("{} {}", misdirected->retries_here ? "retry" : "slot", misdirected->slot)
                       : format_reply(result.reply);
  }
  std::string ask(std::string_view line) { return ask(cluster::run_command{to_command(line)}); }
  /// Replaces the state with that of its own snapshot.
  void restart() {
    const auto bytes = snapshot();
    store::snapshot_loader verifier(store::snapshot_loader::mode::verify);
    REQUIRE_FALSE(read_in_chunks(verifier, bytes, 1'000));
    const auto reader = state.make_snapshot_reader();
    REQUIRE_FALSE(read_in_chunks(*reader, bytes, 1'000));
    state.load_snapshot(*reader);
    REQUIRE(snapshot() == bytes);
  }
};

/// Plays both leaders of one move.
class slot_move {
 public:
  slot_move(shard& source, shard& target, hash_slot slot, std::size_t chunk_bytes = store::max_chunk_bytes)
      : source_(source), target_(target), chunk_bytes_(chunk_bytes) {
    source.must(cluster::start_move{slot, target.info().name});
    next_ = {source.info().name, source.last_index, slot, source.info().table.find(slot).epoch, {{1}, 1}};
    exporter_ = source.state.export_slot(slot, chunk_bytes);
  }

  cluster::import_chunk next_chunk() {
    auto chunk = next_;
    ++next_.number;
    chunk.source_time = source_.now;
    chunk.data = exporter_->next_chunk();
    chunk.is_last = is_frozen_ && exporter_->is_round_complete();
    REQUIRE(chunk.data.size() <= chunk_bytes_);
    return chunk;
  }
  bool is_round_complete() const { return exporter_->is_round_complete(); }
  /// Returns the bytes that it has sent.
  std::size_t copy_round() {
    std::size_t bytes = 0;
    while (!is_round_complete()) {
      const auto chunk = next_chunk();
      bytes += chunk.data.size();
      target_.must(chunk);
    }
    return bytes;
  }
  void begin_round() { exporter_->begin_round(); }
  void freeze() {
    copy_round();
    source_.must(cluster::freeze_slot{next_.id});
    is_frozen_ = true;
    begin_round();
  }
  store::result release() { return source_.change(cluster::release_slot{next_.id}); }
  store::result acquire() { return target_.change(cluster::acquire_slot{next_.source, next_.id}); }
  void finish() {
    if (!is_frozen_)
      freeze();
    copy_round();
    REQUIRE(release().reply == "+OK\r\n");
    REQUIRE(acquire().reply == "+OK\r\n");
    source_.must(cluster::learn_slots{target_.knowledge()});
  }

 private:
  shard& source_;
  shard& target_;
  std::size_t chunk_bytes_;
  cluster::import_chunk next_;
  std::unique_ptr<slot_exporter> exporter_;
  bool is_frozen_ = false;
};

struct two_shards {
  two_shards() {
    source.must(cluster::add_shard{target.knowledge()});
    target.must(cluster::add_shard{source.knowledge()});
  }

  /// Gives the source one key of each type in `slot_b`, with all kinds of times.
  void fill() {
    for (const auto* const line :
         {"SET {b}s text PX 10000", "RPUSH {b}l 1 2 3", "SADD {b}set 1 2", "ZADD {b}z 1 a",
          "HSET {b}h f 1 g 2", "HPEXPIRE {b}h 10000 FIELDS 1 f", "XADD {b}x 1 f v", "XGROUP CREATE {b}x g 0",
          "XREADGROUP GROUP g c STREAMS {b}x >"})
      REQUIRE_FALSE(source.run(line).starts_with("ERR"));
  }

  shard source{"source", {0, 8'191}};
  shard target{"target", {8'192, 16'383}};
};

/// A hash tag for keys of this slot.
inline std::string tag_of(hash_slot slot) {
  for (int n = 0;; ++n)
    if (const auto text = std::to_string(n); cluster::slot_of(text) == slot)
      return '{' + text + '}';
}

/// The value and the TTL of each key of the slot.
inline std::map<std::string, std::string> contents(shard& node, hash_slot slot) {
  std::map<std::string, std::string> found;
  for (const auto& entry : node.state.state().databases[0].items())
    if (const std::string key(entry.value.key());
        cluster::slot_of(key) == slot && node.execute({"EXISTS", key}) != ":0\r\n")
      found[key] = node.execute({"DUMP", key}) + node.execute({"PTTL", key});
  return found;
}

inline cluster::run_command script(const std::string& body, const std::vector<std::string>& keys = {},
                                   const std::string& name = "EVAL") {
  std::vector<std::string> args{name, body, std::to_string(keys.size())};
  args.insert(args.end(), keys.begin(), keys.end());
  return {to_command(args)};
}

} // namespace troupe::test::slots
