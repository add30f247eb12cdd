// The random setup and requests of a server chaos run.

#include "server/actors/server.hpp"
#include "server/resp/commands/command_table.hpp"
#include "server/sim/command_generator.hpp"
#include "server/sim/site.hpp"
#include "server/sim/workloads.hpp"
#include "server/store/commands/blocking.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/rdb/payload.hpp"
#include "server/store/replicated_settings.hpp"

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

using command_list = std::vector<const store::command_info*>;

constexpr std::string_view random_write_script =
    "return redis.call('set', KEYS[1] or 's0', math.random(1000000))";
constexpr std::string_view read_script = "return redis.call('get', KEYS[1] or 's0')";
const std::vector<std::string_view> other_scripts{
    "return redis.call('rpush', 'l0', unpack(redis.call('time')))",
    "local member = redis.call('srandmember', 't0') return member and redis.call('append', 's1', member)",
    "return redis.call('set', 's2', redis.call('publish', 'channel', 'from a script'))",
    "return redis.call('set', 's2', table.concat(redis.call('scan', 0, 'count', 3)[2]))",
    "return redis.call('set', 's2', redis.call('randomkey') or 'none')",
    ("redis.call('flushdb') redis.call('swapdb', 1, 2) redis.call('publish', 'channel', 'lost') "
     "while true do end"),
    "redis.call('incr', 's1') error('fails after a write')",
    "return redis.call('pexpire', KEYS[1] or 's0', math.random(300))"};
constexpr std::string_view library =
    "#!lua name=library\n"
    "redis.register_function('write', function() return redis.call('hset', 'h0', 'a', math.random(1000)) "
    "end)\n"
    "redis.register_function{function_name='read', callback=function() return redis.call('hlen', 'h0') end, "
    "flags={'no-writes'}}";

/// Supplies what the generator does not know, and keeps every wait short.
std::optional<std::string> server_argument(const store::command_info& info, std::string_view name,
                                           random_source& rng) {
  const auto any = [&](std::initializer_list<std::string_view> values) {
    return std::string(one_of(rng, values));
  };
  if (name == "script")
    return any({random_write_script, random_write_script, read_script, rng.pick(other_scripts)});
  if (name == "sha1") // of `random_write_script` and `read_script`
    return any({"f65f84e13bcf6b65b6d80a86a00b318582308d96", "b4e9c2072526140e75efc3c2da0776c6db2795c6"});
  if (name == "function-code")
    return std::string(library);
  if (name == "serialized-value" && info.name == "FUNCTION RESTORE")
    return store::rdb::encode_libraries({&library, 1});
  if (name == "function" || name == "library-name")
    return any({"write", "read", "library"});
  if (name == "channel" || name == "shardchannel")
    return any({"channel", "s0", "__keyevent@0__:set"});
  if (name == "timeout" && !info.blocks_on.empty())
    return any({"0.01", "0.2", "1", "-1"});
  if (name == "timeout" || (name == "milliseconds" && !info.blocks_on.empty()))
    return any({"1", "20", "200"});
  if (name == "milliseconds" && rng.bernoulli(0.7))
    return std::to_string(rng.below(500));
  if (name == "client-id")
    return std::to_string(rng.below(100));
  if (name == "index" && info.name == "SELECT")
    return std::to_string(rng.below(3));
  if (name == "username") // never `default`, which the other clients need
    return any({"u0", "u1"});
  if (name == "rule")
    return any(
        {"on", "nopass", "reset", ">secret", "<secret", "+@read", "-get", "~s*", "%R~l*", "&*", "(+set ~*)"});
  if (name == "protover")
    return any({"2", "3"});
  if (name == "parameter")
    return any({"notify-keyspace-events", "slowlog-log-slower-than", "save", "hash-max-ziplist-value"});
  if (name == "value" && info.name == "CONFIG SET")
    return any({"KEA", "", "0"});
  return std::nullopt;
}

/// Whether a malformed command has a timeout that the generator did not intend.
bool may_block_for_long(const store::command_info& info, const command& request) {
  if (!store::validate_command(&info, request.args()).empty() || !store::can_block(info, request.args()))
    return false;
  try {
    const auto timeout = store::parse_block_spec(info, request.args()).timeout;
    return timeout == 0ms || timeout > 1s;
  } catch (const store::command_error&) {
    return false;
  }
}

/// The whole table, in two parts. TROUPE commands are left to the faults, which must keep a majority intact.
struct command_table {
  command_table() {
    for (const auto* const registered : rows.all())
      if (const auto& info = registered->info(); !info.has(store::command_flag::container) &&
                                                 !info.name.starts_with("TROUPE") &&
                                                 info.name != "ACL GENPASS") // would not replay
        (is_local(info) ? local : in_store).push_back(&info);
  }

