#include "testkit/cluster/clients/reply_checker.hpp"

#include "protocol/quote.hpp"
#include "protocol/typed/basic_machine.hpp"
#include "testkit/check/history/from_command.hpp"
#include "testkit/check/replay/step_checker.hpp"
#include "testkit/cluster/clients/throwing_store.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <stdexcept>

namespace troupe::testkit {

namespace {

replay::observation observation_of(const tracked_request& tracked) {
  replay::observation operation;
  operation.id = {to_string(tracked.client), tracked.mid};
  operation.has_no_effect = tracked.outcome == outcome::no_effect;
  operation.command = tracked.command;
  operation.call_time = tracked.sent_at.since_start.count();
  if (tracked.replied_at) {
    operation.return_time = tracked.replied_at->since_start.count();
    operation.reply = tracked.reply->value;
  }
  return operation;
}

} // namespace

reply_checker::reply_checker(simulation& sim, const request_log& requests, const cluster_options& options,
                             const std::string& description,
                             std::function<state_machine&(replica_id)> state_of)
    : sim_(sim), requests_(requests),
      initial_state_(checked_factory(options.make_state, "option make_state")()),
      invariant_(options.invariant), check_(options.check), state_of_(std::move(state_of)) {
  if (has_custom_state() || options.on_start)
    sim_.registration().report_crashes(description.empty() ? sim_.describe_run() : description);
  if (has_custom_state()) {
    sim_.trace().note("state_machine", "custom");
  } else if (sim_.trace().recorder() &&
             serialize(*initial_state_) != serialize(*actors::make_key_value_store())) {
    sim_.trace().note("state_machine",
                      "has initial keys"); // the tools would replay the log on an empty store
  }
}

bool reply_checker::throws_on_purpose() const { return class_of(*initial_state_) == typeid(throwing_store); }

bool reply_checker::has_custom_state() const {
  return class_of(*initial_state_) != typeid(actors::key_value_store) && !throws_on_purpose();
}

history::operations reply_checker::history() const {
  history::operations result;
  history::unmodelled_keys unmodelled;
  for (const auto& tracked : requests_.all)
    unmodelled.add(tracked.command);
  for (const auto& tracked : requests_.all) {
    auto operation = history::from_command(tracked.command);
    if (!operation || unmodelled.contains(operation->key) || tracked.outcome == outcome::no_effect)
      continue;
    operation->client = to_string(tracked.client);
    operation->id = tracked.mid;
    operation->call_time = tracked.sent_at.since_start.count();
    if (tracked.replied_at)
      history::record_reply(*operation, tracked.replied_at->since_start.count(), tracked.reply->value);
    result.push_back(std::move(*operation));
  }
  if (class_of(*initial_state_) == typeid(void))
    return result;
  if (auto* const initial = dynamic_cast<actors::key_value_store*>(initial_state_.get()))
    history::add_initial_puts(result, "make_state", [&](const std::string& key) {
      return initial->read({"GET", key}, {});
    });
  return result;
}

std::vector<std::string> reply_checker::verify(const search& find_violations) const {
  sim_.loop().check_may_run();
  sim_.loop().run_until_idle();
  auto found = find_violations_or_exception(find_violations);
  sim_.trace().violations(found);
  sim_.trace().flush();
  return found;
}

/// Records the violation as an effect of the request, which a replay finds long after that. Returns it as one
/// printable line, whatever it quotes of an exception, an invariant or a reply.
std::string reply_checker::trace_with_cause(std::string violation, const request_id& request) const {
  violation = printable(violation, violation.size());
  const auto found = requests_.records.find(request.mid);
  const trace::context_scope cause(found == requests_.records.end() ? trace::context{} : found->second);
  sim_.trace().violations({violation});
  return violation;
}

std::vector<std::string> reply_checker::find_violations_or_exception(const search& find_violations) const {
  const event_loop::caller_scope scope(sim_.loop());
  std::string reason = "an unknown exception";
  request_id current;
  try {
    return find_violations(current);
  } catch (const std::exception& error) {
    reason = error.what();
  } catch (...) { // NOLINT(bugprone-empty-catch): it keeps the default reason
  }
  return violations_after("state machine does not throw: " + reason, current);
}

std::vector<std::string> reply_checker::violations_after(std::string cause, const request_id& request) const {
  auto result = sim_.violations();
  result.insert(result.begin(), trace_with_cause(std::move(cause), request));
  return result;
}

std::vector<replay::observation> reply_checker::observations() const {
  return requests_.all | std::views::transform(observation_of) | std::ranges::to<std::vector>();
}

std::vector<std::string> reply_checker::check_replay(const replay::recorded_run& run, request_id& current,
                                                     explanation explain) const {
  auto result = sim_.violations();
  current = {};
  const auto replayed = run.make_state();
  auto mismatches = replay::check(run.observations, run.log, *replayed, &current, run.versions);
  if (auto cause = explain && !mismatches.empty() && result.empty() ? explain(run) : std::nullopt)
    mismatches = {std::move(*cause)};
  for (auto& violation : mismatches)
    result.push_back(trace_with_cause(std::move(violation.text), violation.request));
  current = {};
  if (result.empty() && run.has_final_state)
    if (auto violation = compare_with_replay(*replayed))
      result.push_back(std::move(*violation));
  return result;
}

bool reply_checker::has_given_class(const replay::recorded_run& run) const {
  const auto machine = run.make_state();
  const auto* const typed = initial_state_->as_typed();
  return class_of(*machine) == class_of(*initial_state_) &&
         (!typed || typed::basic_machine::running(*machine, typed->described()));
}

state_invariant reply_checker::invariant_for(const replay::recorded_run& run) const {
  if (!invariant_ || !has_given_class(run))
    return nullptr;
  return [this](state_machine& checked) { return invariant_(checked); };
}

std::optional<replay::violation> reply_checker::check_steps(const replay::recorded_run& run,
                                                            request_id& current) const {
  return check_ && has_given_class(run) ? replay::check_steps(run, check_, current) : std::nullopt;
}

/// The replicas apply an entry at almost the same real time, and so do the instances of `check_machine`. Only
/// a comparison between the two shows the use of a coarse clock.
std::optional<std::string> reply_checker::compare_with_replay(state_machine& replayed) const {
  const auto entries = sim_.committed().size();
  for (const auto id : sim_.ids()) {
    const auto& host = sim_.at(id);
    if (!host.actors() || host.is_router_held() || host.actors()->core().commit_index().value != entries)
      continue;
    if (troupe::checksum(state_of_(id)) == troupe::checksum(replayed))
      break; // the others agree with this one
    return fmt::format(
        "state matches the log: {} has applied {} entries, and differs from a later replay of them",
        to_string(id), entries);
  }
  return std::nullopt;
}

} // namespace troupe::testkit
