#include "server/app/import/importer.hpp"

#include "app/command_line.hpp"
#include "server/app/import/follower.hpp"
#include "server/app/import/key_commands.hpp"

#include <unistd.h>

#include <csignal>
#include <ctime>

namespace troupe::app::migration {

namespace {

// ---- signals

/// When the operator asked for the cut-over; 0 until then.
std::atomic<std::time_t> cut_over_requested_at = 0;

void on_cut_over_signal(int) {
  const auto print = [](std::string_view line) { return ::write(STDERR_FILENO, line.data(), line.size()); };
  const auto now = std::time(nullptr);
  if (std::time_t first = 0; cut_over_requested_at.compare_exchange_strong(first, now)) {
    print("Cutting over. Another signal aborts the import.\n");
  } else if (now - first >= 2) { // wrappers such as timeout deliver one signal twice
    print("Aborted. The target is incomplete: import again with --replace.\n");
    ::_exit(2);
  }
}

void handle_cut_over_signals() {
  for (const int number : {SIGINT, SIGTERM})
    std::signal(number, on_cut_over_signal);
}

// ---- checks

/// `standalone`, `cluster` or `sentinel`. Valkey has renamed the field.
std::string server_mode(connection& server) {
  const auto mode = server.info_field("redis_mode");
  return mode.empty() ? server.info_field("server_mode") : mode;
}

/// Warns about keys that the source itself lacks, because the comparison cannot see them.
void check_source(const endpoint& source_address, const endpoint& target_address) {
  connection source(source_address);
  connection target(target_address);
  if (server_mode(source) == "sentinel")
    source->fail("it is a Sentinel and has no data: import from its master");
  for (const auto* field : {"run_id", "raft_cluster"})
    if (const auto id = source.info_field(field); !id.empty() && id == target.info_field(field))
      throw usage_error(fmt::format("{} and {} are the same store: specify the target with --to",
                                    source->address(), target->address()));
  if (server_mode(source) == "cluster" && source.info_field("raft_cluster").empty())
    fmt::print("Warning: {} is a node of a Redis Cluster, and only its own keys are copied. Import the "
               "other masters with --add.\n",
               source->address());
  if (source.info_field("master_link_status") == "down")
    fmt::print("Warning: {} is a replica that is disconnected from its master. Its data may be stale.\n",
               source->address());
}

void check_target(const import_options& options) {
  connection target(options.target);
  if (options.existing == existing_data::reject &&
      (!target.databases().empty() || !target->call({"FUNCTION", "LIST"}).elements.empty()))
    throw usage_error(fmt::format("{} is not empty: use --replace to delete its data, or --add to keep it",
                                  target->address()));
}

/// Reads the whole snapshot, so that an import that cannot succeed does not modify the target. Returns the
/// database in which the replication stream starts.
std::uint64_t check_snapshot(const snapshot& data) {
  const auto summary = data.read("Checking", check_storable, [](const library_record&) {});
  for (const auto& name : summary.skipped_modules)
    fmt::print("Warning: the global data of the module type {} is not copied.\n", name);
  return summary.stream_database;
}

// ---- steps

void announce(const std::string& line) {
  fmt::print("{}\n", line);
  std::fflush(stdout);
}

/// Adds the state of the target to an error from `modify`.
void modifying_target(const import_options& options, const std::function<void(target_writer&)>& modify) {
  target_writer target(options.target);
  try {
    modify(target);
  } catch (const std::runtime_error& error) {
    std::string_view reason = error.what();
    reason.remove_suffix(reason.ends_with('.') ? 1 : 0);
    throw std::runtime_error(fmt::format("{}. The target is incomplete{}: import again with --replace",
                                         reason,
                                         options.follow ? ", and its TTLs may be a day too long" : ""));
  }
}

void load(const snapshot& data, const import_options& options, target_writer& target) {
  if (options.existing == existing_data::remove) {
    target.send(0, {"FUNCTION", "FLUSH"});
    target.send(0, {"FLUSHALL"});
    target.drain();
  }
  const auto expiry_delay = options.follow ? follow_expiry_delay : std::chrono::hours(0);
  std::uint64_t keys = 0;
  data.read(
      "Loading",
      [&](const key_record& record) {
        write_key(record, expiry_delay,
                  [&](arg_list command) { target.send(record.database, std::move(command)); });
        ++keys;
      },
      [&](const library_record& library) {
        const auto reply = connection(options.target)->call({"FUNCTION", "LOAD", "REPLACE", library.code});
        if (reply.is_error()) // the first line of a library has its name
          throw std::runtime_error(fmt::format("cannot load the function library \"{}\": {}",
                                               library.code.substr(0, library.code.find('\n')), reply.text));
      });
  target.drain();
  announce(
      fmt::format("Copied {} from {} to {}.", pluralize(keys, "key"), data.name, options.target.address));
}

comparison verify(const snapshot& expected, const import_options& options) {
  return compare_snapshots(expected, take_snapshot(options.target),
                           options.existing == existing_data::keep ? extra_data::allowed
                                                                   : extra_data::differs);
}

/// An import from a server that accepts replicas.
class live_import {
 public:
  live_import(const endpoint& source, const import_options& options,
              std::unique_ptr<replica_connection> established, snapshot first)
      : source_(source), options_(options), snapshot_(std::move(first)),
        link_(source, std::move(established), *snapshot_->position),
        stream_(snapshot_->position->offset, check_snapshot(*snapshot_)) {}

