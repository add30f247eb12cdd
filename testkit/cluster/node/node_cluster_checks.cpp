// What `verify` checks in a node_cluster.

#include "actors/node/applier/backup.hpp"
#include "actors/node/directory/stored_state.hpp"
#include "protocol/node_entries.hpp"
#include "protocol/request_entry.hpp"
#include "protocol/typed/print.hpp"
#include "testkit/check/replay/machine_checker.hpp"
#include "testkit/cluster/node/simulated_application.hpp"

namespace troupe::testkit {

namespace {

/// An exception counts as an empty reply here. `check_machine` reports it, and says more.
actors::node_sessions::verdict replayed_verdict(actors::node_state& state, const node_request& write,
                                                const raft::entry& entry) try {
  return state.apply_write(write, entry);
} catch (...) {
  state.sessions().record(*write.sequence, "");
  return actors::node_sessions::verdict::execute;
}

/// Lets a `node_state` execute its writes on all programs.
struct all_programs : small_state_machine<all_programs> {
  explicit all_programs(replay::compared_programs& compared) : programs(&compared) {}
  bool is_read(const command&) const override { return false; }
  std::string read(const command&, wall_time) override { return ""; }
  std::string apply(const command& cmd, const apply_context& ctx) override {
    return programs->apply(cmd, ctx);
  }
  void save(std::string&) const {}
  void load(snapshot_parser&) {}

