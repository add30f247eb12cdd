#include "app/server/passage.hpp"

#include "actors/network/redis/limits.hpp"
#include "actors/network/redis/text.hpp"
#include "app/command_line.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace troupe::app {

namespace {

/// Enough to keep both pipelines full, and few enough that the chunks fit in memory.
constexpr std::size_t most_keys_at_once = 256;
constexpr std::chrono::seconds time_between_reports(10);

bool is_too_long(const net::remote_server::words& command) {
  std::size_t bytes = 0;
  for (const auto& w : command)
    bytes += w.size();
  return bytes > redis::most_command_bytes;
}

} // namespace

std::chrono::milliseconds time_to_live(const net::answer& heard) {
  std::int64_t ms = -2;
  std::from_chars(heard.text.data(), heard.text.data() + heard.text.size(), ms);
  return std::chrono::milliseconds(ms);
}

std::size_t passage::run() {
  auto next_report = steady::now() + time_between_reports;
  for (go_on(); !is_scanned_ || !keys_.empty(); (to_.is_asked() ? to_ : from_).wait()) {
    if (steady::now() < next_report)
      continue;
    next_report += time_between_reports;
    fmt::print(stderr, "{} {} so far\n", counted(passed_, "key"),
               purpose_ == purpose::copy ? "copied" : "compared");
  }
  return passed_;
}

void passage::go_on() {
  while (keys_.size() < most_keys_at_once && !found_.empty()) {
    const auto [k, is_new] = keys_.try_emplace(std::move(found_.front()));
    found_.pop_front();
    if (is_new) // SCAN may return duplicates
      from_.ask({{"TYPE", k->first}, {"PTTL", k->first}},
                [this, at = k](const answers& heard) { begin(at, heard); });
  }
  if (found_.empty() && !is_scanning_ && !is_scanned_)
    scan();
}

void passage::scan() {
  is_scanning_ = true;
  from_.ask({{"SCAN", cursor_, "COUNT", "1000"}}, [this](answers heard) {
    if (heard[0].elements.size() != 2)
      from_.fail("SCAN: " + heard[0].text);
    cursor_ = heard[0].elements[0].text;
    for (auto& name : heard[0].elements[1].elements)
      found_.push_back(std::move(name.text));
    is_scanning_ = false;
    is_scanned_ = cursor_ == "0";
    go_on();
  });
}

void passage::begin(place k, const answers& heard) {
  for (const auto& reply : heard)
    if (reply.is_error())
      return give_up(k, reply.text);
  const auto& type = heard[0].text;
  const auto left = time_to_live(heard[1]);
  const bool has_end = left.count() >= 0;
  // Skip a key that is gone, or that may expire before the target is queried.
  if (type == "none" || left.count() == -2 ||
      (purpose_ == purpose::compare && has_end && left < tolerated_difference))
    return leave(k);
  if (has_end)
    k->second.ends = expiry{left, steady::now()};
  k->second.held = contents_of(type, k->first);
  if (!k->second.held)
    return give_up(k, fmt::format("its type {} cannot be copied", type));
  ask_piece(k);
}

void passage::ask_piece(place k) {
  from_.ask({k->second.held->question()}, [this, k](answers heard) { take(k, std::move(heard[0])); });
}

void passage::take(place k, net::answer piece) {
  if (piece.is_error())
    return give_up(k, piece.text); // for example, the key's type has changed
  k->second.is_whole = !k->second.held->take(std::move(piece));
  if (const auto fields = source_has_field_ttls_ ? k->second.held->hash_fields() : words{}; !fields.empty())
    return check_field_ttls(k, fields);
  process_piece(k);
}

/// Troupe has no field TTLs, and a copy without them would keep those fields forever.
void passage::check_field_ttls(place entry, const words& fields) {
  words command{"HPTTL", entry->first, "FIELDS", std::to_string(fields.size())};
  command.insert(command.end(), fields.begin(), fields.end());
  from_.ask({command}, [this, entry](const answers& replies) {
    if (is_unknown_command(replies[0]))
      source_has_field_ttls_ = false;
    else if (replies[0].is_error())
      return give_up(entry, "its field TTLs cannot be read: " + replies[0].text);
    for (const auto& ttl : replies[0].elements)
      if (time_to_live(ttl).count() >= 0)
        return give_up(entry, "has fields with a TTL, which cannot be copied");
    process_piece(entry);
  });
}

void passage::process_piece(place k) {
  auto commands = k->second.held->writes();
  if (std::any_of(commands.begin(), commands.end(), is_too_long))
    return give_up(k, "has an element that exceeds the command size limit");
  purpose_ == purpose::copy ? write(k, std::move(commands)) : compare(k);
}

void passage::write(place k, std::vector<words> commands) {
  if (!std::exchange(k->second.has_begun, true))
    commands.insert(commands.begin(), {"DEL", k->first});
  if (k->second.is_whole && k->second.ends)
    commands.push_back({"PEXPIRE", k->first, std::to_string(k->second.ends->remaining().count())});
  if (commands.empty())
    return end_piece(k);
  to_.ask(commands, [this, k](const answers& heard) {
    for (const auto& a : heard)
      if (a.is_error())
        to_.fail(fmt::format("cannot write key {}: {}", redis::quote(k->first), a.text));
    end_piece(k);
  });
}

void passage::compare(place k) {
  auto questions = k->second.held->checks();
  questions.push_back({"PTTL", k->first});
  to_.ask(questions, [this, k](answers heard) {
    const auto left = time_to_live(heard.back());
    heard.pop_back();
    const auto& [held, ends, has_begun, is_whole] = k->second;
    if (left.count() == -2) // a later chunk may show why the key was not copied
      return is_whole ? give_up(k, "is missing") : ask_piece(k);
    for (const auto& reply : heard)
      if (reply.is_error() && reply.text.starts_with("ERR"))
        return give_up(k, "cannot be compared: " + reply.text);
    if (!heard.empty() && !held->is_same(heard))
      return give_up(k, held->difference(heard));
    if (ends.has_value() != (left.count() >= 0) ||
        (ends && std::chrono::abs(ends->remaining() - left) > tolerated_difference))
      return give_up(k, "has a different TTL");
    end_piece(k);
  });
}

/// Deletes a partial copy. The compare pass reports the reason.
void passage::give_up(place k, const std::string& why) {
  if (purpose_ == purpose::copy)
    return to_.ask({{"DEL", k->first}}, [this, k](const answers&) { leave(k); });
  different_(k->first, why);
  leave(k);
}

void passage::end_piece(place k) {
  if (!k->second.is_whole)
    return ask_piece(k);
  ++passed_;
  leave(k);
}

void passage::leave(place k) {
  keys_.erase(k);
  go_on();
}

} // namespace troupe::app
