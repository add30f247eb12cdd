#include "server/admin/import/checks.hpp"

#include "app/command_line.hpp"
#include "server/admin/import/progress.hpp"
#include "server/admin/import/server_group.hpp"

#include <fmt/format.h>
#include <sys/stat.h>

#include <filesystem>

namespace troupe::admin {

namespace {

/// `standalone`, `cluster` or `sentinel`; empty if INFO is refused. Valkey has renamed the field.
std::string server_mode(admin_client& server) {
  const auto info = server.call({"INFO"}).text;
  const auto mode = find_info_field(info, "redis_mode");
  return mode.empty() ? find_info_field(info, "server_mode") : mode;
}

void refuse_sentinel(const endpoint& address) {
  if (admin_client server(address); server_mode(server) == "sentinel")
    server.fail("it is a Sentinel and has no data: specify its master");
}

/// What two addresses of the same store have in common.
std::set<std::string> store_ids(const server_group& group) {
  std::set<std::string> ids;
  for (const auto& owner : group.owners) {
    const auto info = admin_client(owner.node).execute({"INFO"}).text;
    for (const auto* field : {"run_id", "raft_cluster"})
      ids.insert(find_info_field(info, field));
  }
  ids.erase("");
  return ids;
}

struct target_contents {
  bool has_functions = false;
  bool has_keys = false;
};

/// The read comes first: it makes a lagging node catch up, and INFO shows only what the node has applied.
target_contents inspect_target(admin_client& node) {
  const bool has_functions = !node.call({"FUNCTION", "LIST"}, net::max_data_reply_bytes).elements.empty();
  return {has_functions, !node.databases().empty()};
}

/// The extension is that of Redis's default name, and of nearly every other one.
bool is_append_only_file(const std::filesystem::path& path) { return path.extension() == ".aof"; }

/// Whether the name is one that Redis 7 gives to a file in its `appenddirname`.
bool is_append_only_part(std::string_view name) {
  return name.ends_with(".base.rdb") || name.ends_with(".base.aof") || name.ends_with(".incr.aof") ||
         name.ends_with(".aof.manifest");
}

std::vector<std::filesystem::path> append_only_files_in(const std::filesystem::path& directory) {
  std::vector<std::filesystem::path> files;
  std::error_code ignored; // most entries are no directory
  for (const auto& entry : std::filesystem::directory_iterator(directory, ignored)) {
    const bool has_default_name = entry.path().filename() == "appendonlydir";
    std::error_code error;
    for (const auto& inner : std::filesystem::directory_iterator(entry, error))
      if (has_default_name || is_append_only_part(inner.path().native()))
        files.push_back(inner);
    // What cannot be listed has at least the time of its last rewrite.
    if (is_append_only_file(entry) || is_append_only_part(entry.path().native()) ||
        (has_default_name && error))
      files.push_back(entry);
  }
  return files;
}

/// Unix time of the file's last change, in nanoseconds; nullopt if it is not a file or a directory.
std::optional<std::chrono::nanoseconds> modified_at(const std::filesystem::path& path) {
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0 || !(S_ISREG(info.st_mode) || S_ISDIR(info.st_mode)))
    return std::nullopt;
  return std::chrono::seconds(info.st_mtim.tv_sec) + std::chrono::nanoseconds(info.st_mtim.tv_nsec);
}

/// A dump lacks the writes that arrive while it is saved, and copying it changes the file's time. So the time
/// in the dump counts too.
void refuse_outdated_dump(const snapshot& dump) {
  auto saved_at = modified_at(dump.name);
  if (!saved_at) // a pipe has nothing beside it
    return;
  auto files = append_only_files_in(std::filesystem::absolute(dump.name).parent_path());
  if (std::filesystem::is_symlink(dump.name))
    std::ranges::copy(append_only_files_in(std::filesystem::canonical(dump.name).parent_path()),
                      std::back_inserter(files));
  if (const auto second = dump.creation_time();
      second && *second < std::chrono::floor<std::chrono::seconds>(*saved_at))
    saved_at = *second + std::chrono::seconds(1);
  for (const auto& file : files)
    if (std::error_code ignored;
        modified_at(file) >= saved_at && !std::filesystem::equivalent(file, dump.name, ignored))
      throw app::usage_error(fmt::format(
          "{} may lack writes, because the append-only file {} is not older. To include them, {}. "
          "To use only the dump, add --ignore-aof",
          dump.name, file.string(), append_only_advice));
}

} // namespace

