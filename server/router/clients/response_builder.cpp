#include "server/router/clients/response_builder.hpp"

#include <algorithm>
#include <utility>

namespace troupe::router {

namespace {

constexpr std::string_view reply_dropped_error =
    "ERR This command was executed, but its reply was dropped: output buffer limit exceeded.";

/// The size of an event that belongs in a `keyspace_activity`; 0 for other events.
std::size_t activity_bytes(const store::event& event) {
  if (const auto* const modified = std::get_if<store::key_modified>(&event))
    return sizeof event + modified->key.size();
  if (const auto* const executed = std::get_if<store::command_executed>(&event))
    return sizeof event + executed->command.total_bytes();
  const bool is_overflow = std::holds_alternative<store::all_keys_modified>(event) ||
                           std::holds_alternative<store::commands_omitted>(event);
  return is_overflow ? sizeof event : 0;
}

} // namespace

void response_builder::add(resp::response&& response, std::size_t bytes) {
  bytes_ += sizeof response + bytes;
  responses_.push_back(std::move(response));
}

void response_builder::add_result(cluster::request_key key, store::result&& result, reply_kind kind) {
  const bool is_admitted = admit_reply(key.client, result.reply.size()) || kind == reply_kind::write;
  add_events(result.events, key, is_admitted);
  for (auto& denial : result.denials) {
    const auto denial_bytes = denial.object.size() + denial.user.size();
    add(resp::request_denied{key, std::move(denial)}, denial_bytes);
  }
  if (!is_admitted)
    result = store::result::error(reply_dropped_error);
  const auto bytes = result.reply.size();
  add(resp::store_reply{key, std::move(result.reply), std::move(result.outcome)}, bytes);
}

/// Counts a large reply against the limits of the batch, or returns false if it exceeds them. `has_room` does
/// not hold back the reads that must be served before a write of their client. A few kilobytes of those can
/// produce gigabytes of replies.
bool response_builder::admit_reply(std::uint64_t client, std::size_t bytes) {
  constexpr std::size_t max_small_reply_bytes = 16 << 10;
  if (bytes <= max_small_reply_bytes)
    return true;
  auto& client_bytes = large_reply_bytes_[client];
  const auto fits = [&](std::size_t used, std::size_t limit) { return used == 0 || used + bytes <= limit; };
  if (!fits(client_bytes, max_client_reply_bytes_) || !fits(total_large_reply_bytes_, max_reply_bytes_))
    return false;
  client_bytes += bytes;
  total_large_reply_bytes_ += bytes;
  return true;
}

void response_builder::add_events(std::vector<store::event>& events,
                                  const std::optional<cluster::request_key>& key, bool has_reply) {
  if (events.empty())
    return;
  resp::keyspace_activity activity{key, {}};
  const auto is_publication = [](const auto& event) {
    return std::holds_alternative<store::publication>(event);
  };
  // An empty activity identifies the publisher, so that its reply can precede its own messages.
  if (key && std::ranges::any_of(events, is_publication))
    add(activity, 0);
  for (auto& event : events) {
    if (auto* const published = std::get_if<store::publication>(&event)) {
      if (!has_reply)
        published->command.reset();
      const auto bytes = published->channel.size() + published->message.size();
      add(std::move(*published), bytes);
    } else if (auto* const notified = std::get_if<store::notification>(&event)) {
      const auto bytes = notified->key.size();
      add(std::move(*notified), bytes);
    } else if (auto* const dropped = std::get_if<store::messages_dropped>(&event)) {
      add(std::move(*dropped), 0);
    } else if (const auto bytes = activity_bytes(event); bytes > 0) {
      bytes_ += bytes;
      activity.events.push_back(std::move(event));
    }
  }
  if (!activity.events.empty())
    add(std::move(activity), 0);
  events.clear();
}

void response_builder::add_status_ready(std::uint64_t client) {
  request_status();
  add(resp::status_ready{client}, 0);
}

void response_builder::add_settings(const store::settings_ptr& current) {
  settings_ = current;
  resp::settings_changed changed;
  std::size_t bytes = 0;
  for (const auto& [name, value] : current->effective_values()) {
    changed.settings.push_back({name, value});
    bytes += sizeof(cluster::setting) + name.size() + value.size();
  }
  if (!changed.settings.empty())
    add(std::move(changed), bytes);
}

resp::response_batch response_builder::take(std::shared_ptr<const resp::node_status> status) {
  resp::response_batch batch;
  batch.status = std::move(status);
  batch.unix_origin = current_.unix_origin;
  batch.is_out_of_memory = current_.is_out_of_memory;
  batch.pace = current_.pace;
  reported_ = current_;
  batch.responses = resp::take_batch(responses_);
  batch.returns_credit = window_.spend(sizeof batch + std::exchange(bytes_, 0));
  needs_status_ = false;
  large_reply_bytes_.clear();
  total_large_reply_bytes_ = 0;
  return batch;
}

void response_builder::add_events_skipped() { add(resp::events_skipped{}, 0); }

void response_builder::add_reply(cluster::request_key key, cluster::typed_reply reply) {
  add_result(key, store::result::of(std::move(reply)));
}

void response_builder::add_error(cluster::request_key key, std::string_view message) {
  add_result(key, store::result::error(message));
}

void response_builder::add_barrier_ended(bool is_passed) { add(resp::read_barrier_ended{is_passed}, 0); }

void response_builder::add_blocked(cluster::request_key key) { add(resp::request_blocked{key}, 0); }

void response_builder::add_remote_script(const resp::remote_script& script) { add(script, 0); }

void response_builder::add_chunk(resp::export_chunk chunk) {
  const auto bytes = chunk.bytes.size();
  add(std::move(chunk), bytes);
}

void response_builder::add_abort(resp::export_aborted failure) { add(failure, 0); }

void response_builder::add_shards(const resp::shard_view_ptr& view) {
  add(resp::shards_changed{view}, view->shards.size() * sizeof(cluster::shard_status));
}

} // namespace troupe::router
