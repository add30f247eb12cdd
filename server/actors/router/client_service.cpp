#include "server/actors/router/client_service.hpp"

#include "protocol/overloaded.hpp"
#include "server/cluster/session.hpp"
#include "server/store/operations.hpp"

#include <set>

namespace troupe::actors {

namespace {

constexpr std::string_view timeout_error =
    "TIMEOUT No quorum is reachable. This command may or may not take effect.";
constexpr std::string_view cluster_down_error =
    "CLUSTERDOWN No quorum is reachable. This command has had no effect.";
constexpr std::string_view forming_error =
    "CLUSTERDOWN The nodes in --initial-cluster have not joined yet. This command has had no effect.";
constexpr std::string_view too_stale_error =
    "MASTERDOWN This node has lost its leader or lags behind it, and serves no stale reads.";
constexpr std::string_view loading_error = "LOADING Redis is loading the dataset in memory";
constexpr duration timeout_check_interval = std::chrono::milliseconds(250);

std::string_view no_effect_error(const router_context& context) {
  if (context.state.loading())
    return loading_error;
  return context.is_forming() ? forming_error : cluster_down_error;
}

instant boot_time(const router_context& context) {
  return context.host.boot_clock ? context.host.boot_clock() : context.now();
}

/// Reads that still wait when their client's next write is applied are served at once, however large their
/// replies. Backpressure acts only between entries, so a batch has room for only one such write.
constexpr std::size_t weight_after_read = cluster::max_batch_writes / 2 + 1;

/// Whether the client's latest request is a read that has not been served.
bool follows_read(const cluster::requester& from, cluster::outbox& writes, const cluster::read_queue& reads) {
  const auto* const earlier = writes.last_write_of(from);
  return earlier != nullptr ? !earlier->reads.empty() : reads.has_read_of(from);
}

} // namespace

client_service::client_service(const router_context& context, server_state_machine& state,
                               const timekeeper& time, const disk_monitor& disk, const busy_meter& busy)
    : context_(context), state_(state), time_(time), disk_(disk), busy_(busy),
      responses_(context.setup.options), blocked_(context.state.keyspace(), responses_, withheld_),
      writes_(context), reads_(cluster::initial_request_id(context.setup.session)) {}

void client_service::configure(const resp::router_settings& settings) {
  const bool ends_pause =
      settings_.pause != resp::pause_mode::none && settings.pause == resp::pause_mode::none;
  settings_ = settings;
  blocked_.set_pause(settings.pause);
  if (!ends_pause || state_.loading())
    return;
  auto events = state_.reclaim_expired(output_options(false));
  blocked_.on_events(events);
  responses_.add_events(events);
}

store::output_options client_service::output_options(bool needs_reply) const {
  return {needs_reply, !blocked_.is_empty(), state_.keyspace().state().settings->notifications(),
          settings_.wants_modified_keys, settings_.pause != resp::pause_mode::none};
}

void client_service::submit(cluster::store_request request, instant now) {
  if (!blocked_requests::may_block(request))
    return start({cluster::requesters::client{request.key, request.needs_status, request.may_be_stale},
                  request.database, std::move(request.operation)},
                 now);
  blocked_.add(std::move(request), now);
  for (auto& attempt : blocked_.take_attempts())
    start(std::move(attempt), now);
}

void client_service::start(cluster::pending_request request, instant now) {
  if (!server_state_machine::is_read(request.operation)) {
    auto kind = store::classify_write(request.operation);
    if (follows_read(request.from, writes_.outbox(), reads_))
      kind.batch_weight = std::max(kind.batch_weight, weight_after_read);
    if (const auto level = disk_.cluster_level(); level > kind.tolerated)
      return complete(request.from, store::result::error(no_space_error(level)));
    return writes_.outbox().add(std::move(request), now, kind);
  }
  if (auto* earlier = writes_.outbox().last_write_of(request.from))
    earlier->reads.push_back(std::move(request));
  else
    start_read(std::move(request), now);
}

bool client_service::advance() {
  check_session();
  publish_users();
  serve_reads();
  renew_staleness_bound();
  serve_stale_reads();
  auto attempts = blocked_.take_attempts();
  for (auto& attempt : attempts)
    start(std::move(attempt), context_.now());
  if (context_.is_forming())
    for (auto& refused : writes_.outbox().take_waiting_data_writes())
      fail(std::move(refused), false);
  if (context_.has_leader()) {
    writes_.forward();
    if (const auto id = reads_.start_request())
      request_read_index(*id);
  }
  return !attempts.empty();
}

void client_service::check_session() {
  if (!writes_.update_session())
    output.push(
        stop_node{"another node is using this node's identity: was the data directory copied?", true});
  if (state_.cluster().was_removed(context_.self())) // it keeps voting until a `removed_notice` arrives
    fail_pending(never);
}

void client_service::complete(const cluster::requester& from, store::result result,
                              response_builder::reply_kind kind) {
  namespace requesters = cluster::requesters;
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
      [&](requesters::barrier) {
        responses_.add_barrier_ended(cluster::failure_of(result.outcome) == nullptr);
      },
      [&](requesters::confirmation) {
        staleness_.end_confirmation(cluster::failure_of(result.outcome) == nullptr);
      },
      [&](const requesters::relay& write) {
        relay_.on_ended(write);
        responses_.add_events(result.events);
      },
      [&](requesters::shard_coordinator waiting) {
        responses_.add_events(result.events);
        output.push(coordinator_reply{waiting.id, {std::move(result.reply), std::move(result.outcome)}});
      },
      [&](requesters::node) { responses_.add_events(result.events); },
  };
  std::visit(deliver, from);
}

