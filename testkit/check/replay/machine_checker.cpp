#include "testkit/check/replay/machine_checker.hpp"

#include "actors/state/running_command.hpp"
#include "protocol/request_entry.hpp"
#include "protocol/typed/print.hpp"
#include "testkit/check/replay/snapshot_budget.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <stdexcept>
#include <string_view>

namespace troupe::replay {

namespace {

/// A snapshot is loaded in this many chunks, because a reader must accept chunks that end anywhere.
constexpr std::size_t snapshot_chunks = 7;

/// Ends the replay at the first violation.
struct contract_violation : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Returns the result of `call`. If the state machine throws, the violation says what it was doing.
template <class Call>
auto naming_errors(std::string_view activity, const command& cmd, Call call) {
  const actors::running_command running(cmd);
  const auto violation_for = [&](std::string_view reason) {
    return contract_violation(fmt::format("state machine does not throw: {}{}{}: {}", activity,
                                          activity.empty() ? "" : " ", typed::describe_command(cmd), reason));
  };
  try {
    return call();
  } catch (const contract_violation&) {
    throw;
  } catch (const std::exception& error) {
    throw violation_for(error.what());
  } catch (...) {
    throw violation_for("an unknown exception");
  }
}

/// Behaves like the instance that it owns, and checks the invariant in each of its states.
class audited_machine final : public state_machine {
 public:
  audited_machine(std::unique_ptr<state_machine> inner, const state_check& invariant)
      : inner_(std::move(inner)), invariant_(invariant) {
    if (const auto error = audit())
      throw contract_violation("custom invariant: in the initial state: " + *error);
  }

  bool is_read(const command& cmd) const override { return inner_->is_read(cmd); }
  std::string read(const command& cmd, wall_time now) override {
    auto reply = inner_->read(cmd, now);
    if (const auto error = audit())
      throw contract_violation(
          fmt::format("custom invariant: after the read {}: {}", typed::describe_command(cmd), *error));
    return reply;
  }
  std::string apply(const command& cmd, const apply_context& ctx) override {
    auto reply = inner_->apply(cmd, ctx);
    if (const auto error = audit())
      throw contract_violation(fmt::format("custom invariant: after {} ({} of {}, entry {}): {}",
                                           typed::describe_command(cmd), ctx.request.mid, ctx.request.client,
                                           ctx.index.value, *error));
    return reply;
  }
  std::unique_ptr<snapshot_writer> take_snapshot() override { return inner_->take_snapshot(); }
  std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const override {
    return inner_->make_snapshot_reader();
  }
  void load_snapshot(raft::snapshot_reader& parsed) override { inner_->load_snapshot(parsed); }

 private:
  std::optional<std::string> audit() const { return invariant_ ? invariant_(*inner_) : std::nullopt; }

  std::unique_ptr<state_machine> inner_;
  const state_check& invariant_;
};

/// Behaves like the original instance, and compares the two others with it.
class compared_machines final : public state_machine {
 public:
  compared_machines(const state_machine_factory& make_state, const state_check& invariant)
      : make_state_(make_state), original_(std::make_unique<audited_machine>(make_state(), invariant)),
        twin_(make_state()), restored_(make_state()), snapshot_(serialize(*original_)) {}

  bool is_read(const command& cmd) const override {
    return naming_errors("is_read of", cmd, [&] { return original_->is_read(cmd); });
  }
  std::string read(const command& cmd, wall_time now) override {
    auto reply = run_on_all(cmd, [&](state_machine& machine) { return machine.read(cmd, now); });
    if (is_snapshot_current_ && budget_.allows_after_read(snapshot_.size()) && save(*original_) != snapshot_)
      throw contract_violation(
          fmt::format("reads do not change the state: {} changes the snapshot", last_command()));
    return reply;
  }
  std::string apply(const command& cmd, const apply_context& ctx) override {
    auto reply = run_on_all(cmd, [&](state_machine& machine) { return machine.apply(cmd, ctx); });
    is_snapshot_current_ = budget_.allows_after_write(cmd, snapshot_.size());
    if (is_snapshot_current_)
      check_snapshots();
    return reply;
  }
  std::unique_ptr<snapshot_writer> take_snapshot() override { return original_->take_snapshot(); }
  std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const override {
    return original_->make_snapshot_reader();
  }
  void load_snapshot(raft::snapshot_reader& parsed) override { original_->load_snapshot(parsed); }

  /// Checks the snapshots of the final state, which `apply` skips if the state is large.
  void finish() {
    if (!is_snapshot_current_)
      check_snapshots();
  }

 private:
  std::string last_command() const { return typed::describe_command(last_command_); }
  std::string save(state_machine& machine) const {
    return naming_errors("saving a snapshot after", last_command_, [&] { return serialize(machine); });
  }

