#include "server/sim/shards/shard_workloads.hpp"

#include "server/sim/workloads.hpp"

#include <algorithm>
#include <array>

namespace troupe::testkit::chaos {

namespace {

using history::operation_kind;

constexpr duration subtask_poll_interval = 10ms;

/// A request that is being run. Passed by value, because it must live as long as the coroutine.
struct shard_conversation {
  shard_context& context;
  std::string name; ///< unique in the run
  std::string tag;
  random_source rng;

  cluster::hash_slot slot() const { return cluster::slot_of(tag); }
  std::size_t any_shard() { return rng.pick(context.shards.live_shards()); }
  shard_machine any_node() { return context.shards.pick_node(any_shard(), rng); }
  /// Whether the commands have certainly had no effect. Reports an error that clients must never see.
  bool is_refusal(std::string_view reply) const;
};

bool shard_conversation::is_refusal(std::string_view reply) const {
  if (is_indeterminate(reply) || !reply.starts_with('-'))
    return false;
  // A node that is loading or full refuses to queue commands, and EXEC then names "previous errors".
  constexpr std::array<std::string_view, 6> expected{"-MOVED ", "-LOADING ",     "CLUSTERDOWN ",
                                                     "OOM ",    "non local key", "previous errors"};
  if (!is_unavailable(reply) && reply != cluster::abandoned_script_error &&
      std::ranges::none_of(expected, [&](std::string_view text) { return reply.contains(text); }))
    context.fail(
        fmt::format("a move causes no other error than MOVED: {} got {}", name, to_string(command{reply})));
  return true;
}

// ---- registers

/// Commands whose last reply has one value for each operation.
struct register_call {
  std::vector<command> commands;
  history::operations operations;
};

history::operation register_operation(operation_kind kind, const std::string& key,
                                      const std::string& value = {}, const std::string& expected = {}) {
  history::operation op;
  op.kind = kind;
  op.key = key;
  op.value = value;
  op.expected = expected;
  return op;
}

register_call random_call(shard_conversation& self, const std::string& value, const std::string& last_read) {
  using enum operation_kind;
  constexpr std::string_view compare_and_set =
      "if (redis.call('get', KEYS[1]) or '') ~= ARGV[1] then return 0 end "
      "redis.call('set', KEYS[1], ARGV[2]) return 1";
  const bool is_first = self.rng.bernoulli(0.7);
  const auto key = self.tag + (is_first ? "x" : "y"), other = self.tag + (is_first ? "y" : "x");
  switch (self.rng.below(13)) {
  case 0:
    return {{command{"SET", key, value}}, {register_operation(put, key, value)}};
  case 1:
    return {{command{"DEL", key}}, {register_operation(erase, key)}};
  case 2:
    return {{command{"EVAL", compare_and_set, "1", key, last_read, value}},
            {register_operation(cas, key, value, last_read)}};
  case 3: // only `redis.call` can notice where an undeclared key belongs
    return {{command{"EVAL", "return redis.call('append', ARGV[1], ARGV[2])", "0", key, value}},
            {register_operation(append, key, value)}};
  case 4:
    return {{command{"EVAL_RO", "return redis.call('get', KEYS[1])", "1", key}},
            {register_operation(get, key)}};
  case 5:
    return {{command{"MULTI"}, command{"APPEND", key, value}, command{"GET", other}, command{"EXEC"}},
            {register_operation(append, key, value), register_operation(get, other)}};
  case 6:
    return {{command{"MGET", key, other}}, {register_operation(get, key), register_operation(get, other)}};
  case 7:
  case 8:
    return {{command{"GET", key}}, {register_operation(get, key)}};
  default:
    return {{command{"APPEND", key, value}}, {register_operation(append, key, value)}};
  }
}

/// Adds the operations to the history, as not yet answered. Returns the position of the first.
std::size_t record_call(const shard_conversation& self, history::operations operations) {
  auto& context = self.context;
  const auto first = context.history.size();
  ++context.logical_clock;
  for (auto& op : operations) {
    op.client = self.name;
    op.call_time = context.logical_clock;
    context.history.push_back(std::move(op));
  }
  return first;
}

void record_reply(const shard_conversation& self, std::size_t first, std::size_t count,
                  std::string_view reply) {
  if (is_indeterminate(reply))
    return;
  const bool is_refused = self.is_refusal(reply) || reply == "*-1\r\n";
  if (reply.starts_with('*'))
    reply.remove_prefix(reply.find('\n') + 1);
  ++self.context.logical_clock;
  for (auto& op : std::span(self.context.history).subspan(first, count)) {
    op.return_time = self.context.logical_clock;
    op.completion = is_refused ? history::completion::refused : history::completion::ok;
    if (is_refused)
      continue;
    const auto value = store::next_reply(reply);
    if (op.kind == operation_kind::get)
      op.result = wire::last_bulk(value);
    op.applied = value != ":0\r\n";
  }
}

/// Reads and writes the registers without a pause, with commands, transactions and scripts.
task run_access(shard_conversation self) {
  cluster_client client(self.context.shards, self.any_node());
  std::string last_read;
  for (auto rounds = 2 + self.rng.below(8); rounds > 0; --rounds) {
    const auto call = random_call(self, fmt::format("{}.{},", self.name, rounds), last_read);
    const auto first = record_call(self, call.operations);
    for (const auto& next : call.commands)
      client.send(next);
    const auto reply = co_await client.reply();
    record_reply(self, first, call.operations.size(), reply);
    last_read = self.context.history[first].result.value_or(last_read);
    if (is_unavailable(reply))
      client.connect(self.any_node());
  }
}

/// An optimistic transaction that succeeds is a compare-and-set, wherever the slot has been meanwhile.
task run_watched_write(shard_conversation self) {
  const auto key = self.tag + "x", value = self.name + ",";
  cluster_client client(self.context.shards, self.any_node());
  const auto watched = co_await client.reply_to({"WATCH", key});
  if (watched != "+OK\r\n")
    co_return;
  auto& connection = client.connection();
  const auto read = co_await connection.replies_to({"GET", key});
  if (!read[0].starts_with('$'))
    co_return;
  const auto think_time = uniform(self.rng, 0ms, self.rng.bernoulli(0.5) ? 50ms : 2'000ms);
  co_await self.context.shards.sleep(think_time);
  connection.send_transaction({command{"SET", key, value}});
  const auto position = record_call(
      self, {register_operation(operation_kind::cas, key, value, std::string(wire::last_bulk(read[0])))});
  const auto outcome = co_await connection.replies();
  record_reply(self, position, 1, outcome.back());
}

// ---- other keys

/// Changes whenever the log time of a shard may have jumped.
std::uint64_t clock_changes(const sharded_cluster& shards) {
  std::uint64_t count = 0;
  for (std::size_t index = 0; index < shards.size(); ++index) {
    const auto [elections, starts] = epoch_of(shards.shard(index));
    count += elections + starts;
  }
  return count;
}

/// Log time may stand still under a new leader whose clock lags.
bool has_only_first_leaders(const sharded_cluster& shards) {
  for (std::size_t index = 0; index < shards.size(); ++index)
    if (shards.shard(index).internals().election_count() > 1)
      return false;
  return true;
}

/// Compares a TTL with true time, independently of the times that the shards exchange.
task run_ttl(shard_conversation self) {
  constexpr duration ttl = 1'000s;
  auto& shards = self.context.shards;
  const auto key = self.tag + self.name;
  const auto changes = clock_changes(shards);
  const auto moving_time = shards.handovers().history(self.slot()).time;
  cluster_client client(shards, self.any_node());
  const auto set_from = shards.now();
  const auto set = co_await client.reply_to({"SET", key, "1", "PX", std::to_string(ttl / 1ms)});
  if (set != "+OK\r\n")
    co_return;
  const auto set_until = shards.now();
  co_await shards.sleep(uniform(self.rng, 50ms, 1s));
  const auto read_from = shards.now();
  client.send({"MULTI"}); // a write has the leader's time, and a follower's read only an estimate
  client.send({"PTTL", key});
  client.send({"DEL", key});
  const auto reply = co_await client.reply_to({"EXEC"});
  if (!reply.starts_with("*2\r\n:") || clock_changes(shards) != changes)
    co_return;
  const duration remaining = std::chrono::milliseconds(wire::leading_number(reply.substr(5)));
  const auto slack = (shards.now() - set_from) / 50 + 5ms; // log time may drift by 1 %
  const auto least = ttl - (shards.now() - set_from) - slack;
  const auto most =
      ttl - (read_from - set_until) + (shards.handovers().history(self.slot()).time - moving_time) + slack;
  if (remaining < least || (remaining > most && has_only_first_leaders(shards)))
    self.context.fail(fmt::format("a move keeps TTLs: {} has {} ms left, expected {} to {}", key,
                                  remaining / 1ms, least / 1ms, most / 1ms));
}

/// Makes a value that spans many chunks, or changes it.
command random_large_write(shard_conversation& self) {
  const auto with_members = [&](std::vector<std::string> args, std::size_t count, bool are_pairs) {
    for (; count > 0; --count) {
      args.push_back(std::to_string(self.rng.below(1'000)));
      if (are_pairs)
        args.push_back(self.rng.hex_string(1 + self.rng.below(8)));
    }
    return command(args);
  };
  const auto count = 1 + self.rng.below(self.rng.bernoulli(0.2) ? 200 : 40);
  const auto number = std::to_string(1 + self.rng.below(self.rng.bernoulli(0.5) ? 100 : 5'000));
  const auto stream = self.tag + "stream";
  switch (self.rng.below(9)) {
  case 0:
    return with_members({"RPUSH", self.tag + "list"}, count, true);
  case 1:
    return with_members({"SADD", self.tag + "set"}, count, self.rng.bernoulli(0.5));
  case 2:
    return with_members({"ZADD", self.tag + "zset"}, count, true);
  case 3:
    return with_members({"HSET", self.tag + "hash"}, count, true);
  case 4:
    return with_members({"HSETEX", self.tag + "hash", "PX", number, "FIELDS", std::to_string(count)}, count,
                        true);
  case 5:
    return with_members({"XADD", stream, "*"}, count, true);
  case 6: {
    constexpr auto add_pending_entries =
        "redis.pcall('xgroup', 'create', KEYS[1], 'g', 0, 'mkstream') "
        "for n = 1, 8 do redis.call('xadd', KEYS[1], '*', 'f', n) "
        "redis.call('xreadgroup', 'group', 'g', ARGV[1] .. n % 2, 'streams', KEYS[1], '>') end";
    return {"EVAL", add_pending_entries, "1", stream, number};
  }
  default:
    return {"SETRANGE", self.tag + "bitmap", number, "x"};
  }
}

command random_bulk_write(shard_conversation& self) {
  if (self.rng.bernoulli(0.4))
    return random_large_write(self);
  const auto number = std::to_string(self.rng.below(4));
  const auto value = self.rng.hex_string(1 + self.rng.below(self.rng.bernoulli(0.2) ? 1'500 : 100));
  const auto ttl = std::to_string(1 + self.rng.below(self.rng.bernoulli(0.5) ? 100 : 5'000));
  const auto text = self.tag + "string" + number;
  return one_of<command>(self.rng, {{"UNLINK", text, self.tag + "list"},
                                    {"PEXPIRE", text, ttl},
                                    {"COPY", text, self.tag + "copy", "REPLACE"},
                                    {"RPUSH", self.tag + "list", value},
                                    {"HSET", self.tag + "hash", number, value},
                                    {"HPEXPIRE", self.tag + "hash", ttl, "FIELDS", "1", number},
                                    {"XADD", self.tag + "stream", "MAXLEN", "3", "*", "field", value},
                                    {"SET", text, value, "PX", ttl},
                                    {"SET", text, value},
                                    {"SET", text, value}});
}

/// Makes the slot span several chunks, and changes it between the rounds of a copy. `handover_checker`
/// compares these keys.
task run_bulk(shard_conversation self) {
  cluster_client client(self.context.shards, self.any_node());
  for (auto rounds = 2 + self.rng.below(8); rounds > 0; --rounds) {
    const auto reply = co_await client.reply_to(random_bulk_write(self));
    if (self.is_refusal(reply) || is_indeterminate(reply))
      client.connect(self.any_node());
  }
}

/// Writes a value that occupies a throttled link, within a shard or during a move. To keep the run cheap, the
/// value expires, and spans a limited number of chunks.
task run_large_write(shard_conversation self) {
  constexpr std::size_t max_chunks = 40, max_bytes = 80'000;
  auto& shards = self.context.shards;
  const auto& holder = shards.shard(shards.handovers().holder(self.slot()).value_or(0));
  const std::string value(std::min(max_chunks * holder.settings().slot_chunk_bytes, max_bytes), 'x');
  const command write{"SET", self.tag + "large", value, "PX", "2000"};
  cluster_client client(shards, self.any_node());
  const auto reply = co_await client.reply_to(write);
  self.is_refusal(reply);
}

/// Blocks while the slot moves. The replay of each shard checks the replies.
task run_queue(shard_conversation self) {
  cluster_client client(self.context.shards, self.any_node());
  for (auto rounds = 1 + self.rng.below(3); rounds > 0; --rounds) {
    const auto key = self.tag + "queue";
    client.send(self.rng.bernoulli(0.6) ? command{"BLPOP", key, "0.3"} : command{"RPUSH", key, self.name});
    const auto reply = co_await client.reply();
    if (self.is_refusal(reply))
      co_return;
  }
}

/// A subscriber at any shard may miss a message, but gets none twice or out of order.
task run_publisher(shard_conversation self) {
  auto& shards = self.context.shards;
  const auto listening = self.any_node();
  redis_client subscriber(shards.shard(listening.shard), listening.node);
  co_await subscriber.replies_to({"SUBSCRIBE", self.name});
  cluster_client client(shards, self.any_node());
  for (std::uint64_t number = 1, count = 1 + self.rng.below(4); number <= count; ++number)
    co_await client.reply_to({"PUBLISH", self.name, std::to_string(number)});
  co_await shards.sleep(1s);
  const auto received = shards.shard(listening.shard).sockets().receive(subscriber.id());
  std::string_view rest = received;
  std::int64_t last = 0;
  for (auto message = store::next_reply(rest); !message.empty(); message = store::next_reply(rest)) {
    const auto number = wire::leading_number(wire::last_bulk(message));
    if (number <= std::exchange(last, number))
      self.context.fail(fmt::format("messages arrive once and in order: {} got {}", self.name,
                                    to_string(command{received})));
  }
}

// ---- the operator

/// Sends SETSLOT MIGRATING to any node of the source.
task move_between(shard_conversation self, std::size_t source, std::size_t target) {
  auto& shards = self.context.shards;
  const auto& committed = shards.handovers();
  redis_client asked(shards.shard(target), shards.pick_node(target, self.rng).node);
  const auto id = co_await asked.replies_to({"CLUSTER", "MYID"});
  if (!id[0].starts_with('$'))
    co_return;
  const auto moves = committed.history(self.slot()).moves;
  const bool is_due = committed.holder(self.slot()) == source && source != target;
  redis_client client(shards.shard(source), shards.pick_node(source, self.rng).node);
  const auto replies = co_await client.replies_to(
      {"CLUSTER", "SETSLOT", std::to_string(self.slot()), "MIGRATING", wire::last_bulk(id[0])});
  self.context.log(fmt::format("{}: moving slot {} from shard {} to {}: {}", self.name, self.slot(), source,
                               target, to_string(command{replies[0]})));
  if (replies[0] == "+OK\r\n" && is_due && committed.history(self.slot()).moves == moves)
    self.context.fail(fmt::format("SETSLOT replies when the slot has moved: {} got OK", self.name));
}

/// Sometimes names a wrong source or target. Prefers the first two shards, because an old chunk is most
/// dangerous when its slot takes the same way again.
task run_move(shard_conversation self) {
  const auto shards = self.context.shards.size();
  const auto holder = self.context.shards.handovers().holder(self.slot());
  const auto source = holder && self.rng.bernoulli(0.9) ? *holder : self.any_shard();
  auto target = self.rng.bernoulli(0.95) ? (source + 1 + self.rng.below(shards - 1)) % shards : source;
  if (self.rng.bernoulli(0.5))
    target = source == 0 ? 1 : 0;
  return move_between(std::move(self), source, target);
}

/// Drains the last shard, forgets it and meets it again. Other moves may give it a slot meanwhile.
task run_leave(shard_conversation self) {
  auto& context = self.context;
  auto& shards = context.shards;
  const auto last = shards.size() - 1;
  if (!shards.handovers().state(last).is_serving || std::exchange(context.is_resizing, true))
    co_return;
  for (const auto& tag : context.plan.tags) {
    if (shards.handovers().holder(cluster::slot_of(tag)) != last)
      continue;
    const shard_conversation mover{context, self.name, tag, {self.rng.below(UINT64_MAX), 0}};
    co_await shards.sleep(subtask_poll_interval).until(move_between(mover, last, self.rng.below(last)));
  }
  const auto asked = shards.pick_node(self.rng.below(last), self.rng);
  redis_client client(shards.shard(asked.shard), asked.node);
  const auto replies = co_await client.replies_to({"CLUSTER", "FORGET", shards.handovers().state(last).name});
  context.log(fmt::format("{}: forgetting shard {}: {}", self.name, last, to_string(command{replies[0]})));
  co_await shards.sleep(uniform(self.rng, 0ms, 1s));
  co_await shards.sleep(subtask_poll_interval).until(join_shards(shards, last, self.rng));
  context.is_resizing = false;
}

/// Sends CLUSTER FORGET FORCE for a shard that has only the usual faults, and expects no OK.
task run_force(shard_conversation self) {
  auto& shards = self.context.shards;
  const auto target = self.rng.below(shards.size() - 1); // the last one may leave by itself
  const auto name = shards.handovers().state(target).name;
  const auto asked = shards.pick_node(self.rng.below(shards.size()), self.rng);
  redis_client client(shards.shard(asked.shard), asked.node);
  const auto replies = co_await client.replies_to({"CLUSTER", "FORGET", name, "FORCE"});
  if (replies[0] == "+OK\r\n")
    self.context.fail(fmt::format("a live shard is not removed by force: shard {} has removed shard {}",
                                  asked.shard, target));
}

task run_loss(shard_conversation self) {
  return lose_shard_during_move(self.context, self.slot(), self.rng, [self] { return run_access(self); });
}

struct shard_workload {
  std::string_view name;
  task (*start)(shard_conversation);
};

/// In the order of `shard_workload_kind`.
constexpr shard_workload shard_workloads[] = {{"read and write", run_access},
                                              {"watch", run_watched_write},
                                              {"measure a TTL", run_ttl},
                                              {"fill", run_bulk},
                                              {"write a large value to", run_large_write},
                                              {"queue", run_queue},
                                              {"publish", run_publisher},
                                              {"move", run_move},
                                              {"leave", run_leave},
                                              {"try FORGET FORCE", run_force},
                                              {"lose a shard during the move of", run_loss}};
static_assert(std::size(shard_workloads) == std::to_underlying(shard_workload_kind::lose) + 1);

} // namespace

std::string sharded_schedule::describe(const shard_request& request) {
  return fmt::format("{} {}", shard_workloads[std::to_underlying(request.kind)].name, request.tag);
}

task start_shard_workload(shard_context& context, const shard_request& request) {
  return shard_workloads[std::to_underlying(request.kind)].start(
      {context, fmt::format("r{}", request.number), request.tag, {request.seed, 0}});
}

task check_healthy_shards(shard_context& context, random_source rng) {
  // A shard may still act on a status from before the faults ended.
  constexpr std::size_t max_attempts = 10;
  auto& shards = context.shards;
  shard_conversation self{context, "final", context.plan.tags.front(), std::move(rng)};
  const auto has_limit = [](const server_schedule& shard) { return shard.settings.max_memory > 0; };
  const auto moves = shards.handovers().completed_moves();
  for (std::size_t attempt = 0; std::ranges::none_of(context.plan.shards, has_limit); ++attempt) {
    const auto source = shards.handovers().holder(self.slot()).value_or(0);
    const auto live = shards.live_shards();
    const auto target = source < live.back() ? *std::ranges::upper_bound(live, source) : live.front();
    co_await shards.sleep(subtask_poll_interval).until(move_between(self, source, target));
    if (shards.handovers().completed_moves() > moves)
      break;
    if (attempt == max_attempts)
      co_return context.fail("healthy shards move a slot");
    co_await shards.sleep(500ms);
  }
  for (const auto& tag : context.plan.tags)
    for (std::size_t attempt = 0;; ++attempt) {
      cluster_client client(shards, self.any_node());
      client.send({"MGET", tag + "x", tag + "y"});
      const auto first = record_call(self, {register_operation(operation_kind::get, tag + "x"),
                                            register_operation(operation_kind::get, tag + "y")});
      const auto reply = co_await client.reply();
      record_reply(self, first, 2, reply);
      if (reply.starts_with('*'))
        break;
      if (attempt == max_attempts)
        co_return context.fail("healthy shards serve reads: " + to_string(command{reply}));
      co_await shards.sleep(500ms);
    }
}

} // namespace troupe::testkit::chaos