/// A replica of Valkey can make its master's snapshot the base of its append-only files. Only the name says
/// so.
dataset open_file(const std::string& path, bool ignores_aof) {
  if (std::filesystem::is_directory(path))
    throw app::usage_error(fmt::format("{} is a directory: expected an RDB file. For append-only files, {}",
                                       path, append_only_advice));
  if (is_append_only_part(path))
    throw app::usage_error(
        fmt::format("{} is only one file of an append-only directory: {}", path, append_only_advice));
  dataset result{path};
  result.parts.push_back({path, spool_file::open(path)});
  if (!ignores_aof)
    refuse_outdated_dump(result.parts.front());
  return result;
}

void check_source(const endpoint& source) { refuse_sentinel(source); }

void check_distinct(const endpoint& source, const endpoint& target) {
  const auto target_ids = store_ids(server_group(target));
  for (const auto& id : store_ids(server_group(source)))
    if (target_ids.contains(id))
      throw app::usage_error(fmt::format("{} and {} are the same store: specify the target with --to",
                                         source.address, target.address));
}

void check_distinct_processes(const endpoint& source, const endpoint& target) {
  const auto process_of = [](const endpoint& server) { // the nodes of a Troupe can share a run_id
    const auto info = admin_client(server).call({"INFO"}).text;
    return find_info_field(info, "run_id") + find_info_field(info, "raft_node_id");
  };
  if (const auto id = process_of(source); !id.empty() && id == process_of(target))
    throw app::usage_error(fmt::format("{} and {} are the same server, so there is nothing to compare",
                                       source.address, target.address));
}

void check_distinct_files(const snapshot& source, const std::string& target) {
  if (std::error_code ignored; !std::filesystem::equivalent(source.name, target, ignored))
    return;
  source.read(
      "Checking", [](const key_record&) {}, [](const library_record&) {});
  throw app::usage_error(
      fmt::format("{} and {} are the same file, so there is nothing to compare", source.name, target));
}

void check_target(const endpoint& target, bool must_be_empty) {
  refuse_sentinel(target);
  const server_group shards(target);
  if (!must_be_empty)
    return;
  for (const auto& owner : shards.owners) {
    admin_client node(owner.node);
    if (const auto contents = inspect_target(node); contents.has_functions || contents.has_keys)
      throw app::usage_error(fmt::format(
          "{} is not empty: use --replace to delete its data, or --add to keep it", node.address()));
  }
}

void source_size::add(const key_record& record) {
  if (record.expires_at_ms && *record.expires_at_ms <= unix_now_ms())
    return;
  ++keys;
  bytes += record.key.size() + store::value_bytes(record.value);
}

void check_replacement(const source_size& source, const endpoint& target) {
  bool has_keys = false, is_limited = true;
  std::uint64_t maxmemory = 0;
  const server_group shards(target);
  for (const auto& owner : shards.owners) {
    admin_client node(owner.node);
    has_keys = inspect_target(node).has_keys || has_keys;
    const auto limit = parse_unsigned(node.info_field("maxmemory")).value_or(0);
    is_limited = is_limited && limit > 0;
    maxmemory += limit;
  }
  if (has_keys && source.keys == 0)
    throw app::usage_error(
        fmt::format("the source has no key to copy, so --replace would only delete those of "
                    "{}. If you mean that, send FLUSHALL first",
                    target.address));
  if (has_keys && is_limited && source.bytes > maxmemory)
    throw app::usage_error(
        fmt::format("the source needs at least {}, but the maxmemory of {} is {}: raise it "
                    "first. The target is unchanged",
                    format_megabytes(source.bytes), target.address, format_megabytes(maxmemory)));
}

} // namespace troupe::admin
