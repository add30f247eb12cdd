#include "server/admin/import/translation.hpp"

#include "server/admin/import/command_keys.hpp"
#include "server/store/rdb/payload.hpp"
#include "server/store/text/numbers.hpp"

#include <algorithm>

namespace troupe::admin {

namespace {

// ---- expiry

/// Converts the argument of EX, PX, EXAT or PXAT to that of PXAT. Returns whether it was relative.
bool make_absolute(std::string& time, std::string_view option) {
  const bool is_relative = is_one_of(option, {"EX", "PX"});
  std::int64_t time_ms = 0;
  const auto number = store::parse_integer(time);
  if (!number || __builtin_mul_overflow(*number, is_one_of(option, {"EX", "EXAT"}) ? 1000 : 1, &time_ms) ||
      __builtin_add_overflow(time_ms, is_relative ? unix_now_ms() : 0, &time_ms))
    throw std::runtime_error("invalid expire time");
  time = std::to_string(time_ms);
  return is_relative;
}

/// Leaves only PEXPIREAT, HPEXPIREAT and PXAT. Redis 5 and 6 replicate a TTL as the client has sent it, and
/// the stream does not say when that was.
staleness normalize_expiry(arg_list& args) {
  constexpr std::pair<std::string_view, std::string_view> options[] = {
      {"EXPIRE", "EX"}, {"PEXPIRE", "PX"}, {"EXPIREAT", "EXAT"}};
  const bool is_field = args[0].starts_with('H');
  const auto if_relative = is_field ? staleness::value : staleness::metadata;
  for (const auto& [name, option] : options)
    if (std::string_view(args[0]).substr(is_field ? 1 : 0) == name && args.size() >= 3) {
      args[0] = is_field ? "HPEXPIREAT" : "PEXPIREAT";
      return make_absolute(args[2], option) ? if_relative : staleness::none;
    }
  if (!is_one_of(args[0], {"SET", "HSETEX", "HGETEX"}))
    return staleness::none;
  for (std::size_t n = is_field ? 2 : 3; n + 1 < args.size() && !is_one_of(args[n], {"FIELDS"}); ++n)
    if (is_one_of(args[n], {"EX", "EXAT", "PX", "PXAT"}))
      return make_absolute(args[n + 1], std::exchange(args[n], "PXAT")) ? if_relative : staleness::none;
  return staleness::none;
}

// ---- commands that are rewritten

/// Only a SET that took effect is replicated, so its condition held.
void remove_set_conditions(arg_list& args) {
  for (auto option = args.begin() + 3; option != args.end();)
    if (is_one_of(*option, {"NX", "XX", "GET"}))
      option = args.erase(option);
    else if (is_one_of(*option, {"IFEQ", "IFNE", "IFDEQ", "IFDNE"}) && args.end() - option >= 2)
      option = args.erase(option, option + 2);
    else
      ++option;
}

/// A master turns approximate trimming into exact trimming but keeps LIMIT, which replicas ignore. KEEPREF of
/// Redis 8.2 names the default behaviour, and an XADD that IDMP has found to be a duplicate is not
/// replicated.
void remove_stream_options(arg_list& args) {
  for (auto option = args.begin() + 2; args.end() - option >= 1;) {
    const auto left = args.end() - option;
    if (is_one_of(*option, {"KEEPREF"}))
      option = args.erase(option);
    else if (is_one_of(*option, {"LIMIT", "IDMPAUTO"}) && left >= 2)
      option = args.erase(option, option + 2);
    else if (is_one_of(*option, {"IDMP"}) && left >= 3)
      option = args.erase(option, option + 3);
    else if (is_one_of(*option, {"MAXLEN", "MINID"}) && left >= 3)
      option += is_one_of(option[1], {"=", "~"}) ? 3 : 2;
    else if (is_one_of(*option, {"NOMKSTREAM"}))
      ++option;
    else
      return;
  }
}

/// The arguments are the command's name, its group, KEEPREF, DELREF or ACKED, and the IDs.
constexpr std::string_view delete_entries_script = R"(
local key, mode = KEYS[1], ARGV[3]
local groups = mode == 'KEEPREF' and {} or redis.call('XINFO', 'GROUPS', key)
for n = 4, #ARGV do
  local id = string.find(ARGV[n], '-', 1, true) and ARGV[n] or ARGV[n] .. '-0'
  if ARGV[1] == 'XDELEX' or redis.call('XACK', key, ARGV[2], id) == 1 then
    local is_needed = false
    for _, group in ipairs(groups) do
      local name, last_delivered = group[2], group[8]
      if mode == 'DELREF' then
        redis.call('XACK', key, name, id)
      elseif #redis.call('XPENDING', key, name, id, id, 1) > 0
          or #redis.call('XRANGE', key, '(' .. last_delivered, id, 'COUNT', 1) > 0 then
        is_needed = true
      end
    end
    if not is_needed then redis.call('XDEL', key, id) end
  end
end)";

/// `XDELEX key [mode] IDS count id ...` and `XACKDEL key group [mode] IDS count id ...` of Redis 8.2. Their
/// effect depends on the stream's groups, so a script applies them.
arg_list translate_entry_deletion(const arg_list& args) {
  const bool has_group = args[0] == "XACKDEL";
  arg_list call{"EVAL",  std::string(delete_entries_script), "1",      args[1],
                args[0], has_group ? args[2] : "",           "KEEPREF"};
  const auto mode = call.size() - 1;
  for (std::size_t n = has_group ? 3 : 2; n < args.size(); ++n) {
    if (is_one_of(args[n], {"DELREF", "ACKED"}))
      call[mode] = is_one_of(args[n], {"DELREF"}) ? "DELREF" : "ACKED";
    else if (is_one_of(args[n], {"IDS"}))
      ++n;
    else if (!is_one_of(args[n], {"KEEPREF"}))
      call.push_back(args[n]);
  }
  return call;
}

/// The payload may be too large, or in a dialect that the target reads only in part.
staleness translate_restore(const replicated_command& command, const command_sink& sink) {
  const auto& args = command.args;
  auto record = decode_key({command.database, args[1]}, args[3]);
  const bool is_absolute = std::any_of(args.begin() + 4, args.end(),
                                       [](const auto& option) { return is_one_of(option, {"ABSTTL"}); });
  auto time = args[2];
  const bool is_relative = time != "0" && make_absolute(time, is_absolute ? "PXAT" : "PX");
  if (time != "0")
    record.expires_at_ms = store::parse_integer(time);
  write_key(record, sink);
  return is_relative ? staleness::metadata : staleness::none;
}

/// `MSETEX numkeys key value ... [NX | XX] [expiry]` of Redis 8.4 and Valkey 9.1 becomes one SET per key.
staleness translate_msetex(const replicated_command& command, const command_sink& sink) {
  const auto& args = command.args;
  const auto keys = args.size() > 1 ? store::parse_integer(args[1]).value_or(0) : 0;
  if (keys <= 0 || keys > (std::ssize(args) - 2) / 2)
    throw std::runtime_error("syntax error");
  const auto options = args.begin() + 2 + 2 * keys;
  auto leaves = staleness::none;
  for (auto pair = args.begin() + 2; pair != options; pair += 2) {
    arg_list set{"SET", pair[0], pair[1]};
    set.insert(set.end(), options, args.end());
    leaves = translate({command.database, std::move(set)}, sink);
  }
  return leaves;
}

/// What the target may do differently although it accepts the command.
staleness inherent_staleness(const arg_list& args) {
  const auto has_option = [&args](std::string_view name) {
    return std::any_of(args.begin() + 1, args.end(),
                       [name](const auto& arg) { return is_one_of(arg, {name}); });
  };
  // Distances differ in their last digit, and the patterns of SORT read keys that the command does not name.
  if (is_one_of(args[0], {"GEORADIUS", "GEORADIUSBYMEMBER", "GEOSEARCHSTORE"}) ||
      (args[0] == "SORT" && (has_option("BY") || has_option("GET"))))
    return staleness::value;
  // Redis 7.0 replicates XREADGROUP as XCLAIM alone, without the count of entries read.
  return args[0] == "XCLAIM" && has_option("LASTID") ? staleness::metadata : staleness::none;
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

void split_set(arg_list args, const command_sink& sink) {
  const auto key = args[1];
  const auto bytes = std::exchange(args[2], {});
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
    split_set(std::move(args), sink);
  else if (name == "SETRANGE" && args.size() == 4)
    split_setrange(args, sink);
  else if (is_one_of(name, {"MSET", "MSETNX"}))
    for (std::size_t n = 1; n + 1 < args.size(); n += 2)
      write_string("SET", args[n], args[n + 1], sink);
  else
    sink(std::move(args));
}

} // namespace

staleness translate(replicated_command command, const command_sink& sink) {
  auto& args = command.args;
  if (is_one_of(args[0], {"RESTORE", "RESTORE-ASKING"}) && args.size() >= 4)
    return translate_restore(command, sink);
  if (args[0] == "MSETEX")
    return translate_msetex(command, sink);
  if (is_one_of(args[0], {"XCFGSET", "XIDMPRECORD"})) // they concern only XADD IDMP
    return staleness::none;
  if (is_one_of(args[0], {"SETEX", "PSETEX"}) && args.size() == 4)
    args = arg_list{"SET", args[1], args[3], args[0] == "SETEX" ? "EX" : "PX", args[2]};
  else if (args[0] == "SET" && args.size() >= 3)
    remove_set_conditions(args);
  else if (is_one_of(args[0], {"XADD", "XTRIM"}) && args.size() >= 3)
    remove_stream_options(args);
  else if (is_one_of(args[0], {"XDELEX", "XACKDEL"}) && args.size() >= 5)
    args = translate_entry_deletion(args);
  const auto leaves = std::max(normalize_expiry(args), inherent_staleness(args));
  if (fits_in_request(args)) {
    sink(std::move(args));
    return leaves;
  }
  split_command(std::move(args), [&sink](arg_list chunk) {
    if (!fits_in_request(chunk))
      throw std::runtime_error("it exceeds the command size limit of 16 MB");
    sink(std::move(chunk));
  });
  return leaves;
}

void split_by_key(arg_list args, const command_sink& sink) {
  if (is_one_of(args[0], {"DEL", "UNLINK"}))
    for (std::size_t n = 1; n < args.size(); ++n)
      sink({args[0], args[n]});
  else if (is_one_of(args[0], {"MSET", "MSETNX"}))
    for (std::size_t n = 1; n + 1 < args.size(); n += 2)
      sink({"SET", args[n], args[n + 1]});
  else
    sink(std::move(args));
}

key_record decode_key(const key_name& name, std::string_view payload) {
  if (!store::rdb::has_valid_footer(payload))
    throw std::runtime_error("its payload has an unknown version or a wrong checksum");
  store::meter unlimited;
  return {name.database, name.key, {}, store::rdb::decode_payload(payload, unlimited)};
}

} // namespace troupe::admin