  bool run() {
    modifying_target(options_, [this](target_writer& target) {
      load(*snapshot_, options_, target);
      if (options_.follow)
        follow(target);
    });
    const auto result = verify(*snapshot_, options_);
    return !has_later_writes(result.first) && result.is_equal;
  }

 private:
  /// Ends with the target at exactly the position of a new snapshot.
  void follow(target_writer& target) {
    snapshot_.reset(); // frees its disk space
    announce("Following. To cut over, stop the source's writers, then press Ctrl-C or send SIGTERM.");
    follower replica(link_, stream_, target, options_.existing == existing_data::keep);
    while (cut_over_requested_at == 0)
      replica.step();
    replica.catch_up(link_.received().offset);
    take_final_snapshot();
    replica.catch_up(snapshot_->position->offset);
    snapshot_->read(
        "Setting the TTLs of",
        [&target](const key_record& record) {
          write_metadata(record, [&](arg_list command) { target.send(record.database, std::move(command)); });
        },
        [](const library_record&) {});
    target.drain();
    announce(fmt::format("Caught up with offset {}.", stream_.offset()));
  }

  /// The source may share a snapshot that it has started earlier for another replica.
  void take_final_snapshot() {
    do {
      snapshot_.emplace(replica_connection(source_, replica_connection::purpose::snapshot_only).full_sync());
      if (snapshot_->position->id != link_.received().id)
        throw std::runtime_error(source_.address + " has restarted or failed over during the cut-over");
    } while (snapshot_->position->offset < stream_.offset());
  }

  bool has_later_writes(const dataset_digest& copied) {
    const auto end = std::strtoull(connection(source_).info_field("master_repl_offset").c_str(), nullptr, 10);
    const auto write = find_write(link_, stream_, end, copied);
    if (write)
      announce(fmt::format("{} still has writers. The target lacks their writes from {} in database {} on.",
                           source_.address, describe(write->args), write->database));
    return write.has_value();
  }

  const endpoint& source_;
  const import_options& options_;
  std::optional<snapshot> snapshot_;
  replica_link link_;
  command_stream stream_;
};

void copy_snapshot(const snapshot& data, const import_options& options) {
  check_snapshot(data);
  modifying_target(options, [&](target_writer& target) { load(data, options, target); });
}

/// Without a replication stream, only a second snapshot shows whether the source has changed.
bool import_without_stream(const endpoint& source, snapshot (*take)(const endpoint&),
                           const import_options& options) {
  copy_snapshot(take(source), options);
  return verify(take(source), options).is_equal;
}

} // namespace

bool import_file(const snapshot& file, const import_options& options) {
  check_target(options);
  copy_snapshot(file, options);
  return verify(file, options).is_equal;
}

bool import_server(const endpoint& source, const import_options& options) {
  check_source(source, options.target);
  check_target(options);
  if (options.scan)
    return import_without_stream(source, scan_snapshot, options);
  if (options.follow)
    handle_cut_over_signals();
  auto replica = std::make_unique<replica_connection>(source, replica_connection::purpose::replicate);
  std::optional<snapshot> first;
  try {
    first.emplace(replica->full_sync());
  } catch (const sync_refused&) { // Troupe, for one, still serves a snapshot
    if (options.follow)
      throw;
    return import_without_stream(source, take_snapshot, options);
  }
  return live_import(source, options, std::move(replica), std::move(*first)).run();
}

} // namespace troupe::app::migration
