#include "server/store/events/event_collector.hpp"

#include <algorithm>
#include <utility>

namespace troupe::store {

namespace {

/// The two kinds of events have separate shares, so that blocked clients cannot cost subscribers a message.
constexpr std::size_t max_key_ready_bytes = max_event_bytes / 64;
constexpr std::size_t max_message_bytes = max_event_bytes - max_key_ready_bytes;
/// Limits the channels that `messages_dropped` events name, and the length of each name.
constexpr std::size_t max_dropped_channels = 64;
constexpr std::size_t max_dropped_channel_bytes = 1'024;

} // namespace

void event_collector::begin(const output_options& options, const reply& client_reply) {
  wants_key_ready_ = options.wants_key_ready;
  wants_modified_keys_ = options.wants_modified_keys;
  notifications_ = options.notifications;
  client_reply_ = &client_reply;
  position_ = {};
}

std::vector<event> event_collector::finish() {
  if (used_.are_all_keys_modified)
    add(all_keys_modified{});
  return std::exchange(*this, {}).events_;
}

void event_collector::add_key_ready(std::uint8_t database, std::string_view key) {
  if (used_.are_all_keys_ready)
    return;
  const auto* const last = events_.empty() ? nullptr : std::get_if<key_ready>(&events_.back());
  if (last && last->database == database && last->key == key)
    return;
  used_.key_bytes += sizeof(event) + key.size();
  if (used_.key_bytes > max_key_ready_bytes)
    return signal_all_keys_ready();
  add(key_ready{database, std::string(key)});
}

void event_collector::all_keys_changed() {
  signal_all_keys_ready();
  invalidate_all_keys();
}

void event_collector::signal_all_keys_ready() {
  if (wants_key_ready_ && !std::exchange(used_.are_all_keys_ready, true))
    add(all_keys_ready{});
}

void event_collector::add_key_modified(std::string_view key, bool is_expiry) {
  if (!wants_modified_keys())
    return;
  const auto* const last = events_.empty() ? nullptr : std::get_if<key_modified>(&events_.back());
  if (last && last->key == key && last->is_expiry == is_expiry)
    return;
  used_.modified_bytes += sizeof(event) + key.size();
  if (used_.modified_bytes > max_tracking_event_bytes)
    used_.are_all_keys_modified = true;
  else
    add(key_modified{std::string(key), is_expiry});
}

void event_collector::report(command_executed executed) {
  used_.command_bytes +=
      sizeof(event) + executed.command.size() * sizeof(std::string_view) + executed.command.total_bytes();
  if (used_.command_bytes > max_tracking_event_bytes)
    return report_omitted_commands();
  add(std::move(executed));
}

void event_collector::report_omitted_commands() {
  if (!std::exchange(used_.has_omitted_commands, true))
    add(commands_omitted{});
}

constexpr std::size_t max_logged_key_bytes = 128;

void event_collector::report_returned(std::size_t database, std::string_view key, std::size_t count) {
  add(elements_returned{static_cast<std::uint8_t>(database), std::string(key.substr(0, max_logged_key_bytes)),
                        count});
}

/// The pops of one key share an event, if they follow each other.
void event_collector::report_discarded(std::size_t database, std::string_view key, std::size_t count) {
  key = key.substr(0, max_logged_key_bytes);
  auto* const last = events_.empty() ? nullptr : std::get_if<elements_discarded>(&events_.back());
  if (last && last->database == database && last->key == key)
    last->count += count;
  else
    add(elements_discarded{static_cast<std::uint8_t>(database), std::string(key), count});
}

bool event_collector::reserve_message(std::size_t text_bytes) {
  used_.message_bytes += sizeof(event) + text_bytes;
  return used_.message_bytes <= max_message_bytes;
}

void event_collector::report_dropped(std::string_view channel, bool is_sharded) {
  const auto is_reported = [&](std::size_t position) {
    const auto& report = std::get<messages_dropped>(events_[position]);
    return report.channel == channel && report.is_sharded == is_sharded;
  };
  if (used_.has_dropped_messages || std::ranges::any_of(drop_reports_, is_reported))
    return;
  if (drop_reports_.size() == max_dropped_channels || channel.size() > max_dropped_channel_bytes)
    return report_all_dropped();
  drop_reports_.push_back(events_.size());
  add(messages_dropped{std::string(channel), is_sharded});
}

void event_collector::report_all_dropped() {
  if (!std::exchange(used_.has_dropped_messages, true))
    add(messages_dropped{});
}

void event_collector::add_notifications(std::uint8_t database, std::string_view key, key_change kind,
                                        std::span<const std::string_view> args) {
  if (used_.has_dropped_messages)
    return;
  for (const auto& [event_class, name] : keyspace_events(kind, key, args)) {
    const auto class_code = static_cast<std::uint8_t>(event_class);
    if (!notifications_.test(class_code))
      continue;
    if (!reserve_message(key.size() + name.size()))
      return report_all_dropped();
    add(notification{database, std::string(key), class_code, std::string(name)});
  }
}

void event_collector::publish(std::string_view channel, std::string_view message, bool is_sharded,
                              const reply& out) {
  if (!reserve_message(channel.size() + message.size()))
    return report_dropped(channel, is_sharded);
  publication published{std::string(channel), std::string(message), is_sharded};
  if (&out == client_reply_ && !out.is_full())
    published.command = position_;
  add(std::move(published));
}

void event_collector::add(event added) { events_.push_back(std::move(added)); }

} // namespace troupe::store
