#include "server/resp/frontend.hpp"

#include "protocol/overloaded.hpp"
#include "server/resp/commands/client_operations.hpp"
#include "server/resp/commands/command_table.hpp"
#include "server/resp/dispatch/client_access.hpp"
#include "server/resp/dispatch/dispatcher.hpp"
#include "server/resp/dispatch/pending_requests.hpp"
#include "server/resp/monitoring/readiness.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace {

settings for_sentinel(settings config) {
  config.service = service::sentinel;
  return config;
}

bool awaits_events(const connection& client) {
  return !client.subscriptions.is_empty() || client.requests.is_blocked() || client.session.tracking.is_on();
}

bool uses_data(const connection& client) { return client.usage.has_used_data || awaits_events(client); }

} // namespace

frontend::frontend(const settings& config, client_sockets& sockets, request_sink sink, monotonic_micros now,
                   unix_micros unix_now, std::shared_ptr<actors::running_script> script)
    : sockets_(sockets), sink_(std::move(sink)), backend_(now, unix_now, std::move(script)),
      data_(config, all_port_commands(), backend_),
      sentinel_(for_sentinel(config), all_port_commands(), backend_) {}

void frontend::update_time(monotonic_micros now) {
  backend_.update_time(now);
  data_.check_timeouts();
  sentinel_.check_timeouts();
}

frontend::client* frontend::find(client_id id) {
  const auto found = clients_.find(id);
  return found == clients_.end() ? nullptr : &found->second;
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
  auto& added = server.clients().add(socket);
  clients_.emplace(socket.client, client{server, added});
  if (const auto error = server.clients().check_admission(added))
    server.clients().refuse(added, *error);
  else if (is_draining_ && !closer_.awaits_workers())
    server.clients().end_input(added);
  added.input.ends_at_pop = is_draining_;
}

void frontend::on_event(const socket_read& input) {
  auto* const reader = find(input.client);
  if (reader == nullptr)
    return closer_.on_late_input(input);
  reader->is_reading = false;
  reader->has_read_end = input.is_at_end;
  auto& connection = reader->connection;
  if (!connection.is_open()) {
    if (!reader->is_writing) // otherwise the input is no sign that the client has read its reply
      pass_input(*reader, input.bytes);
  } else if (connection.input.backlog.is_empty() && (input.bytes.empty() || !connection.needs_read_ahead())) {
    pass_input(*reader, input.bytes);
  } else {
    connection.input.backlog.append(input.bytes);
    connection.usage.last_used_at = backend_.now();
    reader->server.clients().report_memory(connection);
  }
}

/// Processes the next input, which comes from the socket or from the backlog.
void frontend::pass_input(client& reader, std::string_view bytes) {
  const bool is_at_end = reader.has_read_end && reader.connection.input.backlog.is_empty();
  if (!bytes.empty())
    receive(reader.server, reader.connection, bytes);
  if (reader.has_popped)
    pops_.on_input(reader.connection, is_at_end);
  if (is_at_end)
    reader.server.clients().end_input(reader.connection);
}

/// A backlog yields one piece for each event, as a socket does, so a long one does not delay other clients.
void frontend::pass_backlogs() {
  for (const auto id : std::exchange(backlog_readers_, {}))
    if (auto* const reader = find(id)) {
      if (reader->connection.wants_input())
        pass_input(*reader, reader->connection.input.backlog.take_piece());
      backend_.wake(id);
    }
}

void frontend::on_event(const socket_written& completion) {
  auto* const writer = find(completion.client);
  if (writer == nullptr)
    return;
  writer->is_writing = false;
  if (completion.has_failed)
    on_write_failed(*writer);
  if (!writer->connection.output.has_output())
    next_output(writer->server, writer->connection, writer->chunk); // releases the chunk
}

/// Keeps the connection of a client that has left until the end of its input, so that all commands that have
/// arrived run. Their replies are discarded.
void frontend::on_write_failed(client& writer) {
  auto& connection = writer.connection;
  pops_.on_write_failed(connection);
  if (connection.requests.is_exporting() || connection.requests.is_blocked() ||
      !sockets_.has_peer_closed(connection.id()))
    return writer.server.clients().close(connection);
  connection.output.is_undeliverable = true;
}

