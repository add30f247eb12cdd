#include "server/sim/forced_recovery.hpp"

#include "server/recovery/backup_files.hpp"
#include "server/recovery/replayed_state.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

using recovery::if_incomplete;
using recovery::stored_log;
using entry_list = std::vector<raft::entry_ptr>;

constexpr std::uint64_t moment_rng_stream = 370, restore_rng_stream = 371;

// ---- the survivors

void flip_random_bit(virtual_disk& files, random_source& rng) {
  const auto names = files.list();
  if (names.empty())
    return;
  const auto name = rng.pick(names);
  if (const auto bytes = files.read(name).size(); bytes > 0)
    files.flip_bit(name, rng.below(bytes), static_cast<unsigned>(rng.below(8)));
}

/// Returns nullopt if the tool refuses the directory.
std::optional<stored_log> try_read(virtual_disk& files, if_incomplete policy) {
  try {
    return recovery::read_log(files, policy);
  } catch (const disk::disk_error&) {
    return std::nullopt;
  }
}

/// How many of the committed entries the log has.
std::size_t committed_prefix(const stored_log& log, const entry_list& committed) {
  std::size_t count = log.state.snapshot ? log.state.snapshot->last_index.value : 0;
  for (const auto& entry : log.state.entries)
    if (entry->index.value == count + 1 && count < committed.size() && committed[count] &&
        *committed[count] == *entry)
      ++count;
  return count;
}

/// Whether a later leader has discarded all entries of the log's last term. It can then have committed an
/// older entry that this log lacks (figure 8), which no survivor's directory shows.
bool has_lost_its_term(const stored_log& log, const entry_list& committed) {
  const auto term = log.end().term;
  return std::ranges::none_of(committed, [=](const auto& entry) { return entry && entry->term == term; }) &&
         std::ranges::any_of(committed, [=](const auto& entry) { return entry && entry->term > term; });
}

// ---- the backup

/// The state after the committed entries up to `prefix`, and then after `tail`, in the form of a backup. It
/// is computed without any node's snapshot.
std::string expected_state(const server_cluster& cluster, std::size_t prefix, const entry_list& tail) {
  entry_list entries(cluster.internals().committed().begin(),
                     cluster.internals().committed().begin() + static_cast<std::ptrdiff_t>(prefix));
  std::ranges::copy_if(tail, std::back_inserter(entries),
                       [=](const auto& entry) { return entry->index.value > prefix; });
  store::replicated_store store(cluster.initial_voters());
  for (const auto& entry : entries) {
    const auto writes = cluster::decode_writes(*entry);
    for (std::size_t offset = 0; offset < std::max<std::size_t>(writes.size(), 1); ++offset)
      store.apply(*entry, writes.empty() ? nullptr : &writes[offset], {.needs_reply = false}, offset);
  }
  std::string bytes;
  for (const auto view = store.take_backup({}, {}); !view.data->write_chunk(bytes, 1 << 20);) {
  }
  return bytes;
}

/// The power fails during a first attempt. What is left must be refused, unless it is complete.
std::string check_interrupted_copy(virtual_disk& backup, random_source& rng) {
  constexpr std::uint64_t max_operations = 40;
  const auto source = recovery::verify_backup(backup);
  virtual_disk files({rng.below(UINT64_MAX), 0});
  files.fail_at(1 + rng.below(max_operations), "the power has failed");
  try {
    recovery::write_backup(files, source.manifest.header, *source.data);
  } catch (const disk::disk_error&) { // NOLINT(bugprone-empty-catch): that is the fault
  }
  const bool has_finished = !files.has_failed();
  files.lose_power();
  try {
    if (recovery::verify_backup(files).manifest.checksum != source.manifest.checksum)
      return "an interrupted restore is refused: it passes with other data";
  } catch (const disk::disk_error& error) {
    if (has_finished)
      return fmt::format("a finished restore is durable: {}", error.what());
  }
  return {};
}

restored_backup back_up(recovery::replayed_state& state, std::string expected, random_source& rng) {
  const auto view = state.take_backup(next_cluster_version);
  restored_backup result{virtual_disk({rng.below(UINT64_MAX), 0}), view.header, std::move(expected)};
  recovery::write_backup(result.files, view.header, *view.data);
  return result;
}

/// `troupe-admin backup --force`. Returns nullopt if the node had no data yet.
std::optional<restored_backup> back_up_all(const server_cluster& cluster, const stored_log& log,
                                           random_source& rng) {
  if (log.end().index == log_index{})
    return std::nullopt;
  recovery::replayed_state state(log, if_incomplete::salvage);
  return back_up(
      state,
      expected_state(cluster, committed_prefix(log, cluster.internals().committed()), log.state.entries),
      rng);
}

/// `troupe-admin recover --before` a random committed entry. Returns nullopt if the directory has none.
std::optional<restored_backup> back_up_before(const server_cluster& cluster, const virtual_disk& files,
                                              const stored_log& log, random_source& rng) {
  disk::log_history history(std::make_unique<virtual_disk>(files.copy()));
  if (history.spans().empty())
    return std::nullopt;
  const auto& range = rng.pick(history.spans());
  const log_index before{range.first.value + rng.below(range.last.value - range.first.value + 1)};
  if (before.value < 2 || before.value > cluster.internals().committed().size())
    return std::nullopt;
  bool has_term = false; // the option --term
  history.read(before, before, [&](const raft::entry& entry) {
    has_term = entry.term == cluster.internals().committed()[before.value - 1]->term;
  });
  if (!has_term)
    return std::nullopt;
  recovery::replayed_state state(history, range, log.owner, before, 0);
  return back_up(state, expected_state(cluster, before.value - 1, {}), rng);
}