  replay::compared_programs* programs;
};

void replace_by_no_op(raft::entry_ptr& entry) {
  entry =
      std::make_shared<const raft::entry>(raft::entry{entry->term, entry->index, raft::no_op{}, entry->time});
}

loaded_state parse_backup(const std::string& contents, std::string_view application,
                          const state_machine_factory& make_state) {
  virtual_disk files(random_source(0, 0));
  const auto file = files.open_new("backup");
  file->write(0, contents);
  return actors::read_backup(*file, "a backup", application, make_state);
}

} // namespace

std::vector<std::string> node_cluster::find_violations(request_id& current) {
  if (application_)
    application_->scheduler().check_threads();
  if (!checker_.is_replayable()) {
    sim_.compare_replicas();
    return violations();
  }
  auto executed = replay_sessions();
  executed.programs.finish();
  const auto runs = runs_of_programs(executed);
  // A faulty state machine comes first, because it is the cause of the replicas' disagreements.
  for (const auto& [program, run] : runs)
    if (auto violation = replay::check_machine(run, checker_.invariant_for(run)).or_else([&] {
          return checker_.check_steps(run, current);
        }))
      return checker_.violations_after(
          runs.size() == 1
              ? std::move(violation->text)
              : fmt::format("{} (in a program of version {})", violation->text, programs_[program].version),
          violation->request);
  if (const auto& difference = executed.programs.difference())
    return checker_.violations_after(difference->text, difference->request);
  sim_.compare_replicas();
  if (auto violation = check_order_of_writes(executed.run.log, current)) // a replay would blame the replies
    return checker_.violations_after(std::move(*violation), current);
  // The nodes agree with each other, so the cause of a mismatch may be that the replay runs at another time.
  const auto explain = checker_.has_custom_state() ? replay::find_irreproducible_read : nullptr;
  for (const auto& [program, run] : runs) {
    if (auto result = checker_.check_replay(run, current, explain); !result.empty())
      return result;
    if (auto violation = check_backups(run, program, executed.run.log))
      return {std::move(*violation)};
  }
  return {};
}

/// It depends on the code of the sessions. `check_order_of_writes` does not.
node_cluster::executed_writes node_cluster::replay_sessions() const {
  // GCC 16.2 destroys a member in nested braces twice if a later initializer throws, as `make_state` may.
  replay::compared_programs programs(programs_);
  executed_writes result{{{}, sim_.committed(), {}}, std::move(programs)};
  actors::node_state replayed([&] { return std::make_unique<all_programs>(result.programs); });
  replayed.set_founders(founders());
  result.run.versions.set_from({}, first_version_);
  for (auto& entry : result.run.log) {
    if (!entry)
      continue;
    const auto write = decode_node_request(*entry);
    if (!write)
      replayed.apply_control_entry(*entry);
    if (replayed.version() != result.run.versions.at(entry->index))
      result.run.versions.set_from(entry->index, replayed.version());
    if (write && write->sequence &&
        replayed_verdict(replayed, *write, *entry) != actors::node_sessions::verdict::execute)
      replace_by_no_op(entry);
  }
  return result;
}

/// Returns what each program has to get right, by its number.
std::map<std::size_t, replay::recorded_run>
node_cluster::runs_of_programs(const executed_writes& executed) const {
  std::map<std::size_t, replay::recorded_run> runs;
  for (std::size_t program = 0; program < programs_.size(); ++program) {
    if (!executed.programs.make_start_state(program))
      continue;
    auto& run = runs[program] = executed.run;
    run.make_state = executed.programs.make_start_state(program);
    run.observations = checker_.observations();
    for (request_number number = 0; number < requests().size(); ++number)
      run.observations[number].id.client =
          to_string(submitters_.contains(number) ? submitters_.at(number)
                                                 : sim_.member_of(requests_.all[number].last_target));
    if (programs_.size() > 1)
      leave_out_other_programs(run, program);
  }
  return runs;
}

/// Keeps the writes between the program's start and the end of its version, and the reads that it has
/// answered. A read has no version, so the programs need not agree on it.
void node_cluster::leave_out_other_programs(replay::recorded_run& run, std::size_t program) const {
  std::set<std::string> left_out;
  for (auto& entry : run.log) {
    const bool is_too_new = run.versions.at(entry->index) > programs_[program].version;
    if (const auto write = decode_request(*entry);
        write && (is_too_new || entry->index <= programs_[program].start)) {
      run.has_final_state &= !is_too_new;
      left_out.insert(write->id.mid);
      replace_by_no_op(entry);
    }
  }
  std::erase_if(run.observations, [&](const replay::observation& op) {
    const auto number = requests_.by_mid.at(op.id.mid);
    return left_out.contains(op.id.mid) ||
           (request_programs_[number] != program && is_read_for_its_node(number));
  });
}

std::optional<std::string> node_cluster::check_order_of_writes(const std::vector<raft::entry_ptr>& log,
                                                               request_id& current) const {
  std::map<replica_id, request_number> latest;
  for (const auto& entry : log) {
    const auto write = decode_request(*entry);
    if (!write)
      continue;
    current = write->id;
    const auto found = requests_.by_mid.find(write->id.mid);
    if (found == requests_.by_mid.end() || requests_.all[found->second].command != write->command)
      return fmt::format("only submitted writes are executed: entry {} is {}", entry->index.value,
                         typed::describe_command(write->command));
    const auto [previous, is_first] =
        latest.try_emplace(requests_.all[found->second].last_target, found->second);
    if (!is_first && previous->second == found->second)
      return fmt::format("applied exactly once: {} of {} is executed again as entry {}", write->id.mid,
                         write->id.client, entry->index.value);
    if (previous->second > found->second)
      return fmt::format(
          "each node's writes keep their order: {} of {} is entry {}, but was submitted before {}",
          write->id.mid, write->id.client, entry->index.value, requests_.all[previous->second].mid);
    previous->second = found->second;
  }
  current = {};
  return std::nullopt;
}

/// Each backup must have the state of the log at its index, and no write that was acknowledged before its
/// call may lie beyond that.
std::optional<std::string> node_cluster::check_backups(const replay::recorded_run& run, std::size_t program,
                                                       const std::vector<raft::entry_ptr>& whole_log) const {
  for (const auto& [called_at, writer, call] : backups_) {
    if (writer != program || !call->reply || call->reply->outcome != outcome::ok)
      continue;
    const auto loaded = parse_backup(call->backup, application, programs_[program].make_state);
    const auto replayed = run.make_state();
    for (const auto& entry : run.log)
      if (const auto write = decode_request(*entry); write && entry->index.value <= loaded.index)
        replayed->apply(write->command, run.versions.context_of(*entry, write->id));
    for (auto next = loaded.index; next < whole_log.size(); ++next)
      if (const auto write = decode_request(*whole_log[next]);
          write && find_request(write->id.mid)->replied_at.value_or(never) < called_at)
        return fmt::format("a backup has every acknowledged write: one ends at index {}, but {} is entry {}",
                           loaded.index, write->id.mid, next + 1);
    if (loaded.index == 0 || loaded.index > run.log.size() ||
        run.log[loaded.index - 1]->term.value != loaded.term ||
        loaded.version != run.versions.at({loaded.index}) ||
        troupe::checksum(*loaded.state) != troupe::checksum(*replayed))
      return fmt::format("a backup matches the log: the one at index {} does not", loaded.index);
  }
  return std::nullopt;
}

} // namespace troupe::testkit