// ---- the router

void frontend::on_responses(response_batch& batch) {
  backend_.update(batch);
  if (batch.status) {
    data_.peers().update_members();
    announce_primary();
    closer_.on_status();
  }
  applied_ = batch.applied;
  for (auto& next : batch.responses)
    std::visit([this](auto& alternative) { on_response(alternative); }, next);
  data_.write_window().on_progress(batch.pace);
}

void frontend::on_status_update(std::shared_ptr<const node_status> status) {
  using namespace std::chrono_literals;
  using enum cluster::member_condition::listener_rule;
  data_.write_window().on_progress(status->pace);
  backend_.set_status(std::move(status));
  data_.peers().update_members();
  const auto rule = backend_.condition().listeners();
  const auto& cluster = backend_.get_cluster_status();
  const bool is_stuck = std::exchange(last_applied_index_, cluster.applied_index) == cluster.applied_index &&
                        cluster.applied_index < cluster.recent_index.value && rule != stay;
  time_silent_ = is_stuck || is_cut_off() ? time_silent_ + 1s : 0s;
  // Commands wait for a leader for the request timeout, which is several times as long as an election.
  if (time_silent_ > 2 * std::max<duration>(backend_.request_timeout(), 5s))
    close_clients(is_cut_off() ? client_limit::no_leader : client_limit::not_serving, uses_data);
  else if (rule == leave)
    close_clients(client_limit::not_serving, awaits_events);
}

bool frontend::is_cut_off() const {
  const auto& status = backend_.get_cluster_status();
  const auto self = std::ranges::find(status.members, status.id, &cluster_status::member::id);
  return self != status.members.end() && !has_leader_contact(status, *self) && !data_.busy_script();
}

/// A client behind a load balancer tries another node only when its connection closes. Until then it would
/// get errors, or wait in vain for elements and messages. Operators and monitoring agents stay connected.
void frontend::close_clients(client_limit reason, bool (*is_affected)(const connection&)) {
  for (const auto& [id, connection] : data_.connections()) {
    if (!connection->is_open() || !is_affected(*connection))
      continue;
    data_.clients().record_disconnection(*connection, reason);
    data_.clients().end_input(*connection);
    connection->close_after_reply();
    backend_.wake(id);
  }
}

void frontend::on_response(store_reply& reply) {
  if (reply.key.client == pop_tracker::own_id)
    return pops_.on_reply(reply.key.ticket, cluster::failure_of(reply.outcome) != nullptr, !is_draining_);
  data_.write_window().on_reply(reply.key, applied_);
  if (const auto* const held = std::get_if<cluster::outcomes::pop_held>(&reply.outcome)) {
    if (auto* const receiver = find(reply.key.client)) {
      receiver->has_popped |= held->needs_confirmation;
      if (!pops_.track(receiver->connection, reply.key.ticket, *held) && !receiver->connection.is_closed())
        on_abandoned(receiver->connection, reply.key.ticket, true);
    } else {
      pops_.give_back(reply.key.client, held->id);
    }
  }
  if (!receiver_counts_.empty())
    reply.bytes = with_receiver_counts(reply.bytes);
  if (auto* const receiver = find(reply.key.client);
      receiver == nullptr || receiver->connection.is_closed()) {
    data_.clients().on_late_reply(reply.key);
    sentinel_.clients().on_late_reply(reply.key);
    if (receiver == nullptr && !data_.clients().awaits_late_reply(reply.key.client))
      pops_.end_returns(reply.key.client);
  } else {
    on_reply(receiver->server, receiver->connection, reply.key.ticket,
             {std::move(reply.bytes), std::move(reply.outcome)});
    backend_.wake(reply.key.client);
  }
}

/// @param store_reply  has the replies to the other commands, if the request is a transaction
std::string frontend::with_receiver_counts(std::string_view store_reply) {
  const auto counts = std::exchange(receiver_counts_, {});
  store::reply out;
  if (counts.front().command.in_transaction)
    out.array(store::next_token(store_reply).value().elements());
  std::size_t position = 0;
  for (const auto& [command, receivers] : counts) {
    for (; position < command.in_transaction.value_or(0); ++position)
      out.append_raw(store::next_reply(store_reply));
    store::next_reply(store_reply);
    ++position;
    out.integer(static_cast<std::int64_t>(receivers));
  }
  out.append_raw(store_reply);
  return out.take();
}

