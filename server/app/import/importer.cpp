#include "server/app/import/importer.hpp"

#include "app/command_line.hpp"
#include "server/app/import/comparison.hpp"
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

// ---- steps

/// Runs a step without which the data is still copied. Returns false if it fails.
bool run_optional(std::string_view purpose, const std::function<bool()>& step) {
  try {
    return step();
  } catch (const std::runtime_error& error) {
    announce(fmt::format("Warning: cannot {}: {}", purpose, error.what()));
    return false;
  }
}

/// Adds the state of the target to an error from `modify`.
void modifying_target(const import_options& options, const std::function<void(target_writer&)>& modify) {
  target_writer target(options.target);
  try {
    modify(target);
  } catch (const std::runtime_error& error) {
    std::string_view reason = error.what();
    reason.remove_suffix(reason.ends_with('.') ? 1 : 0);
    throw std::runtime_error(
        fmt::format("{}. The target is incomplete: import again with --replace", reason));
  }
}

class import_run {
 public:
  explicit import_run(const import_options& options) : options_(options) {}

  bool from_file(const snapshot& file) {
    check(file);
    load(file);
    return finish(run_optional("verify the copy", [&] { return verify(file); }));
  }

  /// Without a replication stream, only a second snapshot shows whether the source has changed.
  bool from_snapshots(const endpoint& source, snapshot (*take)(const endpoint&)) {
    {
      const auto first = take(source);
      check(first);
      load(first);
    }
    return finish(run_optional("verify the copy", [&] { return verify(take(source)); }));
  }

  /// @param established  has just received `first`
  bool from_master(const endpoint& source, std::unique_ptr<replica_connection> established,
                   std::optional<snapshot> first) {
    replica_link link(source, std::move(established), *first->position);
    command_stream stream(first->position->offset, check(*first));
    source_reader reader(source);
    if (options_.follow)
      check_key_reads(reader);
    load(*first);
    const bool is_verified = run_optional("verify the copy", [&] { return verify(*first); });
    first.reset(); // frees its disk space
    const bool is_current = options_.follow
                                ? follow(link, stream, reader)
                                : run_optional("check the source for later writes", [&] {
                                    const auto end = reader.position().offset;
                                    return check_quiet(find_write(link, stream, end, stale_.expiries()));
                                  });
    return finish(is_verified && is_current);
  }

 private:
  /// Reads the whole snapshot, so that a corrupt one does not modify the target. Returns the database in
  /// which the replication stream starts.
  std::uint64_t check(const snapshot& data) {
    const auto summary = data.read(
        "Checking",
        [&](const key_record& record) {
          if (data.position)
            stale_.expiries().assign(record);
        },
        [](const library_record&) {});
    for (const auto& name : summary.skipped_modules)
      announce(fmt::format("Warning: the global data of the module type {} is not copied.", name));
    for (const auto& omitted : summary.omissions)
      omissions_.add(omitted);
    return summary.stream_database;
  }

  static void check_key_reads(source_reader& reader) {
    const auto reading = reader.read({stale_key{{0, "troupe-import"}, staleness::value}}).front();
    if (!reading.refusal.empty())
      announce("Warning: keys that have to be read again will be skipped, because the source answers: " +
               reading.refusal);
  }

  void load(const snapshot& data) {
    modifying_target(options_, [&](target_writer& target) {
      if (options_.existing == existing_data::remove) {
        target.send(0, {"FUNCTION", "FLUSH"});
        target.send(0, {"FLUSHALL"});
        target.drain();
      }
      data.read(
          "Loading", [&](const key_record& record) { load_key(record, target); },
          [this](const library_record& library) { load_library(library); });
      target.drain();
    });
    announce(fmt::format("Copied {} from {} to {}.", pluralize(loaded_keys_, "key"), data.name,
                         options_.target.address));
  }

  void load_key(const key_record& record, target_writer& target) {
    try {
      check_storable(record);
    } catch (const std::runtime_error& error) {
      return omissions_.add({describe_key(record.database, record.key), error.what()});
    }
    write_key(record, [&](arg_list command) { target.send(record.database, std::move(command)); });
    target.then([this, name = key_name{record.database, record.key}](const auto& errors) {
      if (!errors.empty())
        omissions_.add({describe_key(name.database, name.key), errors.begin()->second});
      else
        ++loaded_keys_;
    });
  }

  void load_library(const library_record& library) {
    const auto reply = connection(options_.target)->call({"FUNCTION", "LOAD", "REPLACE", library.code});
    if (reply.is_error())
      omissions_.add({describe_library(library.code), reply.text});
  }

  bool verify(const snapshot& expected) {
    const auto extra = options_.existing == existing_data::keep ? extra_data::allowed : extra_data::differs;
    return compare_snapshots(expected, take_snapshot(options_.target), extra, [this](const key_name& name) {
      if (options_.follow)
        stale_.set_different(name);
    });
  }

  /// Returns whether the target has all writes of the source.
  bool follow(replica_link& link, command_stream& stream, source_reader& source) {
    std::optional<replicated_command> late_write;
    modifying_target(options_, [&](target_writer& target) {
      follower replica(
          {link, stream, source, target, stale_, omissions_, options_.existing == existing_data::keep});
      announce("Following. To cut over, stop the source's writers, then press Ctrl-C or send SIGTERM.");
      while (cut_over_requested_at == 0)
        replica.step();
      late_write = replica.cut_over();
    });
    announce(fmt::format("Caught up with offset {}.", stream.offset()));
    return check_quiet(late_write);
  }

  static bool check_quiet(const std::optional<replicated_command>& late_write) {
    if (late_write)
      announce(fmt::format("The source still has writers, and the target lacks their latest writes. One has "
                           "sent {} in database {}.",
                           describe(late_write->args), late_write->database));
    return !late_write;
  }

  bool finish(bool is_equal) const {
    const bool is_complete = omissions_.summarize();
    if (is_complete && !is_equal)
      announce("The target is not known to equal the source. See the messages above.");
    return is_complete && is_equal;
  }

  const import_options& options_;
  omission_log omissions_;
  stale_keys stale_;
  std::uint64_t loaded_keys_ = 0;
};

} // namespace

bool import_file(const snapshot& file, const import_options& options) {
  check_target(options);
  return import_run(options).from_file(file);
}

bool import_server(const endpoint& source, const import_options& options) {
  check_source(source, options.target);
  check_target(options);
  import_run run(options);
  if (options.scan)
    return run.from_snapshots(source, scan_snapshot);
  if (options.follow)
    handle_cut_over_signals();
  auto replica = std::make_unique<replica_connection>(source, replica_connection::purpose::replicate);
  std::optional<snapshot> first;
  try {
    first.emplace(replica->full_sync());
  } catch (const sync_refused&) { // Troupe, for one, still serves a snapshot
    if (options.follow)
      throw;
    return run.from_snapshots(source, take_snapshot);
  }
  return run.from_master(source, std::move(replica), std::move(first));
}

} // namespace troupe::app::migration