void client_service::on_leader_changed() {
  // The request names this node's term as its confirmation. Raft may have left that term before it was sent.
  reads_.abandon_request();
  if (context_.has_leader())
    writes_.on_new_leader();
}

// ---- reads

store::result client_service::read(const cluster::pending_request& request, wall_time time) {
  // This node's estimate of log time can step back. A remaining TTL must not grow because of that, unless the
  // estimate was plainly wrong.
  if (cluster::accepts_stale_reply(request.from) && time < latest_read_time_) {
    const wall_time limit{time_.log_time().ms + cluster::cluster_clock::step_threshold.count()};
    latest_read_time_ = std::min(latest_read_time_, limit);
    if (!needs_expiry(request, latest_read_time_))
      time = latest_read_time_;
  }
  latest_read_time_ = std::max(latest_read_time_, time);
  return state_.read(request.database, request.operation, time, output_options(true));
}

bool client_service::needs_expiry(const cluster::pending_request& request, wall_time time) const {
  return state_.needs_expiry(request.database, request.operation, time);
}

void client_service::start_read(cluster::pending_request request, instant arrived_at) {
  const bool may_be_stale = cluster::accepts_stale_reply(request.from);
  // A read that overtook an earlier one of its client could see an older state than that one.
  if (!reads_.has_read_of(request.from) &&
      ((may_be_stale && try_stale_read(request)) || try_lease_read(request)))
    return;
  has_queued_stale_reads_ |= may_be_stale;
  reads_.add(std::move(request), arrived_at);
}

bool client_service::try_lease_read(const cluster::pending_request& request) {
  if (!lease_.may_be_valid() || !can_read())
    return false;
  const auto time = time_.log_time();
  if (needs_expiry(request, time))
    return false;
  auto result = read(request, time);
  if (!lease_.confirm_read())
    return false;
  complete(request.from, std::move(result));
  return true;
}

void client_service::request_read_index(std::uint64_t id) {
  read_index_sent_at_ = context_.now();
  output.push(
      to_router{context_.soft_state.leader, cluster::read_index_request{id, context_.soft_state.term}});
}

void client_service::on_read_index(const cluster::read_index_response& response) {
  reads_.on_read_index(response.id, response.read_index);
}