  resp::dispatch_table rows{resp::all_port_commands().data};
  command_list in_store, local;
};

const command_table& whole_table() {
  static const command_table table;
  return table;
}

/// Generates the requests of one run.
class request_source {
 public:
  request_source(random_source& rng, const server_settings& settings)
      : rng_(rng), generator_(rng.below(UINT64_MAX), server_argument), may_flush_all_(rng.bernoulli(0.1)),
        allows_stale_reads_(settings.allows_stale_reads) {
    settings.scripts_take_time ? choose_slow_script_workloads() : choose_workloads();
    // Half of the commands come from one group, so that they find data to work on.
    const auto group = rng.pick(whole_table().in_store)->group;
    std::ranges::copy_if(whole_table().in_store, std::back_inserter(favourites_),
                         [&](const auto* info) { return info->group == group; });
  }

  planned_workload next_workload() {
    planned_workload workload{rng_.pick(workloads_)};
    workload.seed = rng_.below(UINT64_MAX);
    if (workload.kind == workload_kind::pipeline || workload.kind == workload_kind::disconnect)
      workload.pipeline = store_pipeline();
    else if (workload.kind == workload_kind::local_commands)
      workload.pipeline = local_pipeline();
    return workload;
  }
  /// Whether a workload can rely on its keys and its SELECT.
  bool keeps_reserved_keys() const {
    return !may_flush_all_ && std::ranges::count(workloads_, workload_kind::slow_script) == 0;
  }

 private:
  /// Any command may get -BUSY, even SELECT. The other workloads would then check the wrong keys.
  void choose_slow_script_workloads() {
    using namespace workload_kind;
    workloads_ = {slow_script, slow_script, scripts, pipeline, pipeline, pipeline, disconnect};
    may_flush_all_ = false;
  }

  /// Varies the mix between runs, like that of the faults.
  void choose_workloads() {
    using namespace workload_kind;
    const auto add = [this](std::initializer_list<workload_type> kinds, std::size_t weight) {
      for (; weight > 0; --weight)
        workloads_.insert(workloads_.end(), kinds);
    };
    const auto random_weight = [this] { return one_of<std::size_t>(rng_, {0, 1, 4}); };
    add({pipeline, pipeline, pipeline}, 1 + random_weight());
    add({local_commands, local_commands, disconnect}, rng_.below(2));
    add({oversized}, rng_.bernoulli(0.2) ? 1 : 0);
    add({publish, publish, subscribe}, random_weight());
    add({permissions}, random_weight());
    add({revocation}, rng_.below(3));
    add({scripts, scripts}, 1 + random_weight());
    add({cache, cache}, random_weight());
    if (may_flush_all_) // the remaining workloads rely on their keys
      return;
    for (const auto kind : {counter, lock, read_write, watch})
      add({kind, kind}, random_weight());
    add({stale_reads}, allows_stale_reads_ ? 3 : rng_.below(2));
    add({produce, produce, consume, wait_forever}, random_weight());
    add({pause_clients}, rng_.bernoulli(0.3) ? 2 : 0);
  }

  command generate(const store::command_info& info) {
    for (;;)
      if (command request(generator_.generate(info)); !may_block_for_long(info, request))
        return request;
  }

  command store_command() {
    static const auto* const eval = store::find_command("EVAL"); // null in a build without Lua
    if (eval && rng_.bernoulli(0.05))
      return generate(*eval);
    for (;;)
      if (const auto* const info = rng_.pick(rng_.bernoulli(0.5) ? favourites_ : whole_table().in_store);
          info->name != "FLUSHALL" || may_flush_all_)
        return generate(*info);
  }

  std::vector<command> store_pipeline() {
    std::vector<command> commands;
    if (rng_.bernoulli(0.1))
      commands.push_back({"HELLO", "3"});
    if (rng_.bernoulli(0.1))
      commands.push_back({"SELECT", std::to_string(rng_.below(3))});
    if (rng_.bernoulli(allows_stale_reads_ ? 0.5 : 0.1))
      commands.push_back({"READONLY"});
    commands.append_range(random_batch(rng_, 0.25, 8, [this](auto) { return store_command(); }));
    return commands;
  }

  std::vector<command> local_pipeline() {
    std::vector<command> commands;
    for (auto count = 1 + rng_.below(6); count > 0; --count)
      commands.push_back(rng_.bernoulli(0.3) ? store_command() : generate(*rng_.pick(whole_table().local)));
    return commands;
  }

