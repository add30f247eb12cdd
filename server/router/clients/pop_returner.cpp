#include "server/router/clients/pop_returner.hpp"

#include "server/store/rdb/format.hpp"

#include <fmt/format.h>

namespace troupe::router {

void pop_returner::on_held(cluster::pop_id id, bool has_reply) {
  last_own_ = id;
  if (has_reply)
    return;
  unanswered_.insert(id);
  has_new_unanswered_ = true;
}

void pop_returner::after_snapshot_load() {
  for (const auto& [id, pop] : held().all())
    if (id > last_own_ && pop->session == context_.setup.session)
      on_held(id, false);
}

unanswered_pops pop_returner::unanswered() const {
  unanswered_pops pops{.after = last_own_};
  for (const auto id : unanswered_)
    if (context_.state.loading() || held().all().find(id) != nullptr)
      pops.ids.push_back(id);
  return pops;
}

void pop_returner::on_events(const std::vector<store::event>& events) {
  for (const auto& event : events)
    if (const auto* const returned = std::get_if<store::elements_returned>(&event))
      on_returned(*returned);
    else if (const auto* const lost = std::get_if<store::elements_discarded>(&event))
      log_discarded(*lost, "it now has another type");
}

void pop_returner::log_discarded(const store::elements_discarded& lost, std::string_view reason) const {
  context_.host.log(actors::log_level::warning,
                    fmt::format("{}: discarding {} undelivered elements of key {} in database {}, because {}",
                                log_prefix(), lost.count, store::rdb::quote_key(lost.key), lost.database,
                                reason));
}

void pop_returner::on_returned(const store::elements_returned& returned) {
  if (!context_.state.cluster().find_by_session(context_.setup.session)) // the entry precedes this run
    return;
  returned_count_ += returned.count;
  unlogged_ = {returned.database, returned.key, unlogged_.count + returned.count};
  log_returned();
}

std::string_view pop_returner::log_prefix() const {
  const bool is_set = !context_.state.keyspace().state().settings->redelivered_keys().empty();
  return is_set ? store::redeliver_pops_setting : "pops";
}

void pop_returner::log_returned() {
  constexpr std::chrono::seconds min_interval(10);
  if (unlogged_.count == 0 || context_.now() < next_line_at_)
    return;
  context_.host.log(actors::log_level::info,
                    fmt::format("{}: returned {} unconfirmed elements, the last to key {} in database {}",
                                log_prefix(), unlogged_.count, store::rdb::quote_key(unlogged_.key),
                                unlogged_.database));
  unlogged_ = {};
  next_line_at_ = context_.now() + min_interval;
}

/// Resets the member's silence only if it advances or is up to date. One that reports, but receives no
/// entries, cannot deliver a pop either.
void pop_returner::on_report(replica_id from, log_index applied) {
  if (auto& peer = peers_[from]; applied > peer.applied || applied >= context_.state.applied())
    peer = {applied};
}

std::set<std::string_view> pop_returner::count_silence() {
  const auto& cluster = context_.state.cluster();
  std::erase_if(peers_, [&](const auto& peer) { return cluster.was_removed(peer.first); });
  std::set<std::string_view> sessions;
  for (const auto& member : cluster.members())
    if (member.id != context_.self() && ++peers_[member.id].silent_checks > max_silent_checks)
      sessions.insert(member.session);
  return sessions;
}

/// Proposes to return the unanswered pops and, on the leader, those of silent members. Each call proposes
/// them again while they are held, because a write can time out.
void pop_returner::check() {
  log_returned();
  const auto silent = count_silence();
  if (context_.state.loading() || !context_.has_leader() || context_.is_catching_up)
    return;
  std::vector<cluster::pop_id> ids;
  if (context_.is_leader() && !silent.empty())
    ids = held().select([&](const store::held_pop& pop) {
      return silent.contains(pop.session) && store::is_redelivered(context_.state.keyspace().state(), pop);
    });
  propose_return(std::move(ids));
}

void pop_returner::propose_return(std::vector<cluster::pop_id> ids) {
  has_new_unanswered_ = false;
  std::erase_if(unanswered_, [this](cluster::pop_id id) { return held().all().find(id) == nullptr; });
  ids.insert(ids.end(), unanswered_.begin(), unanswered_.end());
  if (ids.size() > cluster::settle_pops::max_count) // the latest go first
    ids.erase(ids.begin(), ids.end() - cluster::settle_pops::max_count);
  if (!ids.empty())
    writes_.add_own(cluster::settle_pops{.returned = std::move(ids)});
}

} // namespace troupe::router