void client_service::serve_reads() {
  if (reads_.is_empty() || !can_read())
    return;
  std::set<std::optional<std::uint64_t>> delayed_clients;
  reads_.serve(state_.applied(), [&](cluster::read_queue::read& pending) {
    if (!can_read())
      return false;
    // A read does not wait for what expires after its first attempt, or frequent expiries would starve it.
    const auto time = pending.delayed_at = std::min(pending.delayed_at, time_.log_time());
    const auto client = cluster::client_of(pending.request.from);
    if (delayed_clients.contains(client) || needs_expiry(pending.request, time)) {
      delayed_clients.insert(client);
      return false;
    }
    complete(pending.request.from, read(pending.request, time));
    return true;
  });
}

/// Removes and returns the reads that the next write's client sent before that write.
std::vector<cluster::pending_request> client_service::take_reads_before_next_write() {
  const auto& write = writes_.outbox().front();
  const auto client = cluster::client_of(write.request.from);
  // If the write timed out, so did the reads before it. Later reads must see a newer state.
  return write.timed_out || !client ? std::vector<cluster::pending_request>()
                                    : reads_.take_for_client(*client);
}

/// A read must not see a later write of the same client, so such reads are served just before that write is
/// applied. They need no read index: the write was committed after they arrived.
void client_service::serve_reads_before_next_write(wall_time write_time) {
  for (const auto& earlier : take_reads_before_next_write())
    complete(earlier.from, read(earlier, needs_expiry(earlier, write_time) ? wall_time{} : write_time));
}

// ---- stale reads

void client_service::renew_staleness_bound() {
  staleness_.set_enabled(state_.keyspace().state().settings->allows_stale_reads());
  if (staleness_.next_confirmation() == never || context_.now() < staleness_.next_confirmation())
    return;
  const auto now = context_.now();
  staleness_.begin_confirmation(now, boot_time(context_));
  start_read({cluster::requesters::confirmation{}, 0, cluster::read_barrier{}}, now);
}

bool client_service::try_stale_read(const cluster::pending_request& request) {
  if (!can_read() || !state_.keyspace().state().settings->allows_stale_reads())
    return false;
  if (!staleness_.holds(boot_time(context_))) {
    // A slow script or disk delays the confirmation, although the leader is there.
    if (!staleness_.is_overdue(context_.now() - context_.timeout_extension, busy_.last_delay()))
      return false;
    complete(request.from, store::result::error(too_stale_error));
    return true;
  }
  // Only a read index shows whether a write that has timed out is committed.
  const auto time = time_.log_time();
  if (writes_.outbox().has_timed_out_write() || needs_expiry(request, time))
    return false;
  ++stale_read_count_;
  complete(request.from, read(request, time));
  return true;
}

/// A stale read that had to wait is queued like any other read, but leaves as soon as it can. Otherwise a
/// client that always has a read in flight would never return to local reads.
void client_service::serve_stale_reads() {
  if (!has_queued_stale_reads_ || !can_read())
    return;
  has_queued_stale_reads_ = false;
  std::set<std::optional<std::uint64_t>> waiting_clients;
  reads_.take_if([&](const cluster::read_queue::read& pending) {
    const auto client = cluster::client_of(pending.request.from);
    const bool may_be_stale = cluster::accepts_stale_reply(pending.request.from);
    if (may_be_stale && !waiting_clients.contains(client) && try_stale_read(pending.request))
      return true;
    has_queued_stale_reads_ |= may_be_stale;
    waiting_clients.insert(client);
    return false;
  });
}

// ---- applying the log

store::output_options client_service::before_apply(const cluster::write_id* own_id, wall_time entry_time) {
  if (own_id && writes_.outbox().has_in_flight() && state_.cluster().is_next_in_session(*own_id))
    serve_reads_before_next_write(entry_time);
  return output_options(own_id != nullptr);
}

