#include "server/admin/import/follower.hpp"

#include "app/command_line.hpp"
#include "app/print.hpp"
#include "server/admin/import/comparison.hpp"
#include "server/resp/node_status.hpp"

namespace troupe::admin {

namespace {

/// Covers the differences between the target's nodes, and the drift of the clocks during an import.
constexpr std::chrono::milliseconds target_clock_margin(1'000);
/// No command of the stream is older than this once the target has caught up, whatever the clocks say.
constexpr std::chrono::milliseconds expiry_retention = std::chrono::hours(24);

constexpr std::size_t keys_per_copy = 500;
constexpr std::chrono::milliseconds min_copy_pause(200), max_copy_pause(10'000);

/// The cut-over ends once the source has accepted no write for this long, or after that many attempts.
constexpr std::chrono::milliseconds quiet_period(250);
constexpr int max_quiet_attempts = 4;

bool affects_other_keys(const arg_list& args) {
  return is_one_of(args[0], {"FLUSHALL", "FLUSHDB", "SWAPDB"}) ||
         (args[0] == "FUNCTION" && args.size() > 1 && is_one_of(args[1], {"FLUSH"}));
}

/// The clusters of Redis 8 and Valkey 9 replicate these operations on whole slots without naming any key.
void reject_slot_commands(const arg_list& args) {
  const auto subcommand = args[0] == "CLUSTER" && args.size() > 1 ? args[1] : "";
  if (is_one_of(subcommand, {"SYNCSLOTS"}))
    throw resharding_error();
  if (is_one_of(args[0], {"TRIMSLOTS", "SFLUSH"}) || is_one_of(subcommand, {"FLUSHSLOT"}))
    throw std::runtime_error(
        fmt::format("cannot replicate {}: the source has deleted a whole slot, which an import cannot follow",
                    subcommand.empty() ? args[0] : "CLUSTER " + subcommand));
}

bool needs_other_database(const replicated_command& command) {
  const auto destination = destination_of(command);
  return command.args[0] == "SWAPDB" || (destination && destination->database != 0) ||
         (command.database != 0 && is_write(command.args) &&
          !is_one_of(command.args[0], {"FLUSHALL", "FLUSHDB", "FUNCTION"}));
}

/// The users of a Redis Cluster send FUNCTION to every master, so the target gets it from each.
void make_repeatable(arg_list& args) {
  if (args[0] == "FUNCTION" && args.size() == 3 && is_one_of(args[1], {"LOAD"}))
    args.insert(args.begin() + 2, "REPLACE");
  else if (args[0] == "FUNCTION" && args.size() >= 3 && is_one_of(args[1], {"RESTORE"}))
    args = arg_list{args[0], args[1], args[2], "REPLACE"};
}

/// The library is gone, as it should be.
bool is_repeated_deletion(const arg_list& args, std::string_view error) {
  return args[0] == "FUNCTION" && error.ends_with("Library not found");
}

bool is_client_write(const replicated_command& command, const expiry_table& expiries) {
  return is_write(command.args) && !expiries.is_expiry(command, expiry_horizon_ms());
}

} // namespace

follower::follower(const context& parts)
    : parts_(parts), target_clock_lead_(parts.target.measure_clock_lead() + target_clock_margin) {}

void follower::step() {
  // Copying replays the stream as well, and a backlog of keys must not wait for a quiet source.
  if (parts_.stale.size() < keys_per_copy || steady::now() < next_copy_)
    replay_some(UINT64_MAX);
  copy_stale_keys_if_due();
  if (parts_.link.lag().bytes == 0)
    parts_.stale.expiries().prune(unix_now_ms() - expiry_retention.count());
}

std::optional<replicated_command> follower::cut_over(std::span<follower> followers) {
  for (int attempt = 0; attempt <= max_quiet_attempts; ++attempt) {
    if (attempt > 0)
      std::this_thread::sleep_for(quiet_period);
    bool is_quiet = attempt > 0;
    for (auto& next : followers)
      is_quiet = next.catch_up() && is_quiet;
    if (is_quiet)
      break;
  }
  for (const auto& next : followers)
    if (next.last_write_)
      return next.last_write_;
  for (auto& next : followers)
    for (const auto& key : next.parts_.stale.next(SIZE_MAX))
      next.give_up(key.name, "it kept changing during the cut-over");
  return std::nullopt;
}

bool follower::catch_up() {
  last_write_.reset();
  const auto end = parts_.source.position();
  check_history(end);
  replay_until(end.offset);
  parts_.target.drain();
  // Writers that have not stopped can make keys stale as fast as they are copied.
  for (auto left = parts_.stale.size() / keys_per_copy + 2; left > 0 && parts_.stale.size() > 0; --left)
    copy(read_stale_keys());
  return !last_write_ && parts_.stale.size() == 0;
}

// ---- replaying commands

void follower::replay_until(std::uint64_t offset) {
  while (parts_.stream.offset() < offset)
    replay_some(offset);
}

void follower::replay_some(std::uint64_t limit) {
  while (auto command = parts_.stream.next(limit))
    accept(std::move(*command));
  if (!is_in_transaction_)
    parts_.target.mark(parts_.stream.offset());
  if (parts_.stream.offset() >= limit)
    return;
  if (!parts_.link.has_unread())
    parts_.target.drain();
  parts_.link.set_applied(parts_.target.confirmed());
  report_lag();
  // Waiting for a quiet master must not hold up the others.
  parts_.stream.feed(parts_.cluster_master.empty() ? parts_.link.read()
                                                   : parts_.link.read(std::chrono::milliseconds(1)));
}

void follower::accept(replicated_command command) {
  check_support(command);
  if (!parts_.cluster_master.empty())
    make_repeatable(command.args);
  const auto& name = command.args[0];
  if (name == "MULTI" || name == "EXEC") {
    is_in_transaction_ = name == "MULTI";
  } else if (name == "PING") { // keeps the connection to the target from idling
    unsent_.push_back({0, std::move(command.args)});
  } else if (name != "REPLCONF") {
    ++applied_commands_;
    enqueue(command);
  }
  if (is_in_transaction_)
    return;
  commit();
  parts_.target.mark(parts_.stream.offset());
}

void follower::check_support(const replicated_command& command) const {
  const auto& name = command.args[0];
  reject_slot_commands(command.args);
  if (parts_.is_target_shared && affects_other_keys(command.args))
    throw std::runtime_error(
        fmt::format("cannot replicate {} with --add: it would affect the target's other data", name));
  if (!parts_.cluster_master.empty() && affects_other_keys(command.args))
    throw std::runtime_error(
        fmt::format("cannot replicate {} of {}: it would affect the data of the other masters", name,
                    parts_.cluster_master));
  if (!parts_.cluster_master.empty() && name == "RESTORE-ASKING")
    throw resharding_error();
  if (parts_.target.is_sharded() && needs_other_database(command))
    throw std::runtime_error(fmt::format("cannot replicate {} in database {}: shards have only database 0",
                                         describe(command.args), command.database));
}

void follower::enqueue(const replicated_command& command) {
  if (parts_.target.is_sharded() && command.args[0] == "FLUSHDB" && command.database != 0)
    return; // that database is empty, or else the import would have ended
  std::vector<replicated_command> chunks;
  const command_sink add_chunk = [&](arg_list chunk) {
    chunks.push_back({command.database, std::move(chunk)});
  };
  // Shards reject the other commands that span slots, so their keys are read again.
  const command_sink add_by_key = [&](arg_list chunk) { split_by_key(std::move(chunk), add_chunk); };
  auto leaves = staleness::value;
  try {
    leaves = translate(command, parts_.target.is_sharded() ? add_by_key : add_chunk);
  } catch (const std::runtime_error&) {
    chunks = {command};
  }
  for (auto& chunk : chunks) {
    auto keys = keys_of(chunk);
    const bool uses_database = !keys || !keys->written.empty() || chunk.args[0] == "FLUSHDB";
    const bool is_sent =
        keys && leaves != staleness::value && (!uses_database || chunk.database < resp::database_count);
    const auto position = is_sent ? std::optional(unsent_.size()) : std::nullopt;
    if (is_sent)
      unsent_.push_back({uses_database ? chunk.database : 0, chunk.args});
    if (!keys)
      keys = parts_.source.keys_of(chunk);
    if (is_write(chunk.args))
      unrecorded_.push_back(
          {{std::move(chunk), std::move(*keys), is_sent ? leaves : staleness::value}, position});
  }
}

void follower::commit() {
  const auto first = unsent_.size() > 1 ? describe(unsent_.front().args) : "";
  if (!parts_.target.send_transaction(std::exchange(unsent_, {})))
    app::print(stderr, "Applying a command or transaction above 16 MB in several steps: {}\n", first);
  parts_.target.then([this, transaction = std::exchange(unrecorded_, {})](const auto& errors) mutable {
    record(transaction, errors);
  });
}

void follower::record(std::vector<pending_command>& transaction, const target_writer::rejections& errors) {
  // The DEL of a hash that follows the HDEL of its expired fields is recognized only while they are known.
  const auto write = std::ranges::find_if(transaction, [this](const pending_command& pending) {
    return is_client_write(pending.replayed.command, parts_.stale.expiries());
  });
  const auto now_ms = unix_now_ms() + target_clock_lead_.count();
  for (auto& [replayed, position] : transaction) {
    const auto error = position ? errors.find(*position) : errors.end();
    if (error != errors.end() && !is_repeated_deletion(replayed.command.args, error->second))
      replayed.leaves = staleness::value;
    if (replayed.leaves == staleness::value && replayed.keys.written.empty())
      parts_.omissions.add({"the command " + describe(replayed.command.args),
                            error != errors.end()
                                ? error->second
                                : "Troupe cannot execute it, and the source names no key for it"});
    else
      parts_.stale.record(replayed, now_ms);
  }
  if (write != transaction.end())
    last_write_ = std::move(write->replayed.command);
}

// ---- copying stale keys

/// A key that is large and often stale must leave most of the time to the stream.
void follower::copy_stale_keys_if_due() {
  const auto began = steady::now();
  if (parts_.stale.size() == 0 || began < next_copy_)
    return;
  std::vector<key_reading> readings;
  try {
    readings = read_stale_keys();
  } catch (const std::runtime_error& error) { // the link decides when the source is lost for good
    app::print(stderr, "{}. Trying again later.\n", error.what());
    next_copy_ = steady::now() + max_copy_pause;
    return;
  }
  copy(readings);
  const auto pause =
      std::clamp<steady::duration>(4 * (steady::now() - began), min_copy_pause, max_copy_pause);
  next_copy_ = parts_.stale.size() >= keys_per_copy ? began : steady::now() + pause;
}

std::vector<key_reading> follower::read_stale_keys() {
  auto readings = parts_.source.read(parts_.stale.next(keys_per_copy));
  for (const auto& reading : readings)
    if (reading.refusal.empty())
      check_history(reading.position);
  return readings;
}

/// Each key is written at the point of the stream at which it was read, so later commands apply to it once.
void follower::copy(const std::vector<key_reading>& readings) {
  for (const auto& reading : readings) {
    if (!reading.refusal.empty()) {
      give_up(reading.key.name, "it has to be read again, which the source refuses: " + reading.refusal);
      continue;
    }
    replay_until(reading.position.offset);
    if (reading.key.part == staleness::value || !reading.exists)
      copy_value(reading);
    else
      copy_metadata(reading);
  }
  parts_.target.drain();
  parts_.link.set_applied(parts_.target.confirmed());
  copied_keys_ += readings.size();
  report_lag();
}

void follower::copy_value(const key_reading& reading) {
  const auto& name = reading.key.name;
  std::shared_ptr<key_record> copied;
  std::optional<std::string> problem;
  try {
    if (reading.exists) {
      copied = std::make_shared<key_record>(decode_key(name, reading.payload));
      copied->expires_at_ms = reading.expires_at_ms;
      check_storable(*copied);
    }
  } catch (const std::runtime_error& error) {
    problem = error.what();
  }
  if (copied && !problem)
    write_key(*copied, [&](arg_list command) { parts_.target.send(name.database, std::move(command)); });
  else if (name.database < resp::database_count)
    parts_.target.send(name.database, {"DEL", name.key});
  parts_.target.then([this, name, copied, problem](const auto& errors) {
    if (problem || !errors.empty())
      give_up(name, problem ? *problem : errors.begin()->second);
    else if (copied)
      parts_.stale.set_copied(*copied);
    else
      parts_.stale.set_deleted(name);
  });
}

/// The updates are recorded like the source's commands, because the key may expire before they arrive.
void follower::copy_metadata(const key_reading& reading) {
  const auto& name = reading.key.name;
  parts_.target.then([this, name](const auto&) { parts_.stale.set_metadata_copied(name); });
  auto updates = reading.group_updates;
  if (reading.expires_at_ms)
    updates.push_back({"PEXPIREAT", name.key, std::to_string(*reading.expires_at_ms)});
  for (const auto& update : updates) {
    parts_.target.send(name.database, update);
    parts_.target.then([this, name, update](const auto& errors) {
      parts_.stale.record(
          {{name.database, update}, {{}, {name}}, errors.empty() ? staleness::none : staleness::value},
          unix_now_ms() + target_clock_lead_.count());
    });
  }
}

void follower::give_up(const key_name& name, const std::string& reason) {
  parts_.omissions.add({describe_key(name.database, name.key), reason});
  parts_.stale.set_different(name);
}

void follower::check_history(const replication_position& position) const {
  if (position.id != parts_.link.received().id || position.offset < parts_.stream.offset())
    throw std::runtime_error("the source has restarted or failed over");
}

void follower::report_lag() {
  progress_.report([this] {
    const auto lag = parts_.link.lag();
    return fmt::format("Following{}: {} applied, {} read again; the lag is {}, {:.1f} s, {} to read",
                       parts_.cluster_master.empty() ? "" : " " + parts_.cluster_master,
                       app::pluralize(applied_commands_, "command"), app::pluralize(copied_keys_, "key"),
                       app::pluralize(lag.bytes, "byte"), lag.age.count(),
                       app::pluralize(parts_.stale.size(), "key"));
  });
}

std::runtime_error resharding_error() {
  return std::runtime_error("the source has moved a slot between its masters, which an import cannot follow");
}

std::optional<replicated_command> find_write(replica_link& link, command_stream& stream, std::uint64_t end,
                                             const expiry_table& expiries) {
  while (true) {
    while (auto command = stream.next(end))
      if (is_client_write(*command, expiries))
        return command;
    if (stream.offset() >= end)
      return std::nullopt;
    stream.feed(link.read());
  }
}

} // namespace troupe::admin