void frontend::check_logins() {
  if (std::exchange(checked_users_, backend_.users().table()) == backend_.users().table())
    return;
  for (auto* const server : {&data_, &sentinel_})
    for (const auto& [id, connection] : server->connections())
      on_users_changed(*server, *connection);
}

void frontend::on_response(users_changed& change) {
  backend_.users().on_applied(std::move(change.users));
  check_logins();
}

void frontend::set_node_password(std::string_view password) {
  backend_.users().set_node_password(password);
  check_logins();
}

void frontend::on_response(const read_barrier_ended& barrier) {
  if (barrier.is_passed)
    backend_.users().adopt_applied();
  check_logins();
  backend_.barriers().finish(barrier.is_passed, data_.now());
}

void frontend::on_response(request_denied& denied) {
  if (auto* const receiver = find(denied.key.client))
    on_denied(receiver->server, receiver->connection, denied.key.ticket, std::move(denied.denial));
}

void frontend::on_response(const request_blocked& blocked) {
  data_.write_window().on_reply(blocked.key, applied_);
  if (auto* const receiver = find(blocked.key.client))
    on_blocked(receiver->server, receiver->connection);
}

void frontend::on_response(const request_abandoned& abandoned) {
  if (auto* const receiver = find(abandoned.key.client))
    on_abandoned(receiver->connection, abandoned.key.ticket,
                 abandoned.had_data && sockets_.has_peer_closed(abandoned.key.client));
}

void frontend::on_response(const export_chunk& chunk) {
  if (auto* const receiver = find(chunk.key.client)) {
    on_export_chunk(receiver->server, receiver->connection, chunk);
    backend_.wake(chunk.key.client);
  }
}

void frontend::on_response(const export_aborted& failure) {
  if (auto* const receiver = find(failure.key.client))
    data_.clients().disconnect(receiver->connection, client_limit::export_aborted);
}

void frontend::on_response(const status_ready& ready) {
  if (auto* const receiver = find(ready.client)) {
    on_status_ready(receiver->server, receiver->connection);
    backend_.wake(ready.client);
  }
}

void frontend::on_response(const store::notification& event) {
  data_.channels().notify(event, data_.settings().keyspace_events);
}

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
    if (dropped.channel ? receives(subscriber->subscriptions, kind, *dropped.channel)
                        : !subscriber->subscriptions.is_empty())
      data_.clients().disconnect(*subscriber, client_limit::missed_messages);
}

/// Closing is the only way to tell a subscriber or a MONITOR client of a gap.
void frontend::on_response(events_skipped) {
  data_.tracking().invalidate_everything();
  for (const auto& [id, listener] : data_.connections())
    if (listener->is_listener())
      data_.clients().disconnect(*listener, client_limit::missed_messages);
}

/// Tells the subscribers on the Sentinel port when another node has become the primary.
void frontend::announce_primary() {
  const auto view = backend_.get_cluster_status().view(sentinel_.settings().topology);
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
    on_activity(origin->server, origin->connection, activity.key->ticket, activity.events);
  else
    data_.tracking().on_activity(activity.events, nullptr, false);
}

void frontend::send_requests() {
  pops_.submit();
  const auto current = data_.router_settings();
  if (backend_.has_requests() || current != sent_settings_)
    sink_({sent_settings_ = current, backend_.take_requests()});
}

// ---- the other nodes

void frontend::on_peer_message(replica_id from, cluster::client_message& message) {
  auto& peers = data_.peers();
  const overloaded handle{
      [&](cluster::client_query& query) {
        const auto change_before = peers.last_change();
        peers.respond(from, {query.id, run_client_operation(data_, query.operation, nullptr)}, change_before);
      },
      [&](cluster::redirected_invalidation& invalidation) {
        data_.tracking().on_message(from, invalidation);
      },
      [&](cluster::invalidation_ack& ack) { data_.tracking().on_message(ack); },
      [&](auto& other) { peers.on_message(from, other); }};
  if (peers.admit(from))
    std::visit(handle, message);
}

