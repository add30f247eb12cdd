#include "server/test/sim/shards_fixture.hpp"

#include <algorithm>

namespace troupe::test {

using namespace std::chrono_literals;

namespace {

constexpr duration wait_timeout = 30s;

/// Returns a value that does not compress.
std::string random_value(std::size_t bytes) { return random_source(bytes, 0).hex_string(bytes); }

bool advances_past(move_stage stage, const cluster::shard_message& message) {
  if (const auto* const sent = std::get_if<cluster::slot_chunk>(&message))
    return stage == move_stage::copying ? sent->chunk.number >= 2
                                        : stage == move_stage::frozen && sent->chunk.is_last;
  const auto* const status = std::get_if<cluster::shard_status>(&message);
  if (status && stage == move_stage::complete)
    return status->state.incoming && status->state.incoming->is_complete;
  return status && status->state.outgoing && status->state.outgoing->phase == cluster::move_phase::released;
}

} // namespace

shards_fixture::shards_fixture(const shards_fixture_options& options)
    : sharded_cluster(1), slot_chunk_bytes_(options.slot_chunk_bytes.value_or(chunk_bytes)) {
  for (std::size_t index = 0; index < options.shards; ++index)
    start_shard(options.replicas, {.wall_clock_offset = index == target ? options.target_clock_offset : 0ms});
  if (options.owners == 0)
    return;
  const auto forming = form_shards(*this, options.owners);
  await([&] { return forming.is_done(); });
  settle();
  run_for(3s); // the members have learned their addresses, and every node has heard from every shard
}

shards_fixture::~shards_fixture() {
  for (const auto& violation : verify())
    FAIL_CHECK(violation);
}

std::size_t shards_fixture::start_shard(std::size_t replicas, testkit::server_settings settings) {
  settings.slot_chunk_bytes = slot_chunk_bytes_;
  settings.snapshot_after_bytes = 16 << 10;
  const auto index =
      add_shard({.replicas = replicas, .server = settings, .client_network = {.delay = {}, .jitter = {}}});
  await([&] { return settings.topology == resp::topology::cluster || !name(index).empty(); });
  return index;
}

// ---- nodes

shard_machine shards_fixture::leader(std::size_t index) {
  await([&] { return shard(index).internals().established_leader().has_value(); });
  return {index, shard(index).leader().value()};
}

shard_machine shards_fixture::follower(std::size_t index) {
  const auto leader_id = leader(index).node;
  return {index, *std::ranges::find_if(shard(index).ids(), [&](replica_id id) {
            return id != leader_id && shard(index).running(id);
          })};
}

void shards_fixture::crash_shard(std::size_t index) {
  for (const auto id : shard(index).ids())
    shard(index).crash(id);
}

// ---- clients

shards_fixture::connection shards_fixture::submit(shard_machine node, const std::string& commands) {
  const connection client{node.shard, shard(node.shard).sockets().connect(node.node)};
  send(client, commands);
  return client;
}

void shards_fixture::send(connection client, const std::string& commands) {
  shard(client.shard).sockets().send(client.id, commands + "\r\n");
  run_for({});
}

std::string shards_fixture::read(connection client) {
  return shard(client.shard).sockets().receive(client.id);
}

std::string shards_fixture::await_reply(connection client, std::size_t count) {
  std::string replies;
  std::size_t parsed = 0;
  const auto has_all = [&] {
    replies += read(client);
    for (; count > 0; --count) {
      auto rest = std::string_view(replies).substr(parsed);
      if (store::next_reply(rest).empty())
        return !shard(client.shard).sockets().is_connected(client.id);
      parsed = replies.size() - rest.size();
    }
    return true;
  };
  run_until(has_all, now() + wait_timeout);
  return replies;
}

std::string shards_fixture::call(shard_machine node, const std::string& commands) {
  const auto client = submit(node, commands);
  auto replies = await_reply(client, 1 + static_cast<std::size_t>(std::ranges::count(commands, '\n')));
  shard(node.shard).sockets().disconnect(client.id);
  return replies;
}

std::string shards_fixture::moved_to(std::size_t index) {
  return fmt::format("-MOVED {} {}\r\n", hot_slot, shard(index).place().client_address(leader(index).node));
}

// ---- moves

shards_fixture::connection shards_fixture::begin_move(shard_machine asked, std::size_t to,
                                                      cluster::hash_slot slot) {
  return submit(asked, fmt::format("CLUSTER SETSLOT {} MIGRATING {}", slot, name(to)));
}

std::string shards_fixture::move(std::size_t from, std::size_t to, cluster::hash_slot slot) {
  auto reply = await_reply(begin_move(leader(from), to, slot));
  run_for(20ms); // the followers have caught up
  return reply;
}

shards_fixture::connection shards_fixture::hold(move_stage stage) {
  network().set_filter([stage](const auto& packet) { return !advances_past(stage, packet.message()); });
  const auto mover = begin_move(leader(source), target);
  await([&] {
    const auto& out = state(source).outgoing;
    const auto& in = state(target).incoming;
    if (stage == move_stage::copying || stage == move_stage::complete)
      return in && (stage == move_stage::copying ? in->next_chunk == 2 : in->is_complete);
    return out && out->phase == (stage == move_stage::frozen ? cluster::move_phase::frozen
                                                             : cluster::move_phase::released);
  });
  run_for(20ms);
  return mover;
}

void shards_fixture::fill() {
  for (std::size_t size = 1; size <= 5; ++size)
    REQUIRE(call(holder().value(), fmt::format("SET {{b}}{} {}", size, random_value(size * size * 100))) ==
            ok);
}

void shards_fixture::check_filled() {
  for (std::size_t size = 1; size <= 5; ++size)
    CHECK(call(holder().value(), fmt::format("GET {{b}}{}", size)) ==
          testkit::wire::bulk(random_value(size * size * 100)));
}

void shards_fixture::replay_all() {
  const auto sent = network().sent(); // a copy, because the list grows meanwhile
  for (const auto& message : sent) {
    network().replay(message);
    run_for(3ms); // long enough for a commit
  }
}

std::string shards_fixture::meet(std::size_t asked, std::size_t other) {
  return call(asked, fmt::format("CLUSTER MEET {} {}", shard(other).place().host_of(leader(other).node),
                                 testkit::site::client_port));
}

void shards_fixture::await(const std::function<bool()>& condition) {
  REQUIRE(run_until(condition, now() + wait_timeout));
}

void shards_fixture::settle() {
  for (const auto deadline = now() + wait_timeout; !unrest().empty() && now() < deadline;)
    run_for(20ms);
  REQUIRE(unrest() == "");
}

} // namespace troupe::test
