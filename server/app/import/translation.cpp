#include "server/app/import/translation.hpp"

#include "server/resp/node_status.hpp"
#include "server/store/ascii.hpp"
#include "server/store/numbers.hpp"
#include "server/store/rdb/payload.hpp"

#include <fmt/format.h>

namespace troupe::app::migration {

namespace {

using std::chrono::milliseconds;

bool is_one_of(std::string_view word, std::initializer_list<std::string_view> choices) {
  return std::ranges::any_of(choices,
                             [word](auto choice) { return store::equals_ignore_case(word, choice); });
}

[[noreturn]] void reject_command(const replicated_command& command, std::string_view reason) {
  throw std::runtime_error(fmt::format("cannot replicate {} in database {}: {}", describe(command.args),
                                       command.database, reason));
}

// ---- expiry

void postpone_argument(std::string& time, bool is_seconds, milliseconds delay) {
  const std::int64_t unit_ms = is_seconds ? 1000 : 1;
  std::int64_t time_ms = 0;
  if (const auto number = store::parse_integer(time);
      number && !__builtin_mul_overflow(*number, unit_ms, &time_ms))
    time = std::to_string(postpone(time_ms, delay) / unit_ms);
}

/// Redis 7 replicates absolute times in milliseconds. Older versions replicate what the client has sent.
void postpone_expiry(arg_list& args, milliseconds delay) {
  if (args.size() < 3)
    return;
  if (is_one_of(args[0], {"EXPIRE", "EXPIREAT", "SETEX", "HEXPIRE", "HEXPIREAT"}))
    return postpone_argument(args[2], true, delay);
  if (is_one_of(args[0], {"PEXPIRE", "PEXPIREAT", "PSETEX", "HPEXPIRE", "HPEXPIREAT"}))
    return postpone_argument(args[2], false, delay);
  if (!is_one_of(args[0], {"SET", "GETEX", "HSETEX", "HGETEX"}))
    return;
  for (std::size_t n = args[0] == "SET" ? 3 : 2; n + 1 < args.size() && !is_one_of(args[n], {"FIELDS"}); ++n)
    if (is_one_of(args[n], {"EX", "EXAT", "PX", "PXAT"}))
      return postpone_argument(args[n + 1], is_one_of(args[n], {"EX", "EXAT"}), delay);
    else if (is_one_of(args[n], {"IFEQ"}))
      ++n;
}

// ---- commands that are rewritten

/// A master turns approximate trimming into exact trimming but keeps LIMIT, which replicas ignore. KEEPREF of
/// Redis 8.2 names the default behaviour.
void remove_trim_options(arg_list& args) {
  for (auto option = args.begin() + 2; args.end() - option >= 1;) {
    const auto left = args.end() - option;
    if (is_one_of(*option, {"KEEPREF"}))
      option = args.erase(option);
    else if (is_one_of(*option, {"LIMIT"}) && left >= 2)
      option = args.erase(option, option + 2);
    else if (is_one_of(*option, {"MAXLEN", "MINID"}) && left >= 3)
      option += is_one_of(option[1], {"=", "~"}) ? 3 : 2;
    else if (is_one_of(*option, {"NOMKSTREAM"}))
      ++option;
    else
      return;
  }
}

/// The payload may be too large, or contain expiry times.
void translate_restore(const replicated_command& command, milliseconds delay, const command_sink& sink) {
  const auto& args = command.args;
  if (!store::rdb::has_valid_footer(args[3]))
    reject_command(command, "its payload has an unknown version or a wrong checksum");
  key_record record{command.database, args[1], {}, {}};
  try {
    store::meter unlimited;
    record.value = store::rdb::decode_payload(args[3], unlimited);
  } catch (const store::rdb::format_error& error) {
    reject_command(command, error.what());
  }
  const bool is_absolute = std::any_of(args.begin() + 4, args.end(),
                                       [](const auto& option) { return is_one_of(option, {"ABSTTL"}); });
  const auto now =
      std::chrono::duration_cast<milliseconds>(std::chrono::system_clock::now().time_since_epoch());
  if (const auto ttl = store::parse_integer(args[2]).value_or(0); ttl != 0)
    record.expires_at_ms = is_absolute ? ttl : postpone(ttl, now);
  write_key(record, delay, sink);
}

/// `MSETEX numkeys key value ... [NX | XX] [expiry]` of Redis 8.4 and Valkey 9.1 becomes one SET per key.
void translate_msetex(const replicated_command& command, milliseconds delay, const command_sink& sink) {
  const auto& args = command.args;
  const auto keys = args.size() > 1 ? store::parse_integer(args[1]).value_or(0) : 0;
  if (keys <= 0 || keys > (std::ssize(args) - 2) / 2)
    reject_command(command, "syntax error");
  const auto options = args.begin() + 2 + 2 * keys;
  for (auto pair = args.begin() + 2; pair != options; pair += 2) {
    arg_list set{"SET", pair[0], pair[1]};
    std::copy_if(options, args.end(), std::back_inserter(set), [](const auto& option) {
      return !is_one_of(option, {"NX", "XX"});
    });
    translate({command.database, std::move(set)}, delay, sink);
  }
}

// ---- commands that are too large

/// The number of arguments per element, if the command has the same effect when its elements are sent in
/// several commands; otherwise 0.
std::size_t element_width(std::string_view name) {
  if (is_one_of(name, {"DEL", "UNLINK", "LPUSH", "LPUSHX", "RPUSH", "RPUSHX", "SADD", "SREM", "HDEL", "ZREM",
                       "PFADD", "XDEL", "XACK"}))
    return 1;
  return is_one_of(name, {"HSET", "HMSET", "ZADD"}) ? 2 : 0;
}

void split_elements(const arg_list& args, std::size_t width, const command_sink& sink) {
  auto first = args.begin() + (is_one_of(args[0], {"DEL", "UNLINK"}) ? 1 : args[0] == "XACK" ? 3 : 2);
  while (args[0] == "ZADD" && first != args.end() && is_one_of(*first, {"NX", "XX", "GT", "LT", "CH"}))
    ++first;
  chunk_writer out({args.begin(), first}, sink);
  const std::vector<std::string_view> elements(first, args.end());
  for (std::size_t n = 0; n + width <= elements.size(); n += width)
    out.add(std::span(elements).subspan(n, width));
  out.flush();
}

/// Only commands that took effect are replicated, so the first chunk meets any condition such as NX.
void split_set(arg_list args, std::size_t value_index, const command_sink& sink) {
  const auto key = args[1];
  const auto bytes = std::move(args[value_index]);
  args[value_index].clear();
  sink(std::move(args));
  write_string("APPEND", key, bytes, sink);
}

void split_setrange(const arg_list& args, const command_sink& sink) {
  const auto start = static_cast<std::size_t>(store::parse_integer(args[2]).value_or(0));
  for (std::size_t offset = 0; offset < args[3].size(); offset += string_chunk_bytes)
    sink({"SETRANGE", args[1], std::to_string(start + offset), args[3].substr(offset, string_chunk_bytes)});
}

/// Passes on a command that it cannot split.
void split_command(arg_list args, const command_sink& sink) {
  const auto name = args[0];
  if (const auto width = element_width(name); width > 0 && args.size() >= 3)
    split_elements(args, width, sink);
  else if (is_one_of(name, {"SET", "SETNX", "GETSET", "APPEND"}) && args.size() >= 3)
    split_set(std::move(args), 2, sink);
  else if (is_one_of(name, {"SETEX", "PSETEX"}) && args.size() == 4)
    split_set(std::move(args), 3, sink);
  else if (name == "SETRANGE" && args.size() == 4)
    split_setrange(args, sink);
  else if (is_one_of(name, {"MSET", "MSETNX"}))
    for (std::size_t n = 1; n + 1 < args.size(); n += 2)
      write_string("SET", args[n], args[n + 1], sink);
  else
    sink(std::move(args));
}

} // namespace

void translate(replicated_command command, milliseconds expiry_delay, const command_sink& sink) {
  auto& args = command.args;
  if (command.database >= redis::database_count)
    reject_command(command, fmt::format("Troupe has only the databases 0 to {}", redis::database_count - 1));
  if (is_one_of(args[0], {"RESTORE", "RESTORE-ASKING"}) && args.size() >= 4)
    return translate_restore(command, expiry_delay, sink);
  if (args[0] == "MSETEX")
    return translate_msetex(command, expiry_delay, sink);
  if (is_one_of(args[0], {"XADD", "XTRIM"}) && args.size() >= 3)
    remove_trim_options(args);
  postpone_expiry(args, expiry_delay);
  if (fits_in_request(args))
    return sink(std::move(args));
  split_command(std::move(args), [&](arg_list chunk) {
    if (!fits_in_request(chunk))
      reject_command({command.database, chunk}, "it exceeds the command size limit of 16 MB");
    sink(std::move(chunk));
  });
}

} // namespace troupe::app::migration
