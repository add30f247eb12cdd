// How `client_service` serves reads: under the lease, after a read index, or within the staleness bound.

#include "server/router/clients/client_service.hpp"

#include <set>

namespace troupe::router {

namespace {

constexpr std::string_view too_stale_error =
    "MASTERDOWN This node has lost its leader or lags behind it, and serves no stale reads.";

} // namespace

void client_service::start_read(pending_request request, instant arrived_at) {
  if (const auto client = paused_reads_.empty() ? std::nullopt : replication::client_of(request.from))
    if (auto* const parked = park_queued_reads(*client))
      return parked->push_back(std::move(request));
  const bool may_be_stale = replication::accepts_stale_reply(request.from);
  // Serve the read at once only if its client has none queued. A read that overtook an earlier one of its
  // client could see an older state than that one.
  if (!reads_.has_read_of(request.from) &&
      ((may_be_stale && try_stale_read(request)) || try_lease_read(request)))
    return;
  has_queued_stale_reads_ |= may_be_stale;
  reads_.add(std::move(request), arrived_at);
}

void client_service::pause_reads(const resp::pause_reads& request) {
  if (request.is_paused) {
    paused_reads_.try_emplace(request.client);
    park_queued_reads(request.client);
  } else if (auto parked = paused_reads_.extract(request.client)) {
    for (auto& next : parked.mapped())
      start(std::move(next));
  }
}

/// Moves the queued reads of a paused client to its parked ones, and returns those. Returns null if the
/// client is not paused, or has a pending write, before which its reads must be served.
std::vector<replication::pending_request>* client_service::park_queued_reads(std::uint64_t client) {
  const auto found = paused_reads_.find(client);
  if (found == paused_reads_.end() ||
      outbox_.last_write_of(replication::requesters::client{{client}}) != nullptr)
    return nullptr;
  std::ranges::move(reads_.take_for_client(client), std::back_inserter(found->second));
  return &found->second;
}

/// A read that was queued before a replay turned out to be slow waits until the node has stopped saying
/// LOADING. Its client would otherwise get a result, and then that error for its next command.
bool client_service::can_read() const {
  return responses_.has_room() && !context_.busy.must_yield() && !state_.loading() &&
         members_.condition() != cluster::member_condition::loading;
}

bool client_service::try_lease_read(const pending_request& request) {
  if (!replication_.reads.lease().may_be_valid() || !can_read())
    return false;
  const auto time = replication_.time.log_time();
  if (needs_expiry(request, time))
    return false;
  auto result = read(request, time);
  if (!replication_.reads.lease().confirm_read())
    return false;
  complete(request.from, std::move(result));
  return true;
}

void client_service::serve_reads() {
  if (reads_.is_empty() || !can_read())
    return;
  std::set<std::optional<std::uint64_t>> delayed_clients;
  reads_.serve(state_.applied(), [&](replication::read_queue::read& pending) {
    if (!can_read())
      return false;
    // A read does not wait for what expires after its first attempt, or frequent expiries would starve it.
    const auto time = pending.delayed_at = std::min(pending.delayed_at, replication_.time.log_time());
    const auto client = replication::client_of(pending.request.from);
    if (delayed_clients.contains(client) || needs_expiry(pending.request, time)) {
      delayed_clients.insert(client);
      return false;
    }
    complete(pending.request.from, read(pending.request, time));
    return true;
  });
}

store::result client_service::read(const pending_request& request, wall_time time) {
  // This node's estimate of log time can step back. A remaining TTL must not grow because of that, unless the
  // estimate was plainly wrong.
  if (replication::accepts_stale_reply(request.from) && time < latest_read_time_) {
    const wall_time limit{replication_.time.log_time().ms + cluster::cluster_clock::step_threshold.count()};
    latest_read_time_ = std::min(latest_read_time_, limit);
    if (!needs_expiry(request, latest_read_time_))
      time = latest_read_time_;
  }
  latest_read_time_ = std::max(latest_read_time_, time);
  return state_.read(request.database, request.operation, time, output_options(true));
}

bool client_service::needs_expiry(const pending_request& request, wall_time time) const {
  return state_.needs_expiry(request.database, request.operation, time);
}

/// Removes and returns the reads that the next write's client sent before that write.
std::vector<replication::pending_request> client_service::take_reads_before_next_write() {
  const auto& write = outbox_.front();
  const auto client = replication::client_of(write.request.from);
  // If the write timed out, so did the reads before it. Later reads must see a newer state.
  return write.timed_out || !client ? std::vector<replication::pending_request>()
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
  if (context_.now() < staleness_.next_confirmation())
    return;
  staleness_.begin_confirmation(context_.now(), context_.boot_time());
  start_internal(cluster::read_barrier{}, [this](const cluster::typed_reply& reply) {
    staleness_.end_confirmation(!reply.has_failed());
  });
}

bool client_service::try_stale_read(const pending_request& request) {
  if (!can_read() || !state_.keyspace().state().settings->allows_stale_reads())
    return false;
  if (!staleness_.holds(context_.boot_time())) {
    // Refuse the read only if the confirmation is overdue. A slow script or disk can delay it although the
    // leader is reachable, so that time does not count.
    if (!staleness_.is_overdue(context_.now() - context_.timeout_extension, context_.busy.last_delay))
      return false;
    complete(request.from, store::result::error(too_stale_error));
    return true;
  }
  // Fall back to a linearizable read if a key must expire first, or if a write has timed out: only a read
  // index shows whether that write is committed.
  const auto time = replication_.time.log_time();
  if (outbox_.has_timed_out_write() || needs_expiry(request, time))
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
  reads_.take_if([&](const replication::read_queue::read& pending) {
    const auto client = replication::client_of(pending.request.from);
    const bool may_be_stale = replication::accepts_stale_reply(pending.request.from);
    if (may_be_stale && !waiting_clients.contains(client) && try_stale_read(pending.request))
      return true;
    has_queued_stale_reads_ |= may_be_stale;
    waiting_clients.insert(client);
    return false;
  });
}

} // namespace troupe::router
