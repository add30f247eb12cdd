// REPLCONF, SYNC and PSYNC, as far as `redis-cli --rdb` needs them: they send a dump file, but no writes.

#include "server/resp/dispatch/pending_requests.hpp"
#include "server/resp/text.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

namespace troupe::resp {

namespace export_handlers {
namespace {

/// Returns an error, or an empty string.
std::string set_option(export_options& options, std::string_view name, std::string_view value) {
  const auto is = [&](std::string_view known) { return equals_ignore_case(name, known); };
  if (is("rdb-only")) {
    if (value != "0" && value != "1")
      return "ERR value is out of range, value must between 0 and 1";
    options.is_rdb_only = value == "1";
  } else if (is("rdb-filter-only")) {
    if (!equals_ignore_case(value, "functions"))
      return fmt::format("ERR Unsupported rdb-filter-only option: {}", value.substr(0, max_name_bytes));
    options.is_functions_only = true;
  } else if (is("capa")) {
    options.accepts_eof_mark |= equals_ignore_case(value, "eof");
    options.reads_any_stream |= equals_ignore_case(value, "troupe-streams");
  } else if (is("version")) {
    constexpr std::int64_t first_with_field_ttls = 9;
    options.is_valkey_9 = store::parse_integer(value.substr(0, value.find('.'))) >= first_with_field_ttls;
  } else if (!is("listening-port") && !is("ip-address")) {
    return fmt::format("ERR Unrecognized REPLCONF option: {}", name.substr(0, max_name_bytes));
  }
  return {};
}

void replconf(local_context& ctx) {
  if (ctx.args.size() % 2 == 0)
    return ctx.reply.error("ERR syntax error");
  for (std::size_t n = 1; n < ctx.args.size(); n += 2)
    if (const auto error = set_option(ctx.client.session.exports, ctx.args[n], ctx.args[n + 1]);
        !error.empty())
      return ctx.reply.error(error);
  ctx.reply.ok();
}

void sync(local_context& ctx) {
  const auto& options = ctx.client.session.exports;
  // `redis-cli --cluster backup` sends no REPLCONF, but understands the end mark. A replica announces that it
  // does, also before it falls back from PSYNC to SYNC.
  const bool is_bare_sync = ctx.args.size() == 1 && !options.is_rdb_only && !options.accepts_eof_mark;
  if (!is_bare_sync && !options.is_rdb_only)
    return ctx.reply.error(
        "ERR Redis replication is not supported: Troupe replicates with Raft. To get a dump "
        "file, use redis-cli --rdb (6.2 or later).");
  if (!is_bare_sync && !options.accepts_eof_mark)
    return ctx.reply.error("ERR The size of the file is not known in advance: send REPLCONF capa eof first.");
  begin_export(
      ctx, {.dialect = options.is_valkey_9 ? store::rdb::dialect::valkey : ctx.server.settings().rdb_dialect,
            .is_functions_only = options.is_functions_only,
            .reads_any_stream = options.reads_any_stream,
            .is_psync = ctx.args.size() > 1});
}

using enum store::command_flag;
using store::no_keys;

constexpr auto sync_flags = admin | noscript | no_async_loading | no_multi | barrier | beyond_node;

constexpr store::command_info table[] = {
    {"PSYNC", -3, sync, sync_flags, no_keys, "server", "replicationid offset",
     "Sends a dump file, after REPLCONF rdb-only 1."},
    {"REPLCONF", -1, replconf, admin | noscript | loading | stale | allow_busy, no_keys, "server",
     "[option value ...]", "Sets the options for SYNC."},
    {"SYNC", 1, sync, sync_flags, no_keys, "server", "",
     "Sends a dump file, unless the client is a replica."},
};

} // namespace
} // namespace export_handlers

std::span<const store::command_info> export_commands() { return export_handlers::table; }

} // namespace troupe::resp