  random_source& rng_;
  command_generator generator_;
  bool may_flush_all_;
  bool allows_stale_reads_;              ///< when the run begins
  std::vector<workload_type> workloads_; ///< a kind occurs as often as its weight
  command_list favourites_;
};

server_settings random_settings(random_source& rng) {
  server_settings settings;
  settings.timeouts.request = one_of(rng, {1'000ms, 2'000ms, 5'000ms});
  settings.upgraded_version = rng.bernoulli(0.85) ? settings.version : next_cluster_version;
  settings.max_memory = rng.bernoulli(0.2) ? rng.below(4'000) : 0;
  settings.snapshot_after_bytes = std::size_t{2'000} << rng.below(7);
  settings.snapshot_chunk_bytes = one_of<std::size_t>(rng, {200, 2'000, 128 << 10});
  settings.response_window_bytes = one_of<std::size_t>(rng, {500, 64 << 10});
  settings.commit_window_bytes = one_of<std::size_t>(rng, {1'000, 4'000, 64 << 10});
  settings.checksum_interval = one_of(rng, {0s, 1s, 3s});
  settings.max_request_memory = one_of<std::uint64_t>(rng, {0, 0, 20'000});
  settings.node_memory = one_of<std::uint64_t>(rng, {0, 600'000'000});
  settings.min_view_allowance = one_of<std::size_t>(rng, {0, 32 << 20});
  settings.allows_stale_reads = rng.bernoulli(0.3);
  return settings;
}

planned_conversation plan_request(random_source& rng, const server_schedule& plan, duration at,
                                  planned_workload workload) {
  const replica_id to{static_cast<std::uint16_t>(rng.below(plan.setup.replicas))};
  workload.seed = rng.below(UINT64_MAX);
  return {0, at, to, std::move(workload)};
}

/// A lease exists only while reads arrive, so a steady reader and a writer start just before some of the
/// faults that replace a leader. Unless the setting is pinned, it may change under their load.
void add_steady_clients(const server_schedule& plan, std::vector<planned_conversation>& all) {
  constexpr std::uint64_t steady_client_rng_stream = 331;
  constexpr std::size_t max_faults = 3;
  random_source rng(plan.seed, steady_client_rng_stream);
  const bool may_switch = plan.read_consistency.empty() && rng.bernoulli(0.5);
  std::vector<duration> times;
  for (const auto& spec : plan.faults)
    if (spec.targets_leader || spec.is<transfer_fault>())
      times.push_back(spec.at);
  for (std::size_t n = 0; n < std::min(max_faults, times.size()); ++n) {
    const auto start = std::max<duration>(rng.pick(times) - 100ms, 0ms);
    const auto length = std::min(one_of<duration>(rng, {300ms, 1'500ms}), plan.fault_phase - start);
    for (const auto& repeated : {command{"GET", "steady"}, command{"INCR", "steady"}})
      all.push_back(plan_request(rng, plan, start, {workload_kind::repeat, {repeated}, 0, length}));
    if (!may_switch)
      continue;
    for (const std::string_view mode : {"quorum", "lease"}) {
      const auto at = start + uniform(rng, 0ms, length);
      const command change{"CONFIG", "SET", store::read_consistency_setting, mode};
      all.push_back(plan_request(rng, plan, at, {workload_kind::pipeline, {change}}));
    }
  }
}

void add_on_every_node(random_source& rng, const server_schedule& plan, duration at,
                       const planned_workload& workload, std::vector<planned_conversation>& all) {
  for (const auto node : first_replicas(plan.setup.replicas))
    all.emplace_back(plan_request(rng, plan, at, workload)).to = node;
}

/// A node that can send but not receive lets a write time out although it is committed. Random requests
/// rarely meet a fault that is long enough, so such a fault starts with a write through each node.
void add_read_back_clients(const server_schedule& plan, std::vector<planned_conversation>& all) {
  constexpr std::uint64_t read_back_rng_stream = 341;
  random_source rng(plan.seed, read_back_rng_stream);
  for (const auto& spec : plan.faults)
    if (spec.is<one_way_fault>() && spec.length > plan.settings.timeouts.request)
      add_on_every_node(rng, plan, spec.at + 1ms, {workload_kind::read_back}, all);
}

/// A stale read is too old only on a node that has been cut off for an election timeout, since before a write
/// to its key. And that node must have no timed-out write yet. Random requests rarely meet this window.
void add_late_stale_reads(const server_schedule& plan, std::vector<planned_conversation>& all) {
  constexpr std::uint64_t stale_read_rng_stream = 361;
  random_source rng(plan.seed, stale_read_rng_stream);
  const duration election = plan.settings.timeouts.election;
  const planned_workload write{workload_kind::pipeline, {command{"INCR", "late"}}};
  const planned_workload read{workload_kind::pipeline, {command{"READONLY"}, command{"GET", "late"}}};
  for (const auto& spec : plan.faults) {
    const bool cuts_off = spec.is<partition_fault>() || spec.is<one_way_fault>();
    if (!cuts_off || spec.length <= election * 3 / 2)
      continue;
    add_on_every_node(rng, plan, spec.at + 1ms, write, all);
    for (const auto delay : {election * 3 / 2, election * 2})
      if (delay < spec.length)
        add_on_every_node(rng, plan, spec.at + delay, read, all);
  }
}

/// Starts each longer throttle with a write that occupies a link for up to three election timeouts. Random
/// values are too small to hold up a heartbeat. The key is deleted at once, which keeps the snapshots cheap.
void add_large_writes(const server_schedule& plan, std::vector<planned_conversation>& all) {
  constexpr std::uint64_t large_write_rng_stream = 371;
  constexpr double max_bytes = 200'000;
  random_source rng(plan.seed, large_write_rng_stream);
  const duration election = plan.settings.timeouts.election;
  for (const auto& spec : plan.faults) {
    const auto* const throttle = std::get_if<throttle_fault>(&spec.kind);
    if (!throttle || throttle->scope == link_scope::clients || spec.length < election / 2 ||
        plan.setup.replicas == 1)
      continue;
    const auto bytes =
        static_cast<double>(throttle->effect.bandwidth) * in_seconds(uniform(rng, election, 3 * election));
    const command write{"SET", "large",
                        std::string(static_cast<std::size_t>(std::min(bytes, max_bytes)), 'x')};
    all.push_back(
        plan_request(rng, plan, spec.at, {workload_kind::pipeline, {write, command{"DEL", "large"}}}));
  }
}

/// A pop is held for only a few milliseconds, so workers on all nodes start just before some of the faults.
void add_job_workers(const server_schedule& plan, std::vector<planned_conversation>& all) {
  constexpr std::uint64_t job_queue_rng_stream = 354;
  constexpr std::size_t bursts = 3;
  random_source rng(plan.seed, job_queue_rng_stream);
  if (!plan.faults.empty() && !rng.bernoulli(0.3))
    return;
  for (std::size_t n = 0; n < bursts; ++n) {
    const auto at = plan.faults.empty() ? uniform(rng, 0ms, plan.fault_phase) : rng.pick(plan.faults).at;
    add_on_every_node(rng, plan, std::max<duration>(at - 50ms, 0ms), {workload_kind::job_queue, {}, 0, 70ms},
                      all);
  }
}

/// Gives some clusters a list of preferred leaders. The real delay would outlast the faults.
void choose_preferred_leaders(const server_schedule& plan, server_settings& settings) {
  constexpr std::uint64_t preference_rng_stream = 391;
  random_source rng(plan.seed, preference_rng_stream);
  if (plan.setup.replicas == 1 || !rng.bernoulli(0.3))
    return;
  for (auto count = 1 + rng.below(3); count > 0; --count)
    settings.preferred_leaders.push_back({static_cast<std::uint16_t>(rng.below(plan.setup.replicas))});
  settings.preferred_leader_delay = one_of<duration>(rng, {0s, 0s, 1s});
}

/// Changes the preferred leader shortly before some of the faults, so that they meet a transfer.
void add_preference_changes(const server_schedule& plan, std::vector<planned_conversation>& all) {
  constexpr std::uint64_t preference_change_rng_stream = 392;
  random_source rng(plan.seed, preference_change_rng_stream);
  for (auto count = plan.faults.empty() ? 0 : rng.below(5); count > 0; --count) {
    const auto fault_at = rng.pick(plan.faults).at;
    const auto at = std::max<duration>(fault_at - uniform(rng, 0ms, 1s), 0ms);
    const auto name = site{}.name_of({static_cast<std::uint16_t>(rng.below(plan.setup.replicas))});
    const command change{"CONFIG", "SET", store::preferred_leaders_setting, name};
    all.push_back(plan_request(rng, plan, at, {workload_kind::pipeline, {change}}));
  }
}

} // namespace

void set_random_server_setup(random_source& rng, server_schedule& plan) {
  constexpr std::uint64_t max_drift_ppm = 500; // the limit of NTP
  auto& setup = plan.setup;
  auto& settings = plan.settings = random_settings(rng);
  setup.seed = plan.seed;
  setup.replicas = one_of<std::size_t>(rng, {1, 1, 3, 3, 3, 3, 3, 3, 3, 5});
  using enum cluster_origin;
  settings.origin = one_of(
      rng, {members, members, members, members, members, founding, founding, founding, growth, restore});
  // Members from the start have no replicated addresses at first, so they can find only listed nodes.
  settings.listed_nodes =
      settings.origin == members ? 0 : std::min(setup.replicas, one_of<std::size_t>(rng, {3, 5}));
  constexpr std::uint64_t slow_script_rng_stream = 320;
  if (random_source choice(plan.seed, slow_script_rng_stream);
      choice.bernoulli(0.15) && settings.version == settings.upgraded_version) {
    settings.scripts_take_time = true;
    settings.max_script_time_ms =
        one_of<std::uint64_t>(choice, {300, 300, 2'000}); // an election fits into 2 s
    settings.busy_threshold_ms = one_of<std::uint64_t>(choice, {20, 200});
  }
  // The data is small, so only small messages make a transfer window span several.
  constexpr std::uint64_t transfer_rng_stream = 337;
  random_source transfer_rng(plan.seed, transfer_rng_stream);
  settings.max_chunk_bytes = one_of<std::size_t>(transfer_rng, {100, 400, SIZE_MAX});
  settings.max_append_bytes = one_of<std::size_t>(transfer_rng, {2'000, SIZE_MAX});
  constexpr std::uint64_t read_consistency_rng_stream = 330;
  random_source read_rng(plan.seed, read_consistency_rng_stream);
  settings.read_consistency =
      store::parse_read_consistency(plan.read_consistency)
          .value_or(one_of(read_rng, {store::read_consistency::quorum, store::read_consistency::lease}));
  choose_preferred_leaders(plan, settings);
  // Only a tiny window makes the random pipelines wait.
  constexpr std::uint64_t window_rng_stream = 401;
  random_source window_rng(plan.seed, window_rng_stream);
  settings.write_window =
      one_of<resp::window_limits>(window_rng, {{}, {200, 400, 800}, {1'000, 4'000, 8'000}});
  setup.raft = router::server_raft_options(settings.timeouts);
  for (std::size_t i = 0; i < setup.replicas; ++i)
    setup.clock_rates.push_back(
        static_cast<std::int64_t>(uniform(rng, 1'000'000 - max_drift_ppm, 1'000'000 + max_drift_ppm)));
  setup.network.delay = uniform(rng, 10us, 2ms);
  setup.network.jitter = uniform(rng, 0us, 2 * setup.network.delay);
  setup.client_network = setup.network;
  setup.storage_latency = uniform(rng, 50us, 5ms);
  setup.durable = true;
  plan.fault_phase = uniform(rng, 2s, 12s) + (settings.origin == founding ? settings.founding_delay : 0s);
  constexpr std::uint64_t memory_rng_stream = 353;
  if (random_source choice(plan.seed, memory_rng_stream); choice.bernoulli(0.3))
    settings.memory_faults = {plan.fault_phase, one_of<duration>(choice, {5ms, 200ms, 2'000ms}),
                              choice.below(UINT32_MAX)};
}

std::vector<planned_conversation> random_server_requests(random_source& rng, const server_schedule& plan) {
  request_source source(rng, plan.settings);
  std::vector<planned_conversation> all(uniform(rng, std::uint64_t{10}, std::uint64_t{120}));
  duration previous{0};
  for (auto& request : all) {
    // Bursts make requests overlap.
    request.at = previous = rng.bernoulli(0.4)
                                ? std::min(previous + uniform(rng, 0ms, 10ms), plan.fault_phase)
                                : uniform(rng, 0ms, plan.fault_phase);
    request.to = {static_cast<std::uint16_t>(rng.below(plan.setup.replicas))};
    request.workload = source.next_workload();
  }
  if (rng.bernoulli(0.03)) // rare, because it takes as long as the rest of a run
    all.front().workload = planned_workload{workload_kind::slow_reader, {}, all.front().workload.seed};
  add_steady_clients(plan, all);
  add_read_back_clients(plan, all);
  add_large_writes(plan, all);
  if (plan.settings.allows_stale_reads)
    add_late_stale_reads(plan, all);
  if (source.keeps_reserved_keys())
    add_job_workers(plan, all);
  if (!plan.settings.preferred_leaders.empty())
    add_preference_changes(plan, all);
  sort_and_number(all);
  return all;
}

} // namespace troupe::testkit::chaos
