#include "server/resp/connection/connection.hpp"

#include "server/store/dispatch/commands.hpp"

#include <fmt/format.h>

namespace troupe::resp {

namespace {

std::string client_flag_letters(const connection& client) {
  const auto& session = client.session;
  const std::pair<bool, char> all[] = {
      {client.is_monitor, 'O'},
      {!client.subscriptions.is_empty(), 'P'},
      {client.transaction.is_open(), 'x'},
      {client.requests.is_blocked() || client.input.is_paused(), 'b'},
      {session.tracking.is_on(), 't'},
      {session.tracking.is_redirect_broken, 'R'},
      {session.tracking.mode == tracking_mode::broadcast, 'B'},
      {client.is_finished(), 'c'},
      {session.is_readonly, 'r'},
      {session.no_evict, 'e'},
      {session.no_touch, 'T'},
  };
  std::string result;
  for (const auto& [is_set, letter] : all)
    if (is_set)
      result += letter;
  return result.empty() ? "N" : result;
}

} // namespace

connection::connection(const socket_opened& opened, const backend& node,
                       const certificate_policy& certificates)
    : socket(opened), usage{node.now(), node.now()},
      login(node.users(), node.barriers(), opened, certificates) {}

bool connection::is_finished() const {
  const bool is_input_done =
      phase == connection_phase::closing || (phase == connection_phase::input_ended && !input.has_unparsed);
  return is_closed() || (is_input_done && output.replies.is_empty() && !output.buffer.is_held());
}

bool connection::can_process_input() const {
  return phase < connection_phase::closing && input.wait == wait_reason::none && !requests.holds_input() &&
         !output.replies.is_full() && output.bytes() < output_soft_limit;
}

/// A blocked client's socket is still read, to detect a disconnect. Otherwise a dead client would consume an
/// element.
bool connection::wants_input() const {
  return is_open() && !output.buffer.is_held() &&
         (can_process_input() ||
          (requests.is_in_blocking_command() && input.parser.buffered_bytes() < max_pending_bytes));
}

std::size_t connection::own_memory() const {
  if (is_closed())
    return 0;
  return input.parser.memory() + input.backlog.memory() + session.bytes() + transaction.memory() +
         subscriptions.bytes() + requests.partial_reply.bytes() + output.replies.request_bytes() +
         output.replies.ready_bytes() + output.buffer.own_memory();
}

/// Clients parse the fields that have no meaning here, such as `fd` and `rbs`, so these have fixed values.
std::string describe_client(const connection& client, monotonic_micros now) {
  const auto seconds = [&](monotonic_micros since) {
    return std::chrono::duration_cast<std::chrono::seconds>(now - since).count();
  };
  const auto subscription_count = [&](subscription_kind kind) {
    return client.subscriptions.of(kind).size();
  };
  const auto& txn = client.transaction;
  const auto queued = txn.is_open() ? static_cast<int>(txn.commands().size()) : -1;
  return fmt::format(
      "id={} addr={} laddr={} fd=-1 name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} multi={} "
      "watch={} qbuf={} qbuf-free=0 argv-mem=0 multi-mem={} rbs=0 rbp=0 obl=0 oll={} omem={} tot-mem={} "
      "events={} cmd={} user={} redir={} resp={} lib-name={} lib-ver={} tot-net-in={} tot-net-out={} "
      "tot-cmds={}\n",
      client.id(), client.address(), client.local_address(), client.session.name,
      seconds(client.usage.connected_at), seconds(client.usage.last_used_at), client_flag_letters(client),
      client.session.database, subscription_count(subscription_kind::channel),
      subscription_count(subscription_kind::pattern), subscription_count(subscription_kind::shard_channel),
      queued, txn.watched_count(), client.input.parser.buffered_bytes() + client.input.backlog.bytes(),
      txn.bytes(), client.output.replies.size(), client.output.bytes(), client.memory_usage(),
      client.output.has_output() ? "rw" : "r",
      client.usage.last_command == nullptr ? "NULL" : store::display_name(client.usage.last_command->info()),
      client.login.user().name, client.session.tracking.reported_redirect(),
      static_cast<int>(client.session.protocol), client.session.library, client.session.library_version,
      client.usage.input_bytes, client.usage.output_bytes, client.usage.commands);
}

} // namespace troupe::resp
