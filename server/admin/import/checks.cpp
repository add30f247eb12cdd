#include "server/admin/import/checks.hpp"

#include "app/command_line.hpp"
#include "server/admin/import/progress.hpp"
#include "server/admin/import/server_group.hpp"

#include <fmt/format.h>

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
  const bool has_functions = !node.call({"FUNCTION", "LIST"}).elements.empty();
  return {has_functions, !node.databases().empty()};
}

/// Under the default names of Redis 7 and of earlier versions.
bool has_later_append_only_file(const std::filesystem::path& dump) {
  std::error_code ignored; // a missing file has the earliest time
  auto latest = std::filesystem::last_write_time(dump.parent_path() / "appendonly.aof", ignored);
  for (const auto& file : std::filesystem::directory_iterator(dump.parent_path() / "appendonlydir", ignored))
    latest = std::max(latest, file.last_write_time(ignored));
  return latest > std::filesystem::last_write_time(dump, ignored);
}

} // namespace

/// A replica of Valkey can make its master's snapshot the base of its append-only files. Only the name says
/// so.
dataset open_file(const std::string& path) {
  if (std::filesystem::is_directory(path))
    throw app::usage_error(fmt::format("{} is a directory: expected an RDB file. For append-only files, {}",
                                       path, append_only_advice));
  if (path.ends_with(".base.rdb") || path.ends_with(".base.aof") || path.ends_with(".incr.aof") ||
      path.ends_with(".aof.manifest"))
    throw app::usage_error(
        fmt::format("{} is only one file of an append-only directory: {}", path, append_only_advice));
  dataset result{path};
  result.parts.push_back({path, spool_file::open(path)});
  if (has_later_append_only_file(path))
    announce(fmt::format("Warning: the append-only files beside {} are newer. To include their writes, {}.",
                         path, append_only_advice));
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
