#include "app/server/key_migrator.hpp"

#include "actors/network/redis/limits.hpp"
#include "actors/network/redis/text.hpp"
#include "app/command_line.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace troupe::app {

namespace {

/// Enough to keep both pipelines full, and few enough that the chunks fit in memory.
constexpr std::size_t max_keys_in_flight = 256;
constexpr std::chrono::seconds progress_interval(10);

bool is_too_long(const network::resp_client::arg_list& command) {
  std::size_t bytes = 0;
  for (const auto& arg : command)
    bytes += arg.size();
  return bytes > redis::max_command_bytes;
}

} // namespace

std::chrono::milliseconds parse_pttl(const network::resp_reply& reply) {
  std::int64_t ms = -2;
  std::from_chars(reply.text.data(), reply.text.data() + reply.text.size(), ms);
  return std::chrono::milliseconds(ms);
}

std::size_t key_migrator::run() {
  auto next_report = steady::now() + progress_interval;
  for (fill_pipeline(); !scan_done_ || !keys_.empty(); (target_.has_pending() ? target_ : source_).wait()) {
    if (steady::now() < next_report)
      continue;
    next_report += progress_interval;
    fmt::print(stderr, "{} {} so far\n", pluralize(completed_, "key"),
               mode_ == migration_mode::copy ? "copied" : "compared");
  }
  return completed_;
}

void key_migrator::fill_pipeline() {
  while (keys_.size() < max_keys_in_flight && !queued_keys_.empty()) {
    const auto [entry, is_new] = keys_.try_emplace(std::move(queued_keys_.front()));
    queued_keys_.pop_front();
    if (is_new) // SCAN may return duplicates
      source_.call({{"TYPE", entry->first}, {"PTTL", entry->first}},
                   [this, at = entry](const reply_list& replies) { start_key(at, replies); });
  }
  if (queued_keys_.empty() && !is_scanning_ && !scan_done_)
    scan();
}

void key_migrator::scan() {
  is_scanning_ = true;
  source_.call({{"SCAN", cursor_, "COUNT", "1000"}}, [this](reply_list replies) {
    if (replies[0].elements.size() != 2)
      source_.fail("SCAN: " + replies[0].text);
    cursor_ = replies[0].elements[0].text;
    for (auto& name : replies[0].elements[1].elements)
      queued_keys_.push_back(std::move(name.text));
    is_scanning_ = false;
    scan_done_ = cursor_ == "0";
    fill_pipeline();
  });
}

void key_migrator::start_key(key_iterator entry, const reply_list& replies) {
  for (const auto& reply : replies)
    if (reply.is_error())
      return fail_key(entry, reply.text);
  const auto& type = replies[0].text;
  const auto ttl = parse_pttl(replies[1]);
  const bool has_ttl = ttl.count() >= 0;
  // Skip a key that is gone, or that may expire before the target is queried.
  if (type == "none" || ttl.count() == -2 ||
      (mode_ == migration_mode::compare && has_ttl && ttl < ttl_tolerance))
    return finish_key(entry);
  if (has_ttl)
    entry->second.expires = expiry{ttl, steady::now()};
  entry->second.reader = make_value_reader(type, entry->first);
  if (!entry->second.reader)
    return fail_key(entry, fmt::format("its type {} cannot be copied", type));
  request_chunk(entry);
}

void key_migrator::request_chunk(key_iterator entry) {
  source_.call({entry->second.reader->read_command()},
               [this, entry](reply_list replies) { on_chunk(entry, std::move(replies[0])); });
}

void key_migrator::on_chunk(key_iterator entry, network::resp_reply chunk) {
  if (chunk.is_error())
    return fail_key(entry, chunk.text); // for example, the key's type has changed
  entry->second.fully_read = !entry->second.reader->consume(std::move(chunk));
  if (const auto fields = source_has_field_ttls_ ? entry->second.reader->hash_fields() : arg_list{};
      !fields.empty())
    return check_field_ttls(entry, fields);
  process_chunk(entry);
}

/// Troupe has no field TTLs, and a copy without them would keep those fields forever.
void key_migrator::check_field_ttls(key_iterator entry, const arg_list& fields) {
  arg_list command{"HPTTL", entry->first, "FIELDS", std::to_string(fields.size())};
  command.insert(command.end(), fields.begin(), fields.end());
  source_.call({command}, [this, entry](const reply_list& replies) {
    if (is_unknown_command(replies[0]))
      source_has_field_ttls_ = false;
    else if (replies[0].is_error())
      return fail_key(entry, "its field TTLs cannot be read: " + replies[0].text);
    for (const auto& ttl : replies[0].elements)
      if (parse_pttl(ttl).count() >= 0)
        return fail_key(entry, "has fields with a TTL, which cannot be copied");
    process_chunk(entry);
  });
}

void key_migrator::process_chunk(key_iterator entry) {
  auto commands = entry->second.reader->write_commands();
  if (std::any_of(commands.begin(), commands.end(), is_too_long))
    return fail_key(entry, "has an element that exceeds the command size limit");
  mode_ == migration_mode::copy ? write(entry, std::move(commands)) : compare(entry);
}

void key_migrator::write(key_iterator entry, std::vector<arg_list> commands) {
  if (!std::exchange(entry->second.started, true))
    commands.insert(commands.begin(), {"DEL", entry->first});
  if (entry->second.fully_read && entry->second.expires)
    commands.push_back({"PEXPIRE", entry->first, std::to_string(entry->second.expires->remaining().count())});
  if (commands.empty())
    return finish_chunk(entry);
  target_.call(commands, [this, entry](const reply_list& replies) {
    for (const auto& reply : replies)
      if (reply.is_error())
        target_.fail(fmt::format("cannot write key {}: {}", redis::quote(entry->first), reply.text));
    finish_chunk(entry);
  });
}

void key_migrator::compare(key_iterator entry) {
  auto queries = entry->second.reader->verify_commands();
  queries.push_back({"PTTL", entry->first});
  target_.call(queries, [this, entry](reply_list replies) {
    const auto ttl = parse_pttl(replies.back());
    replies.pop_back();
    const auto& [reader, expires, started, fully_read] = entry->second;
    if (ttl.count() == -2) // a later chunk may show why the key was not copied
      return fully_read ? fail_key(entry, "is missing") : request_chunk(entry);
    for (const auto& reply : replies)
      if (reply.is_error() && reply.text.starts_with("ERR"))
        return fail_key(entry, "cannot be compared: " + reply.text);
    if (!replies.empty() && !reader->matches(replies))
      return fail_key(entry, reader->difference(replies));
    if (expires.has_value() != (ttl.count() >= 0) ||
        (expires && std::chrono::abs(expires->remaining() - ttl) > ttl_tolerance))
      return fail_key(entry, "has a different TTL");
    finish_chunk(entry);
  });
}

/// Deletes a partial copy. The compare pass reports the reason.
void key_migrator::fail_key(key_iterator entry, const std::string& reason) {
  if (mode_ == migration_mode::copy)
    return target_.call({{"DEL", entry->first}}, [this, entry](const reply_list&) { finish_key(entry); });
  on_mismatch_(entry->first, reason);
  finish_key(entry);
}

void key_migrator::finish_chunk(key_iterator entry) {
  if (!entry->second.fully_read)
    return request_chunk(entry);
  ++completed_;
  finish_key(entry);
}

void key_migrator::finish_key(key_iterator entry) {
  keys_.erase(entry);
  fill_pipeline();
}

} // namespace troupe::app
