#include "testkit/check/trace/actor_paths.hpp"

#include "testkit/check/trace/requests.hpp"
#include "testkit/trace/actor_records.hpp"

#include <algorithm>
#include <utility>

namespace troupe::trace {

namespace {

/// The causes of a step in another path can be as long as the run, for example those of a periodic timer.
constexpr std::size_t max_borrowed_steps = 12;

bool is_client_request(const trace_record& record) {
  return is_client_id(record.from_replica) && (record.outcome == "request" || record.outcome == "message");
}

/// The last attempt before this one that was committed, or null.
const submission* earlier_commit(const submission& retry) {
  const auto* earlier = retry.repeats;
  while (earlier && !earlier->commit)
    earlier = earlier->repeats;
  return earlier;
}

} // namespace

actor_paths::actor_paths(const timeline& run) : run_(run) {
  if (!run.has_user_actors())
    return;
  for (const auto& record : run.records()) {
    if (record.kind == event_kind::actor) {
      add_handling(record);
    } else if (record.kind == event_kind::network ? is_client_id(record.from) : record.type == "submitted") {
      add_submission(record);
    } else if (record.event == "violation") {
      if (const auto* const cause = place_of(run.cause_of(record)))
        add({cause->path, {&record, cause->step.record}});
    }
  }
  add_commits();
  const auto position = [](const path_step& step) {
    return std::pair(step.record, step.submitted ? step.submitted->index : 0);
  };
  for (auto& path : paths_) {
    std::ranges::sort(path, {}, position);
    path.erase(std::ranges::unique(path, {}, position).begin(), path.end());
  }
}

const actor_paths::place* actor_paths::place_of(const trace_record* record) const {
  const auto found = places_.find(record);
  return found == places_.end() ? nullptr : &found->second;
}

void actor_paths::add_handling(const trace_record& record) {
  const auto* const cause = run_.cause_of(record);
  const auto* previous = place_of(cause);
  const auto mid =
      record.mid.empty() && cause && cause->kind == event_kind::network ? cause->mid : record.mid;
  if (!mid.empty() && first_replies_.try_emplace(mid, &record).second)
    if (const auto answered = by_mid_.find(mid); answered != by_mid_.end()) {
      answered->second->answer = &record;
      previous = place_of(answered->second->sending);
    }
  place next{previous ? previous->path : paths_.size(),
             {&record, previous ? previous->step.record : nullptr}};
  if (is_client_id(record.replica)) {
    const bool is_helper = previous && record.outcome == "start"; // it continues the path of its spawner
    next.path =
        clients_.try_emplace({record.replica.view(), record.to.view()}, is_helper ? next.path : paths_.size())
            .first->second;
  } else {
    next.client_request = is_client_request(record) ? &record : previous ? previous->client_request : nullptr;
  }
  add(next);
}

/// A stale read and a call such as `with_state` have no `network` record.
void actor_paths::add_submission(const trace_record& record) {
  const auto* const call = place_of(run_.cause_of(record));
  if (!call || call->step.record->kind != event_kind::actor)
    return;
  const bool is_sent = record.kind == event_kind::network;
  const auto content = parse(record.content);
  const auto& listed = content["list"].items;
  const auto& mid = is_sent || listed.empty() ? record.mid.str() : listed.front()["id"]["MID"].text;
  if (mid.empty() || by_mid_.contains(mid))
    return;
  auto& added = submissions_.emplace_back(mid, call->step.record, &record, call->client_request);
  by_mid_.emplace(added.mid, &added);
  if (added.client_request && is_sent)
    added.repeats = std::exchange(latest_[{added.client_request, added.call->text.view()}], &added);
  add({call->path, {&record, added.call, &added}, added.client_request});
}

void actor_paths::add(const place& next) {
  if (next.path == paths_.size())
    paths_.emplace_back();
  auto& path = paths_[next.path];
  path.push_back(next.step);
  const auto* cause = place_of(next.step.previous);
  for (auto left = max_borrowed_steps; left > 0 && cause && cause->path != next.path; --left) {
    path.emplace_back(cause->step).is_borrowed = true;
    cause = place_of(cause->step.previous);
  }
  places_.emplace(next.step.record, next);
}

void actor_paths::add_commits() {
  for_each_commit(run_, [this](const trace_record& record, const value& entry) {
    const auto found = by_mid_.find(entry["payload"]["id"]["MID"].text);
    if (found == by_mid_.end() || found->second->commit) // a node applies only the first entry of a MID
      return;
    auto& committed = *found->second;
    committed.commit = &record;
    committed.index = entry["index"].number();
    paths_[places_.at(committed.sending).path].push_back({&record, committed.sending, &committed});
  });
}

const actor_path* actor_paths::find(const trace_record& record) const {
  const auto* const subject = record.event == "violation" ? run_.cause_of(record) : &record;
  const auto* found = place_of(subject);
  if (!found && subject)
    found = place_of(first_record_of(subject->mid));
  return found ? &paths_[found->path] : nullptr;
}

const trace_record* actor_paths::first_record_of(std::string_view mid) const {
  if (const auto submitted = by_mid_.find(mid); submitted != by_mid_.end())
    return submitted->second->sending;
  const auto reply = first_replies_.find(mid);
  return reply == first_replies_.end() ? nullptr : reply->second;
}

std::vector<const submission*> actor_paths::duplicates() const {
  std::vector<const submission*> found;
  for (const auto& submitted : submissions_)
    if (submitted.commit && earlier_commit(submitted))
      found.push_back(&submitted);
  return found;
}

std::string describe_submission(const path_step& step) {
  const auto& submitted = *step.submitted;
  if (step.record == submitted.commit)
    return fmt::format("{} is committed as entry {}", submitted.mid, submitted.index);
  return fmt::format("submitted as {}{}", submitted.mid,
                     submitted.repeats ? fmt::format(", a retry of {}", submitted.repeats->mid) : "");
}

std::string describe_duplicate(const submission& retry) {
  const auto& first = *earlier_commit(retry);
  return fmt::format("{} as entry {} ({}), and {} as entry {}, for {}: {}", first.mid, first.index,
                     first.answer ? message_of(*first.answer) : "no reply", retry.mid, retry.index,
                     retry.client_request->from, message_of(*retry.call));
}

} // namespace troupe::trace
