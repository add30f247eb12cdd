#include "server/admin/import/source_reader.hpp"

#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

namespace troupe::admin {

namespace {

replication_position parse_replication_position(const resp_reply& info) {
  return {find_info_field(info.text, "master_replid"),
          parse_unsigned(find_info_field(info.text, "master_repl_offset")).value_or(0)};
}

bool is_temporary_error(const resp_reply& reply) {
  return reply.is_error() && is_one_of(std::string_view(reply.text).substr(0, reply.text.find(' ')),
                                       {"LOADING", "BUSY", "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN"});
}

/// @param group  an element of the reply to XINFO GROUPS
arg_list group_update(const std::string& key, const resp_reply& group) {
  std::map<std::string, std::string> fields;
  for (std::size_t n = 0; n + 1 < group.elements.size(); n += 2)
    fields[group.elements[n].text] = group.elements[n + 1].text;
  const auto& entries_read = fields["entries-read"];
  return {"XGROUP",
          "SETID",
          key,
          fields["name"],
          fields["last-delivered-id"],
          "ENTRIESREAD",
          entries_read.empty() ? "-1" : entries_read};
}

} // namespace

source_reader::source_reader(endpoint source)
    : source_(std::move(source)), connection_(std::in_place, source_),
      is_redis_7_(std::strtol(connection_->info_field("redis_version").c_str(), nullptr, 10) >= 7) {}

/// The source may have closed an idle connection. All commands are reads, so they can be sent again.
reply_list source_reader::execute_all(const std::vector<arg_list>& commands) {
  reply_list replies;
  try {
    if (connection_)
      replies = connection_->call_all(commands, net::max_data_reply_bytes);
  } catch (const std::runtime_error&) {
    connection_.reset();
  }
  if (!connection_)
    replies = connection_.emplace(source_).call_all(commands, net::max_data_reply_bytes);
  if (const auto error = std::ranges::find_if(replies, is_temporary_error); error != replies.end())
    connection_->fail(error->text);
  return replies;
}

replication_position source_reader::position() {
  const auto info = execute_all({arg_list{"INFO", "replication"}}).front();
  if (info.is_error())
    throw std::runtime_error(fmt::format("{}: INFO: {}", source_.address, info.text));
  return parse_replication_position(info);
}

/// The transaction ties the key to an offset. Each key has its own, because a node of a Redis Cluster rejects
/// one that spans slots.
std::vector<arg_list> source_reader::commands_for(const stale_key& key) const {
  const auto& name = key.name.key;
  std::vector<arg_list> commands;
  commands.push_back({"SELECT", std::to_string(key.name.database)});
  commands.push_back({"MULTI"});
  commands.push_back({"INFO", "replication"});
  commands.push_back({"TIME"});
  commands.push_back({is_redis_7_ ? "PEXPIRETIME" : "PTTL", name});
  if (key.part == staleness::value)
    commands.push_back({"DUMP", name});
  else if (is_redis_7_)
    commands.push_back({"XINFO", "GROUPS", name});
  commands.push_back({"EXEC"});
  return commands;
}

std::vector<key_reading> source_reader::read(const std::vector<stale_key>& keys) {
  std::vector<arg_list> commands;
  std::vector<std::size_t> counts;
  for (const auto& key : keys) {
    const auto added = commands_for(key);
    commands.insert(commands.end(), added.begin(), added.end());
    counts.push_back(added.size());
  }
  const auto replies = execute_all(commands);
  std::span<const resp_reply> rest(replies);
  std::vector<key_reading> readings;
  readings.reserve(keys.size());
  for (std::size_t n = 0; n < keys.size(); ++n) {
    readings.push_back(parse(keys[n], rest.first(counts[n])));
    rest = rest.subspan(counts[n]);
  }
  return readings;
}

key_reading source_reader::parse(const stale_key& key, std::span<const resp_reply> replies) const {
  if (const auto error = std::ranges::find_if(replies, &resp_reply::is_error); error != replies.end())
    return {key, error->text};
  const auto& results = replies.back().elements;
  key_reading reading{key, "", parse_replication_position(results.at(0))};
  const auto time_ms = store::parse_integer(results.at(2).text).value_or(-1);
  reading.exists = time_ms != -2;
  if (time_ms >= 0)
    reading.expires_at_ms = is_redis_7_ ? time_ms : parse_time_ms(results[1]) + time_ms;
  if (key.part != staleness::value) {
    if (is_redis_7_) // an error, without elements, if the key is no stream
      for (const auto& group : results.at(3).elements)
        reading.group_updates.push_back(group_update(key.name.key, group));
  } else if (results.at(3).is_error()) {
    reading.refusal = results[3].text;
  } else {
    reading.exists = reading.exists && results[3].kind == '$';
    reading.payload = results[3].text;
  }
  return reading;
}

command_keys source_reader::keys_of(const replicated_command& command) {
  arg_list request{"COMMAND", "GETKEYS"};
  request.insert(request.end(), command.args.begin(), command.args.end());
  const auto replies = execute_all({request});
  command_keys keys;
  for (const auto& key : replies.front().elements)
    keys.written.push_back({command.database, key.text});
  return keys;
}

} // namespace troupe::admin
