#include "server/actors/router/client_service.hpp"

#include "server/cluster/session.hpp"
#include "server/store/operations.hpp"

namespace troupe::actors {

namespace {

constexpr std::string_view timeout_error =
    "TIMEOUT No quorum is reachable. This command may or may not take effect.";
constexpr std::string_view cluster_down_error =
    "CLUSTERDOWN No quorum is reachable. This command has had no effect.";
constexpr std::string_view forming_error =
    "CLUSTERDOWN The nodes in --initial-cluster have not joined yet. This command has had no effect.";
constexpr std::string_view loading_error = "LOADING Redis is loading the dataset in memory";
constexpr duration timeout_check_interval = std::chrono::milliseconds(250);

std::string_view no_effect_error(const router_context& context) {
  if (context.state.loading())
    return loading_error;
  return context.is_forming() ? forming_error : cluster_down_error;
}

} // namespace

client_service::client_service(router_context& context, timekeeper& time, const disk_monitor& disk)
    : context_(context), time_(time), disk_(disk), responses_(context.setup.options),
      blocked_(context.state.keyspace(), responses_), writes_(context),
      reads_(cluster::initial_request_id(context.setup.session)) {}

void client_service::configure(const redis::router_settings& settings) {
  const bool ends_pause =
      settings_.pause != redis::pause_mode::none && settings.pause == redis::pause_mode::none;
  settings_ = settings;
  blocked_.set_pause(settings.pause);
  if (!ends_pause || context_.state.loading())
    return;
  auto events = context_.state.reclaim_expired(output_options(false));
  blocked_.on_events(events);
  responses_.add_events(events);
}

store::output_options client_service::output_options(bool needs_reply) const {
  return {needs_reply, !blocked_.is_empty(), replicated_settings()->notifications(),
          settings_.wants_modified_keys, settings_.pause != redis::pause_mode::none};
}

void client_service::submit(cluster::store_request request, instant now) {
  if (!blocked_requests::may_block(request))
    return start(std::move(request), now);
  blocked_.add(std::move(request), now);
  for (auto& attempt : blocked_.take_attempts())
    start(std::move(attempt), now);
}

void client_service::start(cluster::store_request request, instant now) {
  if (!server_state_machine::is_read(request.operation)) {
    const auto kind = store::classify_write(request.operation);
    if (const auto level = disk_.cluster_level(); level > kind.tolerated)
      return complete(request, store::result::error(no_space_error(level)));
    return writes_.outbox().add(std::move(request), now, kind);
  }
  if (auto* earlier = writes_.outbox().last_write_of(request.key.client))
    earlier->reads.push_back(std::move(request));
  else
    start_read(std::move(request), now);
}

bool client_service::advance() {
  publish_users();
  serve_reads();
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

void client_service::complete(const cluster::store_request& request, store::result result,
                              response_builder::reply_kind kind) {
  if (request.needs_status)
    responses_.request_status();
  if (request.key.client == barrier_client)
    responses_.add_barrier_ended(cluster::failure_of(result.outcome) == nullptr);
  else if (blocked_.contains(request.key))
    blocked_.on_result(request.key, std::move(result), context_.now());
  else if (exports_.contains(request.key))
    exports_.on_read(request.key, std::move(result));
  else
    responses_.add_result(request.key, std::move(result), kind);
}

void client_service::on_leader_changed() {
  if (!context_.has_leader())
    return;
  writes_.on_new_leader();
  reads_.abandon_request();
}

// ---- reads

store::result client_service::read(const cluster::store_request& request, wall_time time) {
  return context_.state.read(request.database, request.operation, time, output_options(true));
}

bool client_service::needs_expiry(const cluster::store_request& request, wall_time time) const {
  return context_.state.needs_expiry(request.database, request.operation, time);
}

void client_service::start_read(cluster::store_request request, instant arrived_at) {
  if (!try_lease_read(request))
    reads_.add(std::move(request), arrived_at);
}

bool client_service::try_lease_read(const cluster::store_request& request) {
  if (!lease_until_ || !can_read())
    return false;
  const auto time = time_.log_time();
  if (needs_expiry(request, time))
    return false;
  auto result = read(request, time);
  if (context_.now() >= *lease_until_) { // checked after the read, during which the lease may have expired
    lease_until_.reset();
    return false;
  }
  complete(request, std::move(result));
  return true;
}

void client_service::request_read_index(std::uint64_t id) {
  read_index_sent_at_ = context_.now();
  context_.send(context_.soft_state.leader, cluster::read_index_request{id});
}

void client_service::on_read_index(const cluster::read_index_response& response) {
  reads_.on_read_index(response.id, response.read_index);
}

void client_service::serve_reads() {
  if (reads_.is_empty() || !can_read())
    return;
  reads_.serve(context_.state.applied(), [&](cluster::read_queue::read& pending) {
    if (!can_read())
      return false;
    // A read does not wait for what expires after its first attempt, or frequent expiries would starve it.
    const auto time = pending.delayed_at = std::min(pending.delayed_at, time_.log_time());
    if (needs_expiry(pending.request, time))
      return false;
    complete(pending.request, read(pending.request, time));
    return true;
  });
}

/// Removes and returns the reads that the next write's client sent before that write.
std::vector<cluster::store_request> client_service::take_reads_before_next_write() {
  const auto& write = writes_.outbox().front();
  // If the write timed out, so did the reads before it. Later reads must see a newer state.
  return write.timed_out ? std::vector<cluster::store_request>()
                         : reads_.take_for_client(write.request.key.client);
}

/// A read must not see a later write of the same client, so such reads are served just before that write is
/// applied. They need no read index: the write was committed after they arrived.
void client_service::serve_reads_before_next_write(wall_time write_time) {
  for (const auto& earlier : take_reads_before_next_write())
    complete(earlier, read(earlier, needs_expiry(earlier, write_time) ? wall_time{} : write_time));
}

// ---- applying the log

applied_entry client_service::apply(const raft::entry& entry) {
  const auto payload = cluster::decode_payload(entry);
  const bool is_local = payload && payload->id.session == context_.setup.session;
  if (is_local && writes_.outbox().has_in_flight() &&
      context_.state.cluster().is_next_in_session(payload->id))
    serve_reads_before_next_write(entry.time);
  context_.set_applying(&entry); // excludes the reads around it, which a restart does not repeat
  auto applied = context_.state.apply(entry, payload, output_options(is_local));
  context_.set_applying(nullptr);
  publish_users();
  responses_.update_settings(replicated_settings());
  blocked_.on_events(applied.result.events);
  auto write = is_local ? writes_.on_applied(payload->id.sequence, applied.is_skipped) : std::nullopt;
  if (write && !write->timed_out)
    complete(write->request, std::move(applied.result), response_builder::reply_kind::write);
  else
    responses_.add_events(applied.result.events);
  if (write) {
    arrivals_.push_back(write->arrived_at);
    for (auto& waiting : write->reads)
      start_read(std::move(waiting), write->arrived_at);
  }
  return applied;
}

/// Users from before this node's restart or join may have had no password, and must not be reported.
void client_service::publish_users() {
  const auto& state = context_.state;
  if (!has_replayed_users_)
    has_replayed_users_ =
        !state.loading() && state.applied() >= context_.setup.startup.commit &&
        (state.cluster().find(context_.self()) || state.cluster().was_removed(context_.self()));
  if (has_replayed_users_)
    responses_.update_users(state.keyspace().state().users);
}

void client_service::on_applied(instant now) {
  last_applied_at_ = now;
  if (!arrivals_.empty())
    writes_.on_progress(now);
  for (const auto arrival : arrivals_)
    write_latency_.add(now - arrival);
  arrivals_.clear();
}

void client_service::on_snapshot_installed() {
  last_applied_at_ = context_.now();
  responses_.update_settings(replicated_settings());
  publish_users();
  blocked_.signal_all_keys_ready();
  if (settings_.wants_modified_keys)
    responses_.add_all_keys_modified();
  auto& outbox = writes_.outbox();
  const auto* const member = context_.state.cluster().find_by_session(context_.setup.session);
  // The snapshot contains these writes, but not their replies.
  while (member != nullptr && outbox.has_in_flight() && outbox.front().sequence <= member->last_sequence) {
    for (const auto& earlier : take_reads_before_next_write())
      complete(earlier, store::result::error(timeout_error));
    fail(outbox.pop_front(), true);
  }
}

// ---- timeouts

instant client_service::next_deadline() {
  if (next_timeout_check_ == never && (!is_idle() || writes_.is_awaiting_leader()))
    next_timeout_check_ = context_.now() + timeout_check_interval;
  return std::min({next_timeout_check_, writes_.next_deadline(), blocked_.next_deadline()});
}

void client_service::on_tick() {
  const auto now = context_.now();
  writes_.on_tick();
  blocked_.handle_timeouts(now);
  if (now < next_timeout_check_)
    return;
  next_timeout_check_ = never;
  if (const auto id = reads_.pending_id();
      id && context_.has_leader() && now >= read_index_sent_at_ + context_.setup.options.retransmit_timeout)
    request_read_index(*id);
  if (now >= std::max(last_applied_at_, context_.last_busy_at) + context_.request_timeout())
    fail_pending(now - context_.request_timeout());
}

void client_service::fail_pending(instant cutoff) {
  for (auto& pending : writes_.outbox().take_timed_out(cutoff)) {
    const bool may_take_effect = pending.sequence != 0;
    fail(std::move(pending), may_take_effect);
  }
  for (const auto& request : reads_.take_timed_out(cutoff))
    complete(request, store::result::error(no_effect_error(context_)));
}

void client_service::fail(cluster::outbox::write pending, bool may_take_effect) {
  if (!pending.timed_out)
    complete(pending.request,
             store::result::error(may_take_effect ? timeout_error : no_effect_error(context_)));
  for (auto& request : pending.reads)
    start_read(std::move(request), pending.arrived_at);
}

} // namespace troupe::actors
