// `troupe-admin import` and `compare`. See server/docs/operating/migrate.md.

#include "app/command_line.hpp"
#include "server/admin/import/checks.hpp"
#include "server/admin/import/comparison.hpp"
#include "server/admin/import/follower.hpp"
#include "server/admin/import/key_commands.hpp"
#include "server/admin/import/replication.hpp"
#include "server/admin/import/snapshot.hpp"
#include "server/admin/login_options.hpp"
#include "server/admin/subcommands.hpp"
#include "server/store/rdb/payload.hpp"
#include "server/store/text/ascii.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <csignal>
#include <ctime>

namespace troupe::admin {

namespace {

/// What to do if the target is not empty.
enum class existing_data : unsigned char { reject, remove, keep };

struct import_options {
  endpoint target;
  existing_data existing = existing_data::reject;
  bool follow = false;            ///< apply the source's writes until SIGINT or SIGTERM
  bool scan = false;              ///< do not attach as a replica
  slot_list slots = {};           ///< unless it is empty, copy only their keys. Precondition then: !follow
  bool accepts_one_shard = false; ///< a file may come from one master of a cluster
};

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

/// Redis has TTLs on hash fields since 7.4. Valkey and Troupe report an earlier `redis_version`.
bool is_redis_with_field_ttls(const endpoint& server) {
  const auto version = find_info_field(admin_client(server).call({"INFO"}).text, "redis_version");
  std::string_view rest = version;
  const auto major = parse_unsigned(store::take_until(rest, '.')).value_or(0);
  const auto minor = parse_unsigned(store::take_until(rest, '.')).value_or(0);
  return major > 7 || (major == 7 && minor >= 4);
}

/// A master that has sent its snapshot, and now sends its writes.
struct attached_master {
  attached_master(const slot_owner& master, std::unique_ptr<replica_connection> established,
                  const replication_position& start)
      : owner(master), link(master.node, std::move(established), start), reader(master.node) {}

  const slot_owner& owner;
  replica_link link;
  source_reader reader;
  stale_keys stale;
  std::optional<command_stream> stream; ///< the snapshot has to be read for its first database
};

class import_run {
 public:
  explicit import_run(const import_options& options)
      : options_(options), is_target_sharded_(kind_of(options.target) != server_kind::single),
        needs_redis_dialect_(is_redis_with_field_ttls(options.target)) {}

  bool from_file(dataset file) {
    select_slots(file);
    if (check(file.parts.front(), nullptr).is_from_cluster && !options_.accepts_one_shard)
      throw app::usage_error(
          fmt::format("{} was saved by one node of a Redis Cluster or a sharded Troupe, and has only the "
                      "keys of its slots. "
                      "Import the file of each shard with --add, or only this one with --one-shard",
                      file.name));
    load(file);
    return finish(run_optional("verify the copy", [&] { return verify(file); }));
  }

  /// Without a replication stream, only a second snapshot shows whether the source has changed.
  bool from_snapshots(const endpoint& source, snapshot_method take) {
    {
      const auto first = take_selected(source, take);
      for (const auto& part : first.parts)
        check(part, nullptr);
      load(first);
    }
    return finish(run_optional("verify the copy", [&] { return verify(take_selected(source, take)); }));
  }

  /// @throws sync_refused before it has changed the target
  bool from_masters(const endpoint& source) {
    dataset first{source.address};
    while_settled(source, [&](const server_group& group) { attach(group, first); });
    select_slots(first);
    for (std::size_t n = 0; n < masters_.size(); ++n) {
      auto& master = masters_[n];
      master.stream.emplace(first.parts[n].position.value().offset,
                            check(first.parts[n], &master.stale.expiries()).stream_database);
      if (options_.follow)
        check_key_reads(master.reader);
    }
    load(first);
    const bool is_verified = run_optional("verify the copy", [&] { return verify(first); });
    first.parts.clear(); // frees their disk space
    const bool is_current = options_.follow ? follow()
                                            : run_optional("check the source for later writes",
                                                           [this] { return is_unchanged(); });
    return finish(is_verified && is_current);
  }

 private:
  void select_slots(dataset& data) const {
    for (auto& part : data.parts)
      part.only_slots = options_.slots;
  }