void frontend::flush_peers() {
  data_.peers().flush();
  while (auto done = data_.peers().advance_queries())
    if (auto* const receiver = find(done->first)) {
      on_peer_result(data_, receiver->connection, std::move(done->second));
      backend_.wake(done->first);
    }
}

// ---- output

void frontend::flush() {
  pops_.check_hold_times();
  closer_.advance();
  if (!backlog_readers_.empty())
    pass_backlogs();
  do {
    if (is_draining_ && is_accepting_ && !closer_.awaits_workers())
      stop_accepting();
    run_deferred(data_);
    if (!sentinel_.connections().empty())
      run_deferred(sentinel_);
    flush_peers();
    send_requests(); // before the writes, so that the router can work meanwhile
    backend_.take_woken(woken_);
    for (const auto id : woken_)
      flush(id);
  } while (!woken_.empty());
  sockets_.set_max_clients(data_.settings().max_clients);
}

void frontend::flush(client_id id) {
  auto* const woken = find(id);
  if (woken == nullptr)
    return;
  auto& connection = woken->connection;
  while (!woken->is_writing) {
    pops_.on_writable(connection);
    if (!connection.output.has_output())
      break;
    if (data_.router_settings() != sent_settings_) // the router must know of a change before the client does
      send_requests();
    next_output(woken->server, connection, woken->chunk);
    woken->is_writing = !sockets_.write(id, woken->chunk);
    if (!woken->is_writing && !connection.output.has_output())
      next_output(woken->server, connection, woken->chunk); // releases the chunk
  }
  closer_.check(connection, woken->is_reading);
  const bool is_finished = connection.is_closed() || (!woken->is_writing && connection.is_finished());
  if (is_finished && !closer_.awaits_confirmation(connection))
    return remove(*woken);
  if ((request_input(*woken) || is_finished) && !woken->is_reading) {
    woken->is_reading = true;
    sockets_.read(id);
  }
}

/// Schedules the next piece of the client's backlog, if that is due. Returns whether to read its socket.
bool frontend::request_input(client& reader) {
  auto& connection = reader.connection;
  auto& backlog = connection.input.backlog;
  if (connection.wants_input()) {
    if (backlog.is_empty())
      return !reader.is_reading && reader.server.backpressure().may_read(connection);
    if (reader.server.backpressure().may_read(connection))
      backlog_readers_.insert(connection.id());
    return false;
  }
  if (connection.is_open() && reader.has_read_end) // the end of the input is behind the backlog
    reader.server.clients().abandon_blocking_command(connection);
  if (connection.is_open())
    return connection.needs_read_ahead() && reader.server.read_ahead().may_read(connection, sockets_) &&
           !reader.has_read_end;
  // The input of a closing connection is discarded. A client that could not send it might never read the
  // rest.
  if (!std::exchange(backlog, {}).is_empty())
    reader.server.clients().report_memory(connection);
  return reader.is_writing && !reader.has_read_end;
}

void frontend::remove(client& finished) {
  const auto id = finished.connection.id();
  pops_.on_closing(finished.connection);
  closer_.close_socket(finished.connection, finished.is_reading, finished.has_popped);
  finished.server.remove(finished.connection);
  clients_.erase(id);
  if (!data_.clients().awaits_late_reply(id))
    pops_.end_returns(id);
  backend_.wake(id); // another round, in which the clients that wait for its memory can go on
}

void frontend::begin_drain() {
  is_draining_ = true;
  closer_.begin_shutdown();
}

/// Not before the workers are done, because one may need a new connection to record its job, and ask the
/// Sentinel port where to open it.
void frontend::stop_accepting() {
  is_accepting_ = false;
  sockets_.stop_accepting();
  for (const auto& [id, connection] : sentinel_.connections()) {
    sentinel_.clients().end_input(*connection);
    backend_.wake(id);
  }
}

bool frontend::is_idle() const {
  return pops_.is_idle() && !closer_.has_worker() &&
         std::all_of(clients_.begin(), clients_.end(), [](const auto& entry) {
           const auto& connection = entry.second.connection;
           return !entry.second.is_writing && connection.output.replies.is_empty() &&
                  connection.input.wait != wait_reason::window;
         });
}

} // namespace troupe::resp
