#include "server/resp/clients/client_list.hpp"

#include "protocol/invariant.hpp"

#include <algorithm>

namespace troupe::resp {

namespace {

/// What closing the connection would free.
std::size_t evictable_bytes(const connection& client) {
  return client.memory_usage() - client.in_flight_bytes();
}

/// Clients that have not logged in go first, and those that send without reading. One that is only about to
/// log in holds less.
bool is_evicted_first(const connection& client) {
  return client.has_large_backlog() ||
         (client.login.must_log_in() && evictable_bytes(client) > retained_buffer_bytes);
}

/// Call when a reply has entered the output buffer.
void note_end_of_pop(connection& client, const cluster::outcome& outcome) {
  auto& pops = client.output.pops;
  if (const auto* const held = std::get_if<cluster::outcomes::pop_held>(&outcome))
    if (const auto pop = std::ranges::find(pops, held->id, &client_output::unwritten_pop::id);
        pop != pops.end())
      pop->end = client.usage.output_bytes + client.output.buffer.waiting_bytes();
}

} // namespace

connection* client_list::find(client_id id) const {
  const auto found = connections_.find(id);
  return found == connections_.end() ? nullptr : found->second.get();
}

connection& client_list::add(const socket_opened& socket) {
  ++recorder_.counters().connections;
  return *connections_
              .emplace(socket.client, std::make_unique<connection>(socket, node_, settings_.certificates))
              .first->second;
}

void client_list::erase(connection& client) {
  own_memory_ -= client.reported_bytes;
  in_flight_bytes_ -= client.reported_in_flight_bytes;
  input_bytes_ -= client.reported_input_bytes;
  connections_.erase(client.id());
}

// ---- input

void client_list::resume_later(const connection& client) {
  if (resumable_.empty() || resumable_.back() != client.id())
    resumable_.push_back(client.id());
}

void client_list::resume_postponed() {
  for (const auto& [id, client] : connections_)
    if (client->input.is_postponed())
      resume_later(*client);
}

/// As in Redis, a blocked client that half-closes counts as disconnected.
void client_list::end_input(connection& client) {
  client.phase = std::max(client.phase, connection_phase::input_ended);
  abandon_blocking_command(client);
}

void client_list::abandon_blocking_command(connection& client) {
  if (!client.requests.is_in_blocking_command() || client.requests.last == request_state::unblocked)
    return;
  client.requests.last = request_state::unblocked;
  node_.submit(abandon_request{client.last_key()});
}

void client_list::unblock(connection& client, bool with_error) {
  require(client.requests.is_blocked(), "client {} is not blocked", client.id());
  client.requests.last = request_state::unblocked;
  node_.submit(unblock_request{client.last_key(), with_error});
}

// ---- output

pending_reply& client_list::add_pending(connection& client, registered_command* command, troupe::command args,
                                        std::size_t extra_bytes) {
  auto& pending = client.output.replies.push(request_overhead_bytes + args.args().size_bytes() +
                                             args.total_bytes() + extra_bytes);
  pending.command = command;
  pending.args = std::move(args);
  pending.transaction.swap(client.output.executed);
  pending.started_at = node_.now();
  pending.protocol = client.session.protocol;
  pending.is_suppressed = client.is_reply_suppressed();
  return pending;
}

void client_list::complete(connection& client, pending_reply& pending, cluster::typed_reply&& reply) {
  const auto reply_bytes = reply.bytes.size();
  client.output.replies.complete(pending, std::move(reply));
  client.output.replies.pop_ready([&](pending_reply& ready) {
    client.usage.last_used_at = node_.now(); // the time that a command has waited is not idle time
    client.usage.commands += ready.command == nullptr ? 0 : 1 + ready.transaction.size();
    recorder_.record_reply(client, ready);
    if (!ready.is_suppressed)
      client.output.buffer.append_reply(std::move(ready.reply.bytes), ready.protocol);
    if (!client.output.pops.empty())
      note_end_of_pop(client, ready.reply.outcome);
    for (const auto& message : ready.followed_by)
      client.output.buffer.append(message);
  });
  if (client.output.buffer.bytes() >= read_pause_bytes && client.output.replies.data_replies() > 0 &&
      !client.requests.holds_input())
    set_reads_paused(client, true);
  if (reply_bytes > 0) // the end of an export adds nothing
    check_output_limits(client, reply_bytes);
}

void client_list::set_reads_paused(connection& client, bool are_paused) {
  if (std::exchange(client.requests.are_reads_paused, are_paused) != are_paused)
    node_.submit(pause_reads{client.id(), are_paused});
}

void client_list::add_error(connection& client, std::string_view error) {
  store::reply out;
  out.error(error);
  complete(client, add_pending(client), out.take_typed());
}

void client_list::take_output(connection& client, output_chunk& chunk) {
  auto& output = client.output;
  output.buffer.next_chunk(chunk);
  if (client.requests.are_reads_paused &&
      output.buffer.bytes() < output_soft_limit) // before the next command
    set_reads_paused(client, false);
  if (output.above_soft_limit_since && output.bytes() < output_limit_of(client).soft_bytes)
    output.above_soft_limit_since.reset();
  recorder_.counters().output_bytes += chunk.bytes().size();
  client.usage.output_bytes += chunk.bytes().size();
}

void client_list::push_after(connection& client, std::uint64_t ticket, const message_ptr& message) {
  if (client.is_closed() || client.requests.is_exporting()) // a message would corrupt the exported file
    return;
  if (!client.output.replies.append_after(ticket, message)) {
    if (!client.output.has_output())
      node_.wake(client.id());
    client.output.buffer.append(message);
  }
  check_output_limits(client, 0);
  report_memory(client);
}

// ---- closing

void client_list::refuse(connection& client, std::string_view error) {
  client.close_after_reply();
  add_error(client, error);
}

void client_list::close(connection& client) {
  auto& replies = client.output.replies;
  for (auto ticket = replies.first_ticket(); ticket <= replies.last_ticket(); ++ticket)
    if (auto* const pending = replies.find(ticket); pending && std::exchange(pending->is_in_router, false)) {
      closed_requests_.emplace(cluster::request_key{client.id(), ticket}, pending->request_bytes);
      closed_bytes_ += pending->request_bytes;
    }
  const bool may_be_withheld = settings_.is_shard() && !replies.is_empty();
  if (client.requests.is_in_blocking_command() || client.requests.is_exporting() || may_be_withheld)
    node_.submit(cancel_request{client.last_key()});
  client.requests.last = request_state::pipelined;
  set_reads_paused(client, false);
  client.input.backlog = {};
  client.input.wait = wait_reason::none;
  client.phase = connection_phase::closed;
  client.output.buffer.discard();
  replies.discard_messages();
  count_memory(client);
  node_.wake(client.id());
}

void client_list::on_late_reply(cluster::request_key key) {
  if (const auto answered = closed_requests_.extract(key))
    closed_bytes_ -= answered.mapped();
}

bool client_list::awaits_late_reply(client_id id) const {
  const auto found = closed_requests_.lower_bound({id, 0});
  return found != closed_requests_.end() && found->first.client == id;
}

void client_list::disconnect(connection& client, client_limit limit) {
  if (client.is_closed())
    return;
  record_disconnection(client, limit);
  close(client);
}

void client_list::record_disconnection(const connection& client, client_limit limit) {
  ++recorder_.counters().disconnections[static_cast<std::size_t>(limit)];
  node_.disconnections().add(
      limit, fmt::format("id={} addr={} name={} tot-mem={}", client.id(), client.address(),
                         client.session.name.substr(0, max_name_bytes), client.memory_usage()));
}

// ---- limits

std::optional<std::string_view> client_list::check_admission(const connection& new_client) {
  std::string_view error;
  if (settings_.certificates.is_required() && !new_client.socket.has_certificate)
    error = "DENIED A client certificate is required, because tls-auth-clients is yes.";
  else if (const auto& user = *node_.users().table()->default_user();
           user.is_enabled && user.has_nopass && !new_client.login.is_trusted())
    error = "DENIED No password is set, so only loopback connections are accepted. To accept remote "
            "clients, use CONFIG SET requirepass, or start the server with TROUPE_PASSWORD, with "
            "--password-file, or with --tls-cert, --tls-key and --tls-ca.";
  else if (const auto limit = exceeded_connection_limit();
           limit && !evict_unused_connection(new_client, *limit)) {
    error = limit == client_limit::max_clients
                ? "ERR max number of clients reached"
                : "ERR max number of clients reached: this node is short of memory";
    record_disconnection(new_client, *limit);
  } else
    return std::nullopt;
  ++recorder_.counters().rejected_connections;
  return error;
}

std::optional<client_limit> client_list::exceeded_connection_limit() const {
  if (connections_.size() > settings_.max_clients)
    return client_limit::max_clients;
  if (!has_memory_for_connection(node_.budget(), connections_.size()))
    return client_limit::node_memory;
  return std::nullopt;
}

/// Closes the oldest connection that has never sent a command or has not logged in, so that such connections
/// cannot lock out new clients. Returns false if there is none.
bool client_list::evict_unused_connection(const connection& new_client, client_limit limit) {
  for (const auto& [id, client] : connections_)
    if (client.get() != &new_client &&
        (client->usage.last_command == nullptr || client->login.must_log_in()) && !client->is_finished()) {
      disconnect(*client, limit);
      return true;
    }
  return false;
}

void client_list::count_memory(connection& client) {
  own_memory_ -= std::exchange(client.reported_bytes, client.own_memory());
  own_memory_ += client.reported_bytes;
  in_flight_bytes_ -= std::exchange(client.reported_in_flight_bytes, client.in_flight_bytes());
  in_flight_bytes_ += client.reported_in_flight_bytes;
  const bool has_input = client.input.parser.memory() > 0 && !client.is_closed() &&
                         !client.login.must_log_in() && !client.output.is_full();
  input_bytes_ -= std::exchange(client.reported_input_bytes, has_input ? client.input.parser.memory() : 0);
  input_bytes_ += client.reported_input_bytes;
}

void client_list::report_memory(connection& client) {
  const auto before = client.reported_bytes - client.reported_in_flight_bytes;
  count_memory(client);
  if (client.reported_bytes - client.reported_in_flight_bytes <= before)
    return;
  if (const auto limit = settings_.client_memory_limit(); limit > 0 && memory() > limit)
    evict_above(limit);
  if (client.reported_bytes >=
      large_request_bytes) // one command, such as SUBSCRIBE, can make it grow for long
    check_budget();
}

/// The largest client that `is_evicted_first`, or else the largest of all. Null if none holds anything.
template <class IsSpared>
connection* client_list::find_victim(IsSpared is_spared) const {
  connection* victim = nullptr;
  std::pair<bool, std::size_t> highest_rank{false, 0};
  for (const auto& [id, client] : connections_)
    if (const std::pair rank(is_evicted_first(*client), evictable_bytes(*client));
        rank > highest_rank && !is_spared(*client)) {
      victim = client.get();
      highest_rank = rank;
    }
  return victim;
}

/// Disconnects clients, in the order of `find_victim`, until their memory is within `limit` or a further
/// eviction is not worthwhile.
void client_list::evict_above(std::size_t limit) {
  // Spare the client whose turn it is to send a large request, or no such request might ever be completed.
  const auto is_spared = [limit](const connection& client) {
    return client.session.no_evict ||
           (client.input.turn == turn_state::reading && client.own_memory() <= limit);
  };
  // Requests in flight count only up to half of the limit: `backpressure` bounds them, and no eviction frees
  // them.
  const auto counted_memory = [&] {
    return memory() - in_flight_bytes() + std::min(in_flight_bytes(), limit / 2);
  };
  // After the first victim, small clients that have logged in stay, because spared clients may hold the
  // excess. Receivers of a shared message do not stay, because it is freed only when they have all gone.
  const auto is_worth_evicting = [&](const connection& client) {
    return is_evicted_first(client) || client.output.shared_bytes() > 0 ||
           evictable_bytes(client) >= large_request_bytes;
  };
  for (std::size_t evicted = 0; counted_memory() > limit; ++evicted) {
    auto* const victim = find_victim(is_spared);
    if (victim == nullptr || (evicted > 0 && !is_worth_evicting(*victim)))
      return;
    disconnect(*victim, client_limit::client_memory);
  }
}

/// Disconnects at most one client when the memory budget is critical.
/// The node would not survive, so CLIENT NO-EVICT does not count. Small clients stay, unless they are many.
void client_list::evict_for_budget() {
  constexpr std::size_t max_small_clients_bytes = 8 * mebibyte;
  auto* const victim = find_victim([](const connection&) { return false; });
  if (victim != nullptr && (is_evicted_first(*victim) || evictable_bytes(*victim) >= large_request_bytes ||
                            memory() - in_flight_bytes() > max_small_clients_bytes))
    disconnect(*victim, client_limit::node_memory);
}

void client_list::check_timeouts() {
  const std::chrono::seconds timeout(settings_.idle_timeout_s);
  for (const auto& [id, client] : connections_) {
    const bool waits_for_node = !client->output.replies.is_empty() || client->input.is_postponed() ||
                                client->input.wait == wait_reason::window;
    const bool is_idle = (!waits_for_node || client->requests.are_reads_paused) && !client->is_listener();
    if (is_idle && timeout.count() > 0 && node_.now() - client->usage.last_used_at > timeout)
      disconnect(*client, client_limit::idle_time);
    check_soft_limit(*client);
  }
}

/// One reply may exceed a hard limit that has not been lowered, so that `max-reply-size` alone decides how
/// large a value can be read.
/// @param reply_bytes  the size of the reply that has just been added, if any
void client_list::check_output_limits(connection& client, std::size_t reply_bytes) {
  // The limit is durable, so an operator must always be able to log in and raise it.
  constexpr std::uint64_t min_hard_bytes = 16 * kibibyte;
  const auto& limit = output_limit_of(client);
  const auto default_bytes = client.is_listener() ? pubsub_output_limit : output_hard_limit;
  const auto exempt_bytes = limit.hard_bytes >= default_bytes ? reply_bytes : 0;
  if (limit.hard_bytes > 0 &&
      client.output.bytes() > std::max(limit.hard_bytes, min_hard_bytes) + exempt_bytes)
    disconnect(client, client_limit::output_buffer);
  else if (limit.soft_bytes > 0)
    check_soft_limit(client);
}

void client_list::check_soft_limit(connection& client) {
  const auto& limit = output_limit_of(client);
  auto& since = client.output.above_soft_limit_since;
  if (limit.soft_bytes == 0 || client.output.bytes() < limit.soft_bytes || client.requests.is_exporting())
    since.reset();
  else if (!since)
    since = node_.now();
  else if (std::cmp_greater((node_.now() - *since) / std::chrono::seconds(1), limit.soft_seconds))
    disconnect(client, client_limit::output_buffer);
}

} // namespace troupe::resp