void client_service::after_apply(const cluster::write_id* own_id, applied_entry& applied) {
  publish_users();
  responses_.update_settings(state_.keyspace().state().settings);
  check_shard();
  blocked_.on_events(applied.result.events);
  auto write = own_id ? writes_.on_applied(own_id->sequence, applied.is_skipped) : std::nullopt;
  if (shard_ && write && cluster::key_of(write->request.from))
    relay_.on_client_write(applied.result.events);
  if (write && !write->timed_out)
    complete(write->request.from, std::move(applied.result), response_builder::reply_kind::write);
  else
    responses_.add_events(applied.result.events);
  if (write) {
    arrivals_.push_back(write->arrived_at);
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

/// Users from before this node's restart or join may have had no password, and must not be reported.
void client_service::publish_users() {
  if (!has_replayed_users_)
    has_replayed_users_ =
        !state_.loading() && state_.applied() >= context_.setup.startup.commit &&
        (state_.cluster().find(context_.self()) || state_.cluster().was_removed(context_.self()));
  if (has_replayed_users_)
    responses_.update_users(state_.keyspace().state().users);
}

void client_service::on_batch_applied(instant now) {
  last_applied_at_ = now;
  if (!arrivals_.empty())
    writes_.on_progress(now);
  for (const auto arrival : arrivals_)
    write_latency_.add(now - arrival);
  arrivals_.clear();
}

void client_service::before_snapshot_load() {
  responses_.add_events_skipped();
  exports_.on_snapshot_load();
  staleness_.revoke(); // the snapshot may contain writes that a waiting read must not see
  lease_.revoke();
}

void client_service::after_snapshot_load() {
  last_applied_at_ = context_.now();
  responses_.update_settings(state_.keyspace().state().settings);
  publish_users();
  check_shard();
  blocked_.signal_all_keys_ready();
  auto& outbox = writes_.outbox();
  const auto* const member = state_.cluster().find_by_session(context_.setup.session);
  // The snapshot contains these writes, but not their replies.
  while (member != nullptr && outbox.has_in_flight() && outbox.front().sequence <= member->last_sequence) {
    for (const auto& earlier : take_reads_before_next_write())
      complete(earlier.from, store::result::error(timeout_error));
    fail(outbox.pop_front(), true);
  }
}

// ---- timeouts

instant client_service::next_deadline() {
  if (next_timeout_check_ == never && (!writes_.outbox().is_empty() || !reads_.is_empty() ||
                                       writes_.is_awaiting_leader() || !withheld_.is_empty()))
    next_timeout_check_ = context_.now() + timeout_check_interval;
  return std::min({next_timeout_check_, writes_.next_deadline(), blocked_.next_deadline(),
                   staleness_.next_confirmation()});
}

void client_service::on_tick() {
  const auto now = context_.now();
  writes_.on_tick();
  blocked_.handle_timeouts(now);
  if (now < next_timeout_check_)
    return;
  next_timeout_check_ = never;
  withheld_.time_out(now - context_.request_timeout());
  if (const auto id = reads_.pending_id();
      id && context_.has_leader() && now >= read_index_sent_at_ + context_.setup.options.retransmit_timeout)
    request_read_index(*id);
  if (now >= std::max(last_applied_at_, busy_.last_delay()) + context_.request_timeout())
    fail_pending(now - context_.request_timeout());
}

void client_service::fail_pending(instant cutoff) {
  for (auto& pending : writes_.outbox().take_timed_out(cutoff)) {
    const bool may_take_effect = pending.sequence != 0;
    fail(std::move(pending), may_take_effect);
  }
  for (const auto& request : reads_.take_timed_out(cutoff))
    complete(request.from, store::result::error(no_effect_error(context_)));
}

void client_service::fail(cluster::outbox::write pending, bool may_take_effect) {
  if (!pending.timed_out)
    complete(pending.request.from,
             store::result::error(may_take_effect ? timeout_error : no_effect_error(context_)));
  for (auto& request : pending.reads)
    start_read(std::move(request), pending.arrived_at);
}

} // namespace troupe::actors