// ---- the new cluster

/// One node starts from the backup, and two others with empty directories. One of them crashes meanwhile.
std::vector<std::string> run_new_cluster(const server_cluster& old, restored_backup backup,
                                         random_source& rng) {
  const auto age = std::chrono::ceil<std::chrono::milliseconds>(old.now() - instant{});
  server_cluster cluster({.seed = rng.below(UINT32_MAX),
                          .server = {.origin = cluster_origin::restore,
                                     .version = old.settings().upgraded_version,
                                     .wall_clock_offset = age},
                          .backup = std::make_shared<restored_backup>(std::move(backup))});
  const command write{"DEL", "probe"}; // accepted above maxmemory
  cluster.execute(write, cluster.ids().front(), uniform(rng, 1ms, 500ms));
  cluster.run_for(uniform(rng, 0ms, 500ms));
  const auto victim = rng.pick(cluster.ids());
  cluster.crash(victim);
  cluster.start(victim);
  const auto deadline = cluster.now() + 60s;
  bool has_written = false;
  cluster.run_until([&] { return cluster.has_full_membership(); }, deadline);
  for (; !has_written && cluster.now() < deadline; cluster.run_for(50ms))
    has_written = cluster.execute(write, victim).value_or("").starts_with(':');
  if (!has_written || !cluster.run_until([&] { return cluster.has_converged(); }, deadline))
    cluster.add_violation("a restored cluster accepts writes: not within a minute");
  auto violations = cluster.verify();
  for (auto& violation : violations)
    violation += " (in the cluster that a forced recovery has created)";
  return violations;
}

} // namespace

forced_recovery::forced_recovery(server_cluster& cluster, const server_schedule& plan, note_logger log)
    : cluster_(cluster), seed_(plan.seed), log_(std::move(log)), rng_(seed_, moment_rng_stream),
      keeps_survivors_(rng_.bernoulli(0.25)), watcher_(watch_terms(cluster_.now() + plan.fault_phase)) {
  cluster_.schedule_at(cluster_.now() + uniform(rng_, duration(0), plan.fault_phase),
                       [this] { inspect_directories(); });
}

/// The logs differ most when a leader has just replaced another.
task forced_recovery::watch_terms(instant end) {
  constexpr std::chrono::milliseconds poll_interval(50);
  for (term_number known; cluster_.now() < end;) {
    co_await delay(cluster_, poll_interval);
    const auto& committed = cluster_.internals().committed();
    const auto term = committed.empty() || !committed.back() ? known : committed.back()->term;
    if (const auto previous = std::exchange(known, term); previous != term && previous != term_number{})
      inspect_directories();
  }
}

void forced_recovery::inspect_directories() {
  const auto& committed = cluster_.internals().committed();
  std::vector<virtual_disk> directories;
  for (const auto id : cluster_.ids())
    directories.push_back(cluster_.copy_disk(id)->copy());
  std::vector<std::pair<replica_id, stored_log>> logs;
  for (const auto id : cluster_.ids()) {
    auto& files = directories[id.value];
    const bool is_damaged = rng_.bernoulli(0.2);
    const bool is_intact = !is_damaged && cluster_.running(id) && cluster_.internals().is_alive(id);
    if (is_damaged)
      flip_random_bit(files, rng_);
    auto log = try_read(files, is_intact ? if_incomplete::refuse : if_incomplete::salvage);
    const auto stored =
        is_intact ? std::min(cluster_.core(id).stored_index(), cluster_.synced_index(id)) : log_index{};
    if (is_intact && (!log || log->end().index < stored))
      cluster_.add_violation(fmt::format("a backup has what its node has stored: {} has stored {} entries",
                                         to_string(id), stored.value));
    if (log)
      logs.emplace_back(id, std::move(*log));
  }
  for (const auto& [chosen_id, chosen] : logs)
    for (const auto& [other_id, other] : logs)
      if (!recovery::is_more_recent(other, chosen) &&
          committed_prefix(chosen, committed) < committed_prefix(other, committed) &&
          !has_lost_its_term(chosen, committed))
        cluster_.add_violation(fmt::format(
            "forced recovery keeps the survivors' committed entries: {} is preferred to {}, but lacks "
            "entry {}",
            to_string(chosen_id), to_string(other_id), committed_prefix(other, committed)));
  if (!keeps_survivors_ || (!survivors_.empty() && rng_.bernoulli(0.5)))
    return;
  log_("the directories are copied for a forced recovery");
  survivors_.clear();
  for (auto& files : directories)
    if (rng_.bernoulli(0.6))
      survivors_.push_back(files.copy());
}

std::vector<std::string> forced_recovery::restore() {
  random_source rng(seed_, restore_rng_stream);
  std::optional<stored_log> chosen;
  const virtual_disk* chosen_files = nullptr;
  for (auto& files : survivors_)
    if (auto log = try_read(files, if_incomplete::salvage);
        log && (!chosen || recovery::is_more_recent(*log, *chosen))) {
      chosen = std::move(log);
      chosen_files = &files;
    }
  if (!chosen)
    return {};
  try {
    auto backup = rng.bernoulli(0.3) ? back_up_before(cluster_, *chosen_files, *chosen, rng)
                                     : back_up_all(cluster_, *chosen, rng);
    if (!backup)
      return {};
    log_(fmt::format("a new cluster is restored from the state at index {}", backup->header.index.value));
    if (auto violation = check_interrupted_copy(backup->files, rng); !violation.empty())
      return {std::move(violation)};
    return run_new_cluster(cluster_, std::move(*backup), rng);
  } catch (const disk::disk_error& error) {
    return {fmt::format("a readable directory can be restored: {}", error.what())};
  }
}

} // namespace troupe::testkit::chaos
