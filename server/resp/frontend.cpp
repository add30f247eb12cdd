#include "server/resp/frontend.hpp"

#include "server/store/dispatch/commands.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace {

settings for_sentinel(settings config) {
  config.service = service::sentinel;
  return config;
}

} // namespace

frontend::frontend(const settings& config, client_sockets& sockets, request_sink sink, monotonic_micros now,
                   unix_micros unix_now, std::shared_ptr<actors::running_script> script)
    : sockets_(sockets), sink_(std::move(sink)), backend_(unix_now - now, std::move(script)),
      data_(config, store::all_commands(), backend_, now),
      sentinel_(for_sentinel(config), store::all_commands(), backend_, now) {}

void frontend::update_time(monotonic_micros now) {
  data_.update_time(now);
  sentinel_.update_time(now);
}

frontend::client* frontend::find(client_id id) {
  const auto found = clients_.find(id);
  return found == clients_.end() ? nullptr : found->second.get();
}

// ---- sockets

void frontend::on_socket_event(socket_event& event) {
  std::visit(
      [this](const auto& alternative) {
        on_event(alternative);
        backend_.wake(alternative.client);
      },
      event);
}

void frontend::on_event(const socket_opened& socket) {
  auto& server = socket.service == service::sentinel ? sentinel_ : data_;
  auto& added =
      clients_.emplace(socket.client, std::make_unique<client>(server, socket)).first->second->connection;
  if (const auto error = server.limits().check_admission(added))
    added.refuse(*error);
  else if (is_draining_)
    added.end_input();
}

void frontend::on_event(const socket_read& input) {
  auto* const reader = find(input.client);
  if (reader == nullptr)
    return closer_.on_late_input(input);
  reader->is_reading = false;
  if (!input.bytes.empty())
    reader->connection.receive(input.bytes);
  if (input.is_at_end)
    reader->connection.end_input();
}

void frontend::on_event(const socket_written& completion) {
  auto* const writer = find(completion.client);
  if (writer == nullptr)
    return;
  writer->is_writing = false;
  if (completion.has_failed)
    writer->connection.close();
  else if (!writer->connection.output().has_output())
    writer->connection.next_output(writer->chunk); // releases the chunk
}

// ---- the router

void frontend::on_responses(response_batch& batch) {
  backend_.update(batch);
  if (batch.status) {
    data_.peers().update_members();
    announce_primary();
    closer_.on_status();
  }
  for (auto& next : batch.responses)
    std::visit([this](auto& alternative) { on_response(alternative); }, next);
}

void frontend::on_response(store_reply& reply) {
  if (!receiver_counts_.empty())
    reply.bytes = reply_with_counts(reply.bytes, std::exchange(receiver_counts_, {}));
  if (auto* const receiver = find(reply.key.client)) {
    receiver->connection.requests().on_reply(reply.key.ticket,
                                             {std::move(reply.bytes), std::move(reply.outcome)});
    backend_.wake(reply.key.client);
  }
}

void frontend::on_response(users_changed& change) {
  backend_.users().on_applied(std::move(change.users));
  data_.on_users_changed();
  sentinel_.on_users_changed();
}

void frontend::set_node_password(std::string_view password) {
  backend_.users().set_node_password(password);
  data_.on_users_changed();
  sentinel_.on_users_changed();
}

void frontend::on_response(const read_barrier_ended& barrier) {
  if (barrier.is_passed)
    backend_.users().adopt_applied();
  data_.on_users_changed();
  sentinel_.on_users_changed();
  backend_.barriers().finish(barrier.is_passed, data_.now());
}

void frontend::on_response(request_denied& denied) {
  if (auto* const receiver = find(denied.key.client))
    receiver->connection.access().on_denied(denied.key.ticket, std::move(denied.denial));
}

void frontend::on_response(const request_blocked& blocked) {
  if (auto* const receiver = find(blocked.key.client))
    receiver->connection.requests().on_blocked();
}

void frontend::on_response(const export_chunk& chunk) {
  if (auto* const receiver = find(chunk.key.client)) {
    receiver->connection.requests().on_export_chunk(chunk);
    backend_.wake(chunk.key.client);
  }
}

void frontend::on_response(const export_aborted& failure) {
  if (auto* const receiver = find(failure.key.client))
    disconnect(data_, receiver->connection, client_limit::export_aborted);
}