  dataset take_selected(const endpoint& source, snapshot_method take) const {
    auto data = take_dataset(source, take);
    select_slots(data);
    return data;
  }

  void attach(const server_group& group, dataset& first) {
    masters_.clear();
    first.parts.clear();
    for (const auto& owner : source_.emplace(group).owners) {
      auto replica = std::make_unique<replica_connection>(owner.node, replica_connection::purpose::replicate);
      const auto& part = first.parts.emplace_back(replica->full_sync());
      masters_.emplace_back(owner, std::move(replica), part.position.value());
    }
  }

  /// Reads the whole snapshot, so that a corrupt one does not modify the target.
  /// @param expiries  filled, unless it is null
  snapshot_summary check(const snapshot& data, expiry_table* expiries) {
    auto summary = data.read(
        "Checking",
        [&](const key_record& record) {
          if (is_target_sharded_ && record.database != 0)
            throw app::usage_error(fmt::format("{} has keys in database {}, but shards have only database 0",
                                               data.name, record.database));
          size_.add(record);
          if (expiries != nullptr)
            expiries->assign(record);
        },
        [](const library_record&) {});
    for (const auto& name : summary.skipped_modules)
      announce(fmt::format("Warning: the global data of the module type {} is not copied.", name));
    for (const auto& omitted : summary.omissions)
      omissions_.add(omitted);
    return summary;
  }

  static void check_key_reads(source_reader& reader) {
    const auto reading = reader.read({stale_key{{0, "troupe-import"}, staleness::value}}).front();
    if (!reading.refusal.empty() && !reading.refusal.starts_with("MOVED "))
      announce("Warning: keys that have to be read again will be skipped, because the source answers: " +
               reading.refusal);
  }

  void load(const dataset& data) {
    if (options_.existing == existing_data::remove)
      check_replacement(size_, options_.target);
    modifying_target(options_, [&](target_writer& target) {
      if (options_.existing == existing_data::remove) {
        target.send(0, {"FUNCTION", "FLUSH"});
        target.send(0, {"FLUSHALL"});
        target.drain();
      }
      for (const auto& part : data.parts)
        part.read(
            "Loading", [&](const key_record& record) { load_key(record, target); },
            [this](const library_record& library) { load_library(library); });
      target.drain();
    });
    announce(fmt::format("Copied {} from {}{} to {}.", app::pluralize(loaded_keys_, "key"),
                         data.parts.size() > 1 ? fmt::format("the {} shards of ", data.parts.size()) : "",
                         data.name, options_.target.address));
  }

  void load_key(const key_record& record, target_writer& target) {
    try {
      check_storable(record);
    } catch (const std::runtime_error& error) {
      return omissions_.add({describe_key(record.database, record.key), error.what()});
    }
    write_key(record, [&](arg_list command) {
      // By default, a payload has field TTLs in Valkey's format, which Redis rejects.
      if (needs_redis_dialect_ && command[0] == "RESTORE" && record.value.as<store::hash>() != nullptr)
        command[3] = store::rdb::encode_payload(record.value, store::rdb::dialect::redis);
      target.send(record.database, std::move(command));
    });
    target.then([this, name = key_name{record.database, record.key}](const auto& errors) {
      if (!errors.empty())
        omissions_.add({describe_key(name.database, name.key), errors.begin()->second});
      else
        ++loaded_keys_;
    });
  }

  void load_library(const library_record& library) {
    const server_group shards(options_.target);
    for (const auto& owner : shards.owners)
      if (const auto reply = admin_client(owner.node).call({"FUNCTION", "LOAD", "REPLACE", library.code});
          reply.is_error())
        omissions_.add({describe_library(library.code), reply.text});
  }

  bool verify(const dataset& expected) {
    const auto extra = options_.existing == existing_data::keep ? extra_data::allowed : extra_data::differs;
    return compare_snapshots(expected, take_dataset(options_.target, take_snapshot), extra,
                             [this](const key_name& name) {
                               for (auto& master : masters_)
                                 if (options_.follow && contains_key(master.owner.slots, name.key))
                                   master.stale.set_different(name);
                             });
  }

  /// The streams of two masters have no common order, so the deletion of a moved key could follow its copy.
  void require_settled_source() const {
    if (!source_.value().is_settled())
      throw resharding_error();
  }

