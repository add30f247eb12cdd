#include "server/admin/entry_summary.hpp"

#include "protocol/overloaded.hpp"
#include "protocol/raft/entry.hpp"
#include "server/store/dispatch/commands.hpp"

#include <fmt/format.h>

#include <charconv>
#include <chrono>
#include <format>

namespace troupe::admin {

namespace {

struct summary_limits {
  std::size_t items = SIZE_MAX; ///< commands per transaction, and keys per command
  std::size_t argument_bytes = SIZE_MAX;
};

std::string quote_argument(std::string_view argument, summary_limits limits) {
  return to_string(command{argument.substr(0, limits.argument_bytes)}) +
         (argument.size() > limits.argument_bytes ? "..." : "");
}

std::string count_omitted(std::size_t count, summary_limits limits) {
  return count > limits.items ? fmt::format(" (and {} more)", count - limits.items) : "";
}

std::string summarize_command(const command& request, summary_limits limits) {
  const auto* const info = store::find_command(request.args());
  if (!store::validate_command(info, request.args()).empty())
    return quote_argument(request[0], limits);
  std::string text(info->name);
  const auto keys = store::find_keys(*info, request.args());
  for (std::size_t n = 0; n < std::min(keys.size(), limits.items); ++n)
    text += ' ' + quote_argument(request[keys[n].position], limits);
  return text + count_omitted(keys.size(), limits);
}

std::string summarize_effects(const cluster::script_effects& script, cluster::database_index database,
                              summary_limits limits) {
  const overloaded summarize{
      [&](const cluster::replay_command& write) {
        const bool selects = std::exchange(database, write.database) != write.database;
        return (selects ? fmt::format("SELECT {}, ", database) : "") +
               summarize_command(write.command, limits);
      },
      [](const cluster::cache_script& cached) {
        return (cached.is_pinned ? "SCRIPT LOAD " : "cached as ") + cached.sha1;
      },
      [](const cluster::touch_script& used) { return "used " + used.sha1; },
      [](const cluster::access_denied& denial) { return fmt::format("{} denied", to_string(denial.reason)); },
      [](const cluster::register_library& library) { return "FUNCTION LOAD " + library.name; },
      [&](const cluster::reported_command& called) {
        return "reports " + summarize_command(called.command, limits);
      },
      [](const cluster::report_truncated&) { return std::string("report truncated"); },
      [](const cluster::unserved_slot& unserved) { return fmt::format("slot {} not served", unserved.slot); },
  };
  std::string text;
  for (std::size_t n = 0; n < std::min(script.effects.size(), limits.items); ++n)
    text += (n == 0 ? "" : ", ") + std::visit(summarize, script.effects[n]);
  return fmt::format("script [{}]{}", text, count_omitted(script.effects.size(), limits));
}

std::string summarize_transaction(const cluster::run_transaction& transaction,
                                  cluster::database_index database, summary_limits limits) {
  std::string text = "EXEC:";
  for (std::size_t n = 0; n < std::min(transaction.commands.size(), limits.items); ++n) {
    const auto& queued = transaction.commands[n];
    text += n == 0 ? " " : "; ";
    if (std::exchange(database, queued.database) != queued.database)
      text += fmt::format("SELECT {}; ", database);
    text += queued.evaluated ? summarize_effects(*queued.evaluated, database, limits)
                             : summarize_command(queued.command, limits);
  }
  return text + (transaction.commands.size() > limits.items ? "; ..." : "") +
         count_omitted(transaction.commands.size(), limits);
}

std::string summarize_shard_change(const cluster::shard_change& change) {
  const overloaded details{
      [](const cluster::enable_slots& enable) { return ' ' + enable.name; },
      [](const cluster::claim_slots& claim) { return ' ' + cluster::to_string(claim.ranges); },
      [](const cluster::add_shard& add) { return ' ' + add.other.sender.name; },
      [](const cluster::learn_slots& learn) { return " from " + learn.other.sender.name; },
      [](const cluster::leave_cluster&) { return std::string(); },
      [](const cluster::remove_shard& remove) { return ' ' + remove.name; },
      [](const cluster::start_move& start) {
        return fmt::format(" of slot {} to {}", start.slot, start.target);
      },
      [](const cluster::freeze_slot& freeze) { return fmt::format(" in move {}", freeze.id.value); },
      [](const cluster::release_slot& release) { return fmt::format(" in move {}", release.id.value); },
      [](const cluster::cancel_move& cancel) {
        return fmt::format(" {}: {}", cancel.id.value, cancel.reason);
      },
      [](const cluster::import_chunk& chunk) {
        return fmt::format(" {} of slot {} in move {} of {}", chunk.number, chunk.slot, chunk.id.value,
                           chunk.source);
      },
      [](const cluster::acquire_slot& acquire) {
        return fmt::format(" in move {} of {}", acquire.id.value, acquire.source);
      },
      [](const cluster::discard_import& discard) {
        return fmt::format(" in move {} of {}", discard.id.value, discard.source);
      },
  };
  return std::visit([&](const auto& step) { return std::string(step.type_name) + details(step); }, change);
}

std::string summarize_operation(const cluster::log_payload& payload, summary_limits limits) {
  if (const auto* const shard = std::get_if<cluster::change_shard>(&payload.operation))
    return summarize_shard_change(shard->change);
  if (const auto* const relayed = std::get_if<cluster::relay_publication>(&payload.operation))
    return "relay_publication " + quote_argument(relayed->channel, limits);
  if (const auto* const transaction = std::get_if<cluster::run_transaction>(&payload.operation))
    return summarize_transaction(*transaction, payload.database, limits);
  if (const auto* const script = std::get_if<cluster::script_effects>(&payload.operation))
    return summarize_effects(*script, payload.database, limits);
  return summarize_command(cluster::to_argv(payload.operation), limits);
}

bool is_keyspace_operation(const cluster::log_payload& payload) {
  if (const auto* const script = std::get_if<cluster::script_effects>(&payload.operation))
    return !script->effects.empty() &&
           !std::holds_alternative<cluster::unserved_slot>(script->effects.front());
  if (std::holds_alternative<cluster::change_shard>(payload.operation))
    return false;
  return std::visit([]<class Operation>(const Operation&) { return !cluster::is_administrative<Operation>; },
                    payload.operation);
}

template <class Number>
bool parse_whole_number(std::string_view text, Number& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size();
}

} // namespace

std::string format_position(write_position position) {
  return position.offset == 0 ? std::to_string(position.index.value)
                              : fmt::format("{}.{}", position.index.value, position.offset);
}

std::optional<write_position> parse_position(std::string_view text) {
  const auto dot = text.find('.');
  write_position position;
  const bool is_valid = parse_whole_number(text.substr(0, dot), position.index.value) &&
                        (dot == text.npos || parse_whole_number(text.substr(dot + 1), position.offset));
  return is_valid ? std::optional(position) : std::nullopt;
}

std::string format_utc(wall_time log_time, std::chrono::milliseconds unix_offset) {
  const std::chrono::seconds seconds((log_time.ms + unix_offset.count()) / 1'000);
  return std::format("{:%F %T}", std::chrono::sys_seconds(seconds));
}

std::optional<wall_time> parse_time(const std::string& text) {
  std::tm fields{};
  const char* rest =
      ::strptime(text.c_str(), text.size() > 10 && text[10] == 'T' ? "%FT%T" : "%F %T", &fields);
  if (rest == nullptr)
    return std::nullopt;
  std::int64_t ms = 0;
  if (*rest == '.') {
    ++rest;
    for (std::int64_t weight = 100; *rest >= '0' && *rest <= '9'; weight /= 10, ++rest)
      ms += weight * (*rest - '0');
  }
  std::tm zone{};
  if (*rest != '\0' && std::string_view(rest) != " UTC")
    if (rest = ::strptime(rest, "%z", &zone); rest == nullptr || *rest != '\0')
      return std::nullopt;
  const auto day = fields.tm_mday;
  const auto seconds = ::timegm(&fields) - zone.tm_gmtoff;
  return fields.tm_mday == day ? std::optional(wall_time{seconds * 1'000 + ms}) : std::nullopt;
}

std::vector<write_summary> summarize_entry(const raft::entry& entry, bool is_abridged) {
  if (std::holds_alternative<raft::no_op>(entry.payload))
    return {write_summary{"no-op"}};
  if (std::holds_alternative<raft::configuration>(entry.payload))
    return {write_summary{"configuration"}};
  const auto limits = is_abridged ? summary_limits{.items = 3, .argument_bytes = 48} : summary_limits{};
  std::vector<write_summary> summaries;
  for (const auto& write : cluster::decode_writes(entry)) {
    const auto text = summarize_operation(write, limits);
    const bool has_database = is_keyspace_operation(write);
    summaries.push_back({has_database ? fmt::format("db {}  {}", write.database, text) : text, has_database});
  }
  if (summaries.empty())
    summaries.push_back({"invalid payload"});
  return summaries;
}

} // namespace troupe::admin