void frontend::on_response(const status_ready& ready) {
  if (auto* const receiver = find(ready.client)) {
    receiver->connection.dispatcher().on_status();
    backend_.wake(ready.client);
  }
}

void frontend::on_response(const store::notification& event) { data_.notify(event); }

void frontend::on_response(const store::publication& event) {
  const auto kind = event.is_sharded ? subscription_kind::shard_channel : subscription_kind::channel;
  const auto count = data_.channels().publish(kind, event.channel, event.message);
  if (event.command)
    receiver_counts_.push_back({*event.command, count});
}

/// A subscriber must not miss messages unknowingly.
void frontend::on_response(const store::messages_dropped& dropped) {
  const auto kind = dropped.is_sharded ? subscription_kind::shard_channel : subscription_kind::channel;
  for (const auto& [id, subscriber] : data_.connections())
    if (dropped.channel ? subscriber->subscriptions().receives(kind, *dropped.channel)
                        : !subscriber->subscriptions().is_empty())
      disconnect(data_, *subscriber, client_limit::missed_messages);
}

/// Closing is the only way to tell a subscriber or a MONITOR client of a gap.
void frontend::on_response(events_skipped) {
  data_.tracking().invalidate_everything();
  for (const auto& [id, listener] : data_.connections())
    if (!listener->subscriptions().is_empty() || data_.monitors().contains(*listener))
      disconnect(data_, *listener, client_limit::missed_messages);
}

/// Tells the subscribers on the Sentinel port when another node has become the primary.
void frontend::announce_primary() {
  const topology_view view(sentinel_.settings().topology, backend_.get_cluster_status());
  if (!view.is_primary_up())
    return;
  const auto& primary = *view.primary();
  if (const auto old = std::exchange(announced_primary_, primary); old && old->id != primary.id)
    sentinel_.channels().publish(subscription_kind::channel, "+switch-master",
                                 fmt::format("{} {} {} {} {}", sentinel_master_name, old->host, old->port,
                                             primary.host, primary.port));
}

void frontend::on_response(const keyspace_activity& activity) {
  if (auto* const origin = activity.key ? find(activity.key->client) : nullptr)
    origin->connection.requests().on_activity(activity.key->ticket, activity.events);
  else
    data_.tracking().on_activity(activity.events, nullptr, false);
}

void frontend::send_requests() {
  const auto current = data_.router_settings();
  if (backend_.has_requests() || current != sent_settings_)
    sink_({sent_settings_ = current, backend_.take_requests()});
}

// ---- output

void frontend::flush() {
  closer_.advance();
  for (bool is_done = false; !is_done;) {
    data_.run_deferred();
    sentinel_.run_deferred();
    data_.peers().flush();
    send_requests(); // before the writes, so that the router can work meanwhile
    const auto woken = backend_.take_woken();
    for (const auto id : woken)
      flush(id);
    is_done = woken.empty();
  }
  sockets_.set_max_clients(data_.settings().max_clients);
}

void frontend::flush(client_id id) {
  auto* const woken = find(id);
  if (woken == nullptr)
    return;
  auto& connection = woken->connection;
  while (!woken->is_writing && connection.output().has_output()) {
    if (data_.router_settings() != sent_settings_) // the router must know of a change before the client does
      send_requests();
    connection.next_output(woken->chunk);
    woken->is_writing = !sockets_.write(id, woken->chunk);
    if (!woken->is_writing && !connection.output().has_output())
      connection.next_output(woken->chunk); // releases the chunk
  }
  closer_.check(connection, woken->is_reading);
  if (connection.is_closed() || (!woken->is_writing && connection.is_finished())) {
    closer_.close_socket(connection, woken->is_reading);
    clients_.erase(id);
  } else if (!woken->is_reading && connection.wants_input()) {
    woken->is_reading = true;
    sockets_.read(id);
  }
}

void frontend::begin_drain() {
  is_draining_ = true;
  for (const auto* server : {&data_, &sentinel_})
    for (const auto& [id, connection] : server->connections()) {
      connection->end_input();
      backend_.wake(id);
    }
}

bool frontend::is_idle() const {
  return std::all_of(clients_.begin(), clients_.end(), [](const auto& entry) {
    return !entry.second->is_writing && entry.second->connection.output().replies().is_empty();
  });
}

} // namespace troupe::resp