  bool is_unchanged() {
    require_settled_source();
    return std::ranges::all_of(masters_, [](attached_master& master) {
      const auto end = master.reader.position().offset;
      return check_quiet(find_write(master.link, master.stream.value(), end, master.stale.expiries()));
    });
  }

  /// Returns whether the target has all writes of the source.
  bool follow() {
    std::optional<replicated_command> late_write;
    modifying_target(options_, [&](target_writer& target) {
      std::vector<follower> followers;
      followers.reserve(masters_.size());
      for (auto& master : masters_)
        followers.emplace_back(follower::context{
            master.link, master.stream.value(), master.reader, target, master.stale, omissions_,
            options_.existing == existing_data::keep, masters_.size() > 1 ? master.owner.node.address : ""});
      announce("Following. To cut over, stop the source's writers, then press Ctrl-C or send SIGTERM.");
      follow_until_signal(followers);
      late_write = follower::cut_over(followers);
      require_settled_source();
    });
    for (const auto& master : masters_)
      announce(fmt::format("Caught up with offset {}{}.", master.stream.value().offset(),
                           masters_.size() > 1 ? " of " + master.owner.node.address : ""));
    return check_quiet(late_write);
  }

  void follow_until_signal(std::span<follower> followers) const {
    constexpr std::chrono::seconds check_interval(10);
    for (auto checked_at = steady::now(); cut_over_requested_at == 0;) {
      for (auto& next : followers)
        next.step();
      if (steady::now() - checked_at < check_interval)
        continue;
      checked_at = steady::now();
      // The links decide when a master is lost for good.
      bool is_settled = true;
      run_optional("check the source's slots", [&] { return is_settled = source_.value().is_settled(); });
      if (!is_settled)
        throw resharding_error();
    }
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
  bool is_target_sharded_;
  bool needs_redis_dialect_;
  omission_log omissions_;
  source_size size_;
  std::optional<server_group> source_;  ///< only if the import attaches as a replica
  std::deque<attached_master> masters_; ///< one for each of its owners
  std::uint64_t loaded_keys_ = 0;
};

// These two return whether the target equals the source in the end, apart from data that it was told to keep.
// They skip what cannot be copied, with a warning, and throw if the import cannot go on.

bool import_file(dataset file, const import_options& options) {
  check_target(options.target, options.existing == existing_data::reject);
  return import_run(options).from_file(std::move(file));
}

/// Copies all masters of a Redis Cluster, and all shards of a Troupe.
bool import_server(const endpoint& source, const import_options& options) {
  check_source(source);
  check_target(options.target, options.existing == existing_data::reject);
  check_distinct(source, options.target);
  if (options.scan)
    return import_run(options).from_snapshots(source, scan_snapshot);
  if (options.follow)
    handle_cut_over_signals();
  try {
    return import_run(options).from_masters(source);
  } catch (const sync_refused&) { // Troupe, for one, still serves a snapshot
    if (options.follow)
      throw;
    return import_run(options).from_snapshots(source, take_snapshot);
  }
}

// ---- the command line

constexpr const char* one_shard_help = "read only the node SOURCE, instead of all shards of its cluster";

constexpr const char* ignore_aof_help =
    "use an RDB file although an append-only file beside it may have later writes";

struct import_arguments {
  location_arguments source, target;
  bool replace = false, add = false, follow = false, scan = false, ignores_aof = false;
  std::vector<std::string> slots;
};

slot_list parse_slot_arguments(const std::vector<std::string>& words) {
  slot_list slots;
  for (const auto& word : words) {
    const auto range = parse_slots(word);
    if (range.size() != 1 || word.ends_with('-') || word.find(' ') != word.npos)
      throw app::usage_error(
          fmt::format("--slots {}: expected slots from 0 to 16383, such as 0-5460,7000", word));
    slots.push_back(range.front());
  }
  return slots;
}

bool run_import(const import_arguments& arguments) {
  const auto existing = arguments.replace ? existing_data::remove
                        : arguments.add   ? existing_data::keep
                                          : existing_data::reject;
  const import_options options{arguments.target.server(),
                               existing,
                               arguments.follow,
                               arguments.scan,
                               parse_slot_arguments(arguments.slots),
                               arguments.add || arguments.source.is_one_shard};
  if (!arguments.source.is_path())
    return import_server(arguments.source.server(), options);
  if (arguments.follow || arguments.scan)
    throw app::usage_error("--follow and --scan need a running source: expected HOST:PORT");
  return import_file(open_file(arguments.source.name, arguments.ignores_aof), options);
}

void add_import(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<import_arguments>();
  auto* command = app::add_subcommand(app, "import",
                                      "Copies keys and functions into or out of Troupe, then verifies them");
  arguments->target.name = local_node_address();
  command->footer(
      "Exit status: 0 if the target equals the source, apart from what --add has kept, 1 if not or if that "
      "is unknown, 2 on error.");
  command
      ->add_option("SOURCE", arguments->source.name,
                   "an RDB file, or HOST:PORT of a server or of any node of a cluster; not modified")
      ->required();
  command
      ->add_option(
          "--to", arguments->target.name,
          "any node of a Troupe, Valkey or Redis (default: 127.0.0.1, with the port in TROUPE_PORT or 6379)")
      ->type_name("HOST:PORT");
  auto* replace = command->add_flag("--replace", arguments->replace, "delete all data in the target first");
  command->add_flag("--add", arguments->add, "keep the target's data, but overwrite keys of the same name")
      ->excludes(replace);
  auto* follow = command->add_flag("--follow", arguments->follow,
                                   "keep applying the source's writes; Ctrl-C or SIGTERM cuts over");
  command->add_flag("--scan", arguments->scan, "read the source with SCAN and DUMP instead of as a replica")
      ->excludes(follow);
  command->add_option("--slots", arguments->slots, "copy only the keys of these hash slots, and no functions")
      ->type_name("FIRST-LAST,...")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->excludes(follow)
      ->excludes(replace);
  command->add_flag("--ignore-aof", arguments->ignores_aof, ignore_aof_help);
  add_one_shard_option(*command, arguments->source, one_shard_help);
  add_login_options(*command, arguments->target, "", "the target");
  add_login_options(*command, arguments->source, "from-", "the source");
  command->callback([arguments, &status] { status = run_import(*arguments) ? 0 : 1; });
}

struct compare_arguments {
  location_arguments source, target;
  bool ignores_aof = false;
};

/// Call it once for each location: its password may come from a pipe.
std::optional<endpoint> server_at(const location_arguments& location) {
  return location.is_path() ? std::nullopt : std::optional(location.server());
}

bool run_compare(const compare_arguments& arguments) {
  const auto source = server_at(arguments.source), target = server_at(arguments.target);
  if (source && target)
    check_distinct_processes(*source, *target);
  const auto read = [&arguments](const std::optional<endpoint>& server, const std::string& path) {
    return server ? take_dataset(*server, take_snapshot) : open_file(path, arguments.ignores_aof);
  };
  const auto expected = read(source, arguments.source.name);
  if (!source && !target)
    check_distinct_files(expected.parts.front(), arguments.target.name);
  return compare_snapshots(expected, read(target, arguments.target.name), extra_data::differs);
}

void add_compare(CLI::App& app, int& status) {
  const auto sides = std::make_shared<compare_arguments>();
  auto* command = app::add_subcommand(
      app, "compare", "Compares the keys and functions of two RDB files or servers of any kind");
  command->footer("Exit status: 0 if they are equal, 1 if not or if that is unknown, 2 on error.");
  command->add_option("SOURCE", sides->source.name, "an RDB file, or HOST:PORT of a server")->required();
  command->add_option("TARGET", sides->target.name, "an RDB file, or HOST:PORT of a server")->required();
  command->add_flag("--ignore-aof", sides->ignores_aof, ignore_aof_help);
  add_one_shard_option(*command, sides->source, one_shard_help);
  add_login_options(*command, sides->target, "", "the target");
  add_login_options(*command, sides->source, "from-", "the source");
  command->callback([sides, &status] { status = run_compare(*sides) ? 0 : 1; });
}

} // namespace

void add_import_commands(CLI::App& app, int& status) {
  add_import(app, status);
  add_compare(app, status);
}

} // namespace troupe::admin
