#include "server/router/clients/element_returner.hpp"

#include "server/store/dispatch/commands.hpp"
#include "server/store/execution/redelivery.hpp"
#include "server/store/text/numbers.hpp"

#include <algorithm>
#include <ranges>

namespace troupe::router {

namespace {

constexpr std::chrono::seconds refused_return_delay(1);

/// A client that has turned its replies off pops only to remove the elements.
bool wants_reply(const replication::outbox::write& pending) {
  const auto* const client = std::get_if<replication::requesters::client>(&pending.request.from);
  return client != nullptr && !client->is_reply_suppressed;
}

/// 0 unless the write returns elements.
std::uint64_t return_attempt_of(const replication::outbox::write& pending) {
  const auto* const from = std::get_if<replication::requesters::element_return>(&pending.request.from);
  return from != nullptr ? from->attempt : 0;
}

bool is_being_returned(const popped_elements& popped) { return popped.attempt != 0; }

} // namespace

element_returner::element_returner(const context& node, replication::outbox& outbox, pop_returner& pops)
    : context_(node), outbox_(outbox), pops_(pops) {
  if (const auto& load = context_.setup.hooks.load_pops)
    inherited_ = load();
  if (!inherited_)
    return;
  owed_ = std::exchange(inherited_->owed, {});
  inherited_->sessions.push_back(context_.setup.session);
}

// ---- watching the log

const replication::outbox::write* element_returner::find_own(const cluster::write_id& id) const {
  const bool is_own = id.session == context_.setup.session && outbox_.has_in_flight() &&
                      outbox_.front().sequence == id.sequence;
  return is_own ? &outbox_.front() : nullptr;
}

bool element_returner::is_inherited(const cluster::write_id& id) const {
  return inherited_ && id.session == inherited_->sessions.front() && id.sequence != 0;
}

bool element_returner::before_write(const cluster::log_payload& write, log_index index) {
  if (is_replayed(index))
    return false;
  if (const auto* const opened = std::get_if<cluster::open_session>(&write.operation))
    if (const auto* const self = context_.state.cluster().find(context_.self());
        self != nullptr && opened->member == self->id && opened->replaces == self->session)
      before_session_ends(*self);
  const auto* const own = find_own(write.id);
  if ((own != nullptr && own->timed_out && wants_reply(*own)) ||
      (inherited_ && is_inherited(write.id) &&
       std::ranges::binary_search(inherited_->sequences, write.id.sequence)))
    observed_ = observed_pop::of(write, keys());
  return observed_.has_value();
}

void element_returner::after_write(const cluster::log_payload& write, log_index index,
                                   const applied_entry& applied) {
  const auto pop = std::exchange(observed_, std::nullopt);
  const auto& outcome = applied.result.outcome;
  if (applied.is_skipped || is_replayed(index))
    return;
  if (pop && std::holds_alternative<cluster::outcomes::succeeded>(outcome)) // neither held nor failed
    pop->read_reply(applied.result.reply, owed_);
  else if (const auto* const own = find_own(write.id); own != nullptr && return_attempt_of(*own) != 0)
    on_result(return_attempt_of(*own), outcome);
  else if (is_inherited(write.id))
    on_result(write.id.sequence, outcome);
  if (!owed_.empty())
    follow_databases(write.operation, write.database, outcome);
}

/// Finds the commands that a write has executed. Those that have failed have changed nothing.
void element_returner::follow_databases(const cluster::operation& op, cluster::database_index database,
                                        const cluster::outcome& outcome) {
  const auto follow_script = [this](const cluster::script_effects& script) {
    for (const auto& effect : script.effects)
      if (const auto* const write = std::get_if<cluster::replay_command>(&effect))
        follow_command(write->command.args(), write->database);
  };
  const auto* const single = std::get_if<cluster::run_command>(&op);
  const auto* const transaction = std::get_if<cluster::run_transaction>(&op);
  const auto* const executed = std::get_if<cluster::outcomes::transaction_executed>(&outcome);
  if (const auto* const script = std::get_if<cluster::script_effects>(&op))
    follow_script(*script);
  if (single && std::holds_alternative<cluster::outcomes::succeeded>(outcome))
    follow_command(single->command.args(), database);
  for (std::size_t position = 0; transaction && executed && position < transaction->commands.size();
       ++position)
    if (const auto& queued = transaction->commands[position]; queued.evaluated)
      follow_script(*queued.evaluated);
    else if (!executed->failures.contains(position))
      follow_command(queued.command.args(), queued.database);
}

/// The elements belong to their key's database, as held ones do.
void element_returner::follow_command(store::arg_span args, cluster::database_index database) {
  const auto* const info = store::find_command(args);
  const auto name = info ? info->name : "";
  if (name == "FLUSHALL" || name == "FLUSHDB")
    std::erase_if(owed_,
                  [&](const auto& popped) { return name == "FLUSHALL" || popped.database == database; });
  if (name != "SWAPDB")
    return;
  const auto first = store::parse_integer(args[1]).value_or(0);
  const auto second = store::parse_integer(args[2]).value_or(0);
  for (auto& popped : owed_)
    if (popped.database == first || popped.database == second)
      popped.database = static_cast<cluster::database_index>(first + second - popped.database);
}

// ---- across a restart

/// The store is about to drop the session's held pops, and will apply none of its remaining writes.
void element_returner::before_session_ends(const cluster::member& self) {
  if (!inherited_ || self.session != inherited_->sessions.front())
    return;
  for (auto& popped : owed_)
    if (popped.attempt > self.last_sequence)
      popped.attempt = 0;
  // A held pop and another one may have taken from the same end of a list. Their order is then not restored.
  const auto& [after, ids] = inherited_->held;
  for (const auto& [id, pop] : keys().pops.all())
    if (pop->session == self.session && (id > after || std::ranges::binary_search(ids, id)) &&
        !store::is_redelivered(keys(), *pop))
      copy_held_pop(*pop, keys().pops.expiry_of(*pop), owed_);
}

/// A run opens its session only in place of one that it has seen here, so no unknown one goes unnoticed.
void element_returner::check_inheritance() {
  if (!inherited_ || context_.state.applied() < inherited_->applied)
    return;
  const auto* const self = context_.state.cluster().find(context_.self());
  if (self == nullptr || !std::ranges::contains(inherited_->sessions, self->session))
    owed_.clear();
  else if (self->session == context_.setup.session)
    std::erase_if(owed_, is_being_returned); // a snapshot has replaced those writes
  else
    return;
  inherited_.reset();
}

std::optional<saved_pops> element_returner::save() const {
  if (inherited_) {
    auto saved = *inherited_;
    saved.applied = std::max(saved.applied, context_.state.applied());
    saved.owed = owed_;
    return saved;
  }
  saved_pops saved{{context_.setup.session}, context_.state.applied(), {}, pops_.unanswered(), owed_};
  std::map<std::uint64_t, std::uint64_t> sequences; // by attempt
  for (const auto& pending : outbox_.forwarded())
    if (wants_reply(pending))
      saved.sequences.push_back(pending.sequence);
    else if (const auto attempt = return_attempt_of(pending); attempt != 0)
      sequences.emplace(attempt, pending.sequence);
  for (auto& popped : saved.owed)
    popped.attempt = sequences[popped.attempt];
  if (!outbox_.has_in_flight() && saved.held.ids.empty() && saved.owed.empty())
    return std::nullopt;
  return saved;
}

// ---- returning

void element_returner::advance() {
  if (!is_watching() || context_.state.loading())
    return;
  check_inheritance();
  // A write that has timed out may be another pop, and only pops that return together keep their order.
  if (inherited_ || outbox_.has_timed_out_write() || context_.now() < retry_at_ ||
      std::ranges::any_of(owed_, is_being_returned))
    return;
  discard_unreturnable();
  if (const auto caller = find_exec_caller(*keys().users))
    propose(*caller);
}

void element_returner::discard_unreturnable() {
  const auto obstacle_of = [this](const popped_elements& popped) -> std::string_view {
    if (keys().shard && keys().shard->access(cluster::slot_of(popped.key)) == cluster::slot_access::foreign)
      return "its slot has moved to another shard";
    if (!fits_key(popped, keys()))
      return "it now has another type";
    return return_weight(popped) > store::script_effects_limit.max_value ? "they exceed a log entry" : "";
  };
  std::erase_if(owed_, [&](const popped_elements& popped) {
    if (popped.expires_at <= keys().shared.now && !keys().databases[popped.database].find(popped.key))
      return true;
    const auto obstacle = obstacle_of(popped);
    if (!obstacle.empty())
      pops_.log_discarded({popped.database, popped.key, popped.elements.size()}, obstacle);
    return !obstacle.empty();
  });
}

/// Proposes one write for each of some keys. The latest pops go first, which restores the order of a list.
void element_returner::propose(cluster::caller caller) {
  constexpr std::size_t max_keys = 64;
  struct key_return {
    std::uint64_t attempt = 0;
    std::size_t weight = 0;
    std::vector<const popped_elements*> latest_first{};
  };
  std::map<std::pair<cluster::database_index, std::string_view>, key_return> returns;
  for (auto& popped : std::views::reverse(owed_)) {
    if (returns.size() == max_keys && !returns.contains({popped.database, popped.key}))
      continue;
    auto& next = returns[{popped.database, popped.key}];
    if (next.attempt == 0)
      next.attempt = ++last_attempt_;
    if (next.weight >= max_return_weight)
      continue;
    next.weight += return_weight(popped);
    next.latest_first.push_back(&popped);
    popped.attempt = next.attempt;
  }
  for (const auto& [key, next] : returns)
    outbox_.add({replication::requesters::element_return{next.attempt}, key.first,
                 make_return(next.latest_first, keys(), caller)},
                context_.now());
}

void element_returner::on_result(std::uint64_t attempt, const cluster::outcome& outcome) {
  const bool is_returned = std::holds_alternative<cluster::outcomes::transaction_executed>(outcome);
  if (!is_returned && !std::holds_alternative<cluster::outcomes::transaction_aborted>(outcome))
    return retry_later(attempt);
  store::elements_returned returned;
  for (auto& popped : owed_) {
    if (popped.attempt != attempt)
      continue;
    if (is_returned) {
      returned = {popped.database, popped.key, returned.count + popped.elements.size()};
    } else {
      popped.attempt = 0;
      ++popped.conflicts;
    }
  }
  forget(attempt);
  if (returned.count > 0)
    pops_.on_returned(returned);
}

void element_returner::on_refused(const replication::outbox::write& pending) {
  if (const auto attempt = return_attempt_of(pending); attempt != 0)
    retry_later(attempt);
}

void element_returner::on_skipped(const replication::outbox::write& pending) {
  if (const auto attempt = return_attempt_of(pending); attempt != 0)
    forget(attempt);
}

void element_returner::retry_later(std::uint64_t attempt) {
  for (auto& popped : owed_)
    if (popped.attempt == attempt) {
      popped.attempt = 0;
      retry_at_ = context_.now() + refused_return_delay;
    }
}

void element_returner::forget(std::uint64_t attempt) {
  std::erase_if(owed_, [attempt](const auto& popped) { return popped.attempt == attempt; });
}

} // namespace troupe::router
