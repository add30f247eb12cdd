#include "server/router/clients/client_service.hpp"

#include "protocol/overloaded.hpp"
#include "server/store/operations.hpp"

namespace troupe::router {

namespace {

constexpr std::string_view timeout_error =
    "TIMEOUT No quorum is reachable. This command may or may not take effect.";
constexpr std::string_view forming_error =
    "CLUSTERDOWN The nodes in --initial-cluster have not joined yet. This command has had no effect.";
constexpr duration timeout_check_interval = std::chrono::milliseconds(250);

std::string_view no_effect_error(const context& node, cluster::member_condition condition) {
  if (!condition.error().empty())
    return condition.error();
  if (node.state.loading()) // too briefly to count as a condition
    return cluster::loading_error;
  return node.is_forming() ? forming_error : resp::cluster_down_error;
}

/// The batch weight of a write that follows an unserved read of its client. Reads that still wait when their
/// client's next write is applied are served at once, however large their replies. Backpressure acts only
/// between entries, so a batch has room for only one such write.
constexpr std::size_t weight_after_read = cluster::max_batch_writes / 2 + 1;

/// Whether the client's latest request is a read that has not been served.
bool follows_read(const replication::requester& from, replication::outbox& writes,
                  const replication::read_queue& reads) {
  const auto* const earlier = writes.last_write_of(from);
  return earlier != nullptr ? !earlier->reads.empty() : reads.has_read_of(from);
}

} // namespace

client_service::client_service(const context& node, state_machine& state, replication::core& replicator,
                               const disk_monitor& disk, const member_table& members)
    : context_(node), state_(state), replication_(replicator), disk_(disk), members_(members) {}

// ---- requests

void client_service::submit(cluster::store_request request) {
  if (const auto* const settled = std::get_if<cluster::settle_pops>(&request.operation))
    pops_.on_given_back(settled->returned);
  if (!blocked_requests::may_block(request))
    return start({replication::requesters::client{request.key, request.needs_status, request.may_be_stale,
                                                  request.is_reply_suppressed},
                  request.database, std::move(request.operation)});
  blocked_.add(std::move(request), context_.now());
  retry_blocked();
}

void client_service::start(pending_request request) {
  if (const auto condition = members_.condition();
      condition.clients() == cluster::member_condition::client_rule::refused)
    complete(request.from, store::result::error(condition.error()));
  else if (!store::is_read_only(request.operation))
    start_write(std::move(request));
  else if (auto* earlier = outbox_.last_write_of(request.from))
    earlier->reads.push_back(std::move(request));
  else
    start_read(std::move(request), context_.now());
  fail_if_unavailable();
}

void client_service::start_write(pending_request request) {
  auto kind = store::classify_write(request.operation);
  if (follows_read(request.from, outbox_, reads_))
    kind.batch_weight = std::max(kind.batch_weight, weight_after_read);
  if (const auto level = disk_.cluster_level(); level > kind.tolerated)
    return complete(request.from, store::result::error(no_space_error(level)));
  // Refuse to add data while a member is out of memory. `maxmemory` can be too high for a node, and it does
  // not count the allocator's gaps.
  if (const auto error = members_.exhausted_memory_error();
      error && kind.tolerated == cluster::disk_level::ok && store::max_growth(request.operation) > 0)
    return complete(request.from, store::result::error(*error));
  outbox_.add(std::move(request), context_.now(), kind);
}

void client_service::complete(const replication::requester& from, store::result result,
                              response_builder::reply_kind kind) {
  namespace requesters = replication::requesters;
  const overloaded deliver{
      [&](const requesters::client& command) {
        if (command.needs_status)
          responses_.request_status();
        if (withheld_replies::is_misdirected(result))
          withheld_.add(command.key, std::move(result), context_.now());
        else
          responses_.add_result(command.key, std::move(result), kind);
      },
      [&](const requesters::blocked_client& attempt) {
        blocked_.on_result(attempt.key, std::move(result), context_.now());
      },
      [&](const requesters::data_export& transfer) { exports_.on_read(transfer.key, std::move(result)); },
      [&](requesters::internal part) {
        responses_.add_events(result.events);
        const auto handler = handlers_.extract(part.id);
        require(!handler.empty(), "internal request {} has ended twice", part.id);
        handler.mapped()({std::move(result.reply), std::move(result.outcome)});
      },
      [&](requesters::element_return) { responses_.add_events(result.events); },
      [&](requesters::node) { responses_.add_events(result.events); },
  };
  std::visit(deliver, from);
}

void client_service::start_internal(cluster::operation operation, reply_handler on_reply) {
  handlers_.emplace(++last_handler_id_, std::move(on_reply));
  start({replication::requesters::internal{last_handler_id_}, 0, std::move(operation)});
}

void client_service::start_barrier() {
  start_internal(cluster::read_barrier{}, [this](const cluster::typed_reply& reply) {
    responses_.add_barrier_ended(!reply.has_failed());
  });
}

void client_service::start_export(const resp::export_request& request) {
  // While this node catches up, it may open no view. The export then waits for an empty write, which ends
  // only afterwards, instead of a read barrier.
  if (exports_.add(request))
    start({replication::requesters::data_export{request.key}, 0,
           context_.is_catching_up ? cluster::operation(cluster::by_node(cluster::change_settings{}))
                                   : cluster::read_barrier{}});
}

void client_service::start_relayed(cluster::forwarded_publications message) {
  for (auto& next : message.list)
    if (const auto bytes = relay_.admit(next))
      start_internal(std::move(next), [this, bytes](const cluster::typed_reply&) { relay_.release(*bytes); });
}

void client_service::unblock(const resp::unblock_request& request) {
  using enum blocked_requests::end_reason;
  blocked_.unblock(request.key, request.with_error ? unblocked_with_error : timeout);
}

void client_service::abandon(cluster::request_key key) {
  outbox_.withdraw_attempt(key);
  blocked_.unblock(key, blocked_requests::end_reason::abandoned);
}

void client_service::abandon_departed() {
  for (const auto key : outbox_.blocking_attempts())
    if (has_left(key))
      abandon(key);
}

/// Whether the client has closed its connection. After a pause or a long step, the entries that wake a
/// blocked client can be applied before the client network actor has read the end of its input. So the router
/// looks at the socket itself.
bool client_service::has_left(cluster::request_key key) const {
  const auto& has_client_left = context_.setup.hooks.has_client_left;
  return has_client_left && has_client_left(key.client);
}

void client_service::cancel(cluster::request_key key) {
  outbox_.withdraw_attempt(key);
  blocked_.cancel(key);
  exports_.cancel(key);
  withheld_.cancel(key.client);
}

bool client_service::configure(const resp::router_settings& settings) {
  const bool ends_pause =
      settings_.pause != resp::pause_mode::none && settings.pause == resp::pause_mode::none;
  settings_ = settings;
  blocked_.set_pause(settings.pause);
  if (!ends_pause || state_.loading())
    return false;
  reclaim_expired();
  return true;
}

bool client_service::reclaim_expired() {
  const auto& expired_keys = state_.keyspace().state().shared.counters.expired_keys;
  const auto count_before = expired_keys;
  auto events = state_.reclaim_expired(output_options(false));
  blocked_.on_events(events);
  responses_.add_events(events);
  return expired_keys != count_before;
}

store::output_options client_service::output_options(bool needs_reply) const {
  return {needs_reply, !blocked_.is_empty(), state_.keyspace().state().settings->notifications(),
          settings_.wants_modified_keys, settings_.pause != resp::pause_mode::none};
}

void client_service::serve_waiting() {
  serve_reads();
  serve_stale_reads();
  retry_blocked();
}

/// Starts attempts until none is left. An attempt that ends at once, such as a probe under the lease, can
/// make the next command ready.
void client_service::retry_blocked() {
  while (blocked_.has_attempts())
    for (auto& attempt : blocked_.take_attempts()) {
      const auto key = std::get<replication::requesters::blocked_client>(attempt.from).key;
      if (!store::is_read_only(attempt.operation) && has_left(key))
        blocked_.abandon_attempt(key);
      else
        start(std::move(attempt));
    }
}

// ---- applying the log

store::output_options client_service::before_apply(const cluster::write_id* own_id, wall_time entry_time) {
  if (own_id && outbox_.has_in_flight() && state_.cluster().is_next_in_session(*own_id))
    serve_reads_before_next_write(entry_time);
  return output_options(own_id != nullptr);
}

void client_service::after_apply(const cluster::write_id* own_id, applied_entry& applied) {
  publish_users();
  responses_.update_settings(state_.keyspace().state().settings);
  check_shard();
  blocked_.on_events(applied.result.events);
  auto write = own_id ? replication_.writes.on_applied(own_id->sequence, applied.is_skipped) : std::nullopt;
  if (shard_ && write && replication::key_of(write->request.from))
    relay_.on_client_write(applied.result.events);
  if (!applied.result.events.empty())
    pops_.on_events(applied.result.events);
  if (const auto* const held = std::get_if<cluster::outcomes::pop_held>(&applied.result.outcome);
      held && write)
    pops_.on_held(held->id, !write->timed_out);
  if (write && !write->timed_out)
    complete(write->request.from, std::move(applied.result), response_builder::reply_kind::write);
  else
    responses_.add_events(applied.result.events);
  if (write) {
    arrivals_.push_back(write->arrived_at);
    if (write->is_lone)
      commit_time_.on_lone_write(write->arrived_at, context_.now());
    for (auto& waiting : write->reads)
      start_read(std::move(waiting), write->arrived_at);
  }
}

/// Ends the requests that wait for a slot, if that has left or is served again.
void client_service::check_shard() {
  if (shard_ == state_.keyspace().state().shard)
    return;
  shard_ = state_.keyspace().state().shard;
  withheld_.release();
  blocked_.on_shard_changed(context_.now());
}

/// Passes the ACL users to the front end, once the log is replayed. Users from before this node's restart or
/// join may have had no password, and must not be reported.
void client_service::publish_users() {
  if (!has_replayed_users_)
    has_replayed_users_ =
        !state_.loading() && state_.applied() >= context_.setup.startup.commit &&
        (state_.cluster().find(context_.self()) || state_.cluster().was_removed(context_.self()));
  if (has_replayed_users_)
    responses_.update_users(state_.keyspace().state().users);
}

void client_service::on_batch_applied() {
  const auto now = context_.now();
  timer_.on_applied(now);
  if (!arrivals_.empty()) {
    timer_.on_own_write_applied(now);
    replication_.writes.on_progress(now);
  }
  for (const auto arrival : arrivals_)
    write_latency_.add(now - arrival);
  arrivals_.clear();
  pops_.on_batch_applied();
  elements_.advance();
}

void client_service::before_snapshot_load() {
  responses_.add_events_skipped();
  exports_.on_snapshot_load();
  staleness_.revoke(); // the snapshot may contain writes that a waiting read must not see
  replication_.reads.lease().revoke();
}

void client_service::after_snapshot_load() {
  timer_.on_applied(context_.now());
  responses_.update_settings(state_.keyspace().state().settings);
  publish_users();
  check_shard();
  blocked_.signal_all_keys_ready();
  pops_.after_snapshot_load();
  const auto* const member = state_.cluster().find_by_session(context_.setup.session);
  // Fail the forwarded writes that the snapshot covers with TIMEOUT, because it does not contain their
  // replies.
  while (member != nullptr && outbox_.has_in_flight() && outbox_.front().sequence <= member->last_sequence) {
    for (const auto& earlier : take_reads_before_next_write())
      complete(earlier.from, store::result::error(timeout_error));
    elements_.on_skipped(outbox_.front());
    fail(outbox_.pop_front(), true);
  }
  elements_.advance();
}

void client_service::on_state_changed() {
  const auto& settings = *state_.keyspace().state().settings;
  replication_.reads.lease().set_on_demand(settings.read_consistency() == store::read_consistency::lease);
  staleness_.set_enabled(settings.allows_stale_reads());
  publish_users();
  fail_if_unavailable();
}

// ---- failures

instant client_service::next_deadline() {
  if (next_timeout_check_ == never && (!outbox_.is_empty() || !reads_.is_empty() ||
                                       replication_.writes.is_awaiting_leader() || !withheld_.is_empty()))
    next_timeout_check_ = context_.now() + timeout_check_interval;
  return std::min({next_timeout_check_, replication_.writes.next_deadline(), blocked_.next_deadline(),
                   staleness_.next_confirmation()});
}

void client_service::on_tick() {
  const auto now = context_.now();
  replication_.writes.on_tick();
  blocked_.handle_timeouts(now);
  renew_staleness_bound();
  if (now >= next_timeout_check_) {
    next_timeout_check_ = never;
    withheld_.time_out(now - context_.request_timeout());
    replication_.reads.retransmit_if_due();
    if (const auto cutoff = timer_.cutoff(outbox_, now, context_.busy.last_delay, context_.timeout_extension))
      fail_pending(*cutoff);
  }
  serve_waiting();
}

/// Fails all requests on a removed node, and the waiting data writes while the cluster is forming. A node
/// that has been removed keeps voting until a `removed_notice` arrives, but serves no client.
void client_service::fail_if_unavailable() {
  if (state_.cluster().was_removed(context_.self()))
    fail_pending(never);
  else if (outbox_.has_waiting() && context_.is_forming())
    for (auto& refused : outbox_.take_waiting_data_writes())
      fail(std::move(refused), false);
}

void client_service::fail_pending(instant cutoff) {
  auto writes = outbox_.take_timed_out(cutoff);
  if (!writes.empty())
    responses_.add_requests_timed_out();
  for (auto& pending : writes) {
    const bool may_take_effect = pending.sequence != 0;
    fail(std::move(pending), may_take_effect);
  }
  for (const auto& request : reads_.take_timed_out(cutoff))
    complete(request.from, store::result::error(no_effect_error(context_, members_.condition())));
}

void client_service::fail(replication::outbox::write pending, bool may_take_effect) {
  if (!may_take_effect)
    elements_.on_refused(pending);
  if (!pending.timed_out)
    complete(pending.request.from,
             store::result::error(may_take_effect ? timeout_error
                                                  : no_effect_error(context_, members_.condition())));
  for (auto& request : pending.reads)
    start_read(std::move(request), pending.arrived_at);
}

} // namespace troupe::router