  /// The twin runs last. If a clock ticks meanwhile, it differs too, and the snapshot is not blamed.
  template <class Run>
  std::string run_on_all(const command& cmd, Run run) {
    last_command_ = cmd;
    const auto run_on = [&](state_machine& machine) {
      return naming_errors("", cmd, [&] { return run(machine); });
    };
    auto reply = run_on(*original_);
    const auto restored_reply = run_on(*restored_);
    if (const auto other = run_on(*twin_); other != reply)
      throw contract_violation(
          fmt::format("deterministic state machine: {} returns {}, but {} on a second instance{}",
                      last_command(), typed::describe_reply(reply), typed::describe_reply(other),
                      typed::describe_hidden_difference(reply, other)));
    if (restored_reply != reply)
      throw contract_violation(
          fmt::format("complete snapshots: {} returns {}, but {} on an instance that has loaded a snapshot{}",
                      last_command(), typed::describe_reply(reply), typed::describe_reply(restored_reply),
                      typed::describe_hidden_difference(reply, restored_reply)));
    return reply;
  }

  void check_snapshots() {
    naming_errors("saving a snapshot after", last_command_, [&] { finish_open_snapshot(); });
    snapshot_ = save(*original_);
    if (save(*twin_) != snapshot_)
      fail("deterministic state machine", "a second instance saves a different snapshot");
    naming_errors("loading a snapshot after", last_command_, [&] { restore(save(*restored_)); });
    if (save(*restored_) != snapshot_)
      fail("complete snapshots", "an instance that has loaded a snapshot saves a different one; loading must "
                                 "restore all that was saved, and replace any initial contents");
    open_snapshot_ = original_->take_snapshot();
  }

  /// A replica goes on applying entries while it writes a snapshot.
  void finish_open_snapshot() {
    if (!open_snapshot_ || open_snapshot_->is_abandoned())
      return;
    std::string data;
    while (!open_snapshot_->write_chunk(data, snapshot_budget::max_bytes)) {
    }
    if (data != snapshot_)
      fail("point-in-time snapshots", "a snapshot that was taken earlier has changed");
  }

  void restore(std::string_view data) {
    restored_ = make_state_();
    const auto reader = restored_->make_snapshot_reader_with(make_state_);
    const auto chunk_bytes = data.size() / snapshot_chunks + 1;
    do {
      const auto chunk = data.substr(0, chunk_bytes);
      data.remove_prefix(chunk.size());
      if (const auto error = reader->read(chunk, data.empty()))
        fail("complete snapshots", "the snapshot cannot be loaded: " + *error);
    } while (!data.empty());
    restored_->load_snapshot(*reader);
  }

  [[noreturn]] void fail(std::string_view invariant, std::string_view details) const {
    throw contract_violation(fmt::format("{}: after {}, {}", invariant, last_command(), details));
  }

  const std::function<std::unique_ptr<state_machine>()>& make_state_;
  std::unique_ptr<state_machine> original_;
  std::unique_ptr<state_machine> twin_;
  std::unique_ptr<state_machine> restored_;
  command last_command_;
  snapshot_budget budget_;
  bool is_snapshot_current_ = true;
  std::string snapshot_;                           ///< the latest of `original_`
  std::unique_ptr<snapshot_writer> open_snapshot_; ///< of the same state, but not serialized yet
};

} // namespace

std::optional<violation> check_machine(const recorded_run& run, const state_check& invariant) {
  request_id current;
  try {
    compared_machines machines(run.make_state, invariant);
    // Wrong replies are the business of the caller's own replay.
    check(run.observations, run.log, machines, &current, run.versions);
    machines.finish();
  } catch (const contract_violation& error) {
    return violation{error.what(), current};
  }
  return std::nullopt;
}

std::optional<violation> check_invariant(const recorded_run& run, const state_check& invariant,
                                         request_id& current) try {
  current = {};
  if (invariant) {
    audited_machine machine(run.make_state(), invariant);
    check(run.observations, run.log, machine, &current, run.versions);
  }
  return std::nullopt;
} catch (const contract_violation& error) {
  return violation{error.what(), current};
}

std::optional<violation> find_irreproducible_read(const recorded_run& run) {
  const auto state = run.make_state();
  std::vector<const observation*> unmatched;
  for (const auto& op : run.observations)
    if (op.reply && state->is_read(op.command))
      unmatched.push_back(&op);
  const auto match_reads = [&](wall_time time) {
    std::erase_if(unmatched, [&](const auto* op) { return state->read(op->command, time) == op->reply; });
  };
  match_reads({});
  for (const auto& entry : run.log) {
    if (const auto write = decode_request(*entry))
      state->apply(write->command, run.versions.context_of(*entry, write->id));
    match_reads(entry->time);
  }
  if (unmatched.empty())
    return std::nullopt;
  const auto& op = *unmatched.front();
  return violation{
      fmt::format(
          "deterministic state machine: {} returned {}, but returns that after no entry when the log is "
          "replayed later. Does it depend on a clock?",
          typed::describe_command(op.command), typed::describe_reply(*op.reply)),
      op.id};
}

} // namespace troupe::replay
