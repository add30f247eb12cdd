// Behaviour that Raft allows, but that costs a grade.

#include "testkit/diagnosis/checks.hpp"
#include "testkit/diagnosis/statistics.hpp"

namespace troupe::diagnosis {

namespace {

using namespace std::chrono_literals;

// ---- loops of retries

/// The rejections of one kind, of the requests that got many of them.
struct retry_loops {
  std::size_t requests = 0;
  std::vector<const attempt*> rejections;
  std::vector<const attempt*> example; ///< those of the first such request
};

retry_loops find_loops(const transcript& run, const std::function<bool(const attempt&)>& is_wanted) {
  constexpr std::size_t min_rejections = 10;
  retry_loops loops;
  for (const auto& request : run.operations) {
    std::vector<const attempt*> own;
    for (const auto& item : request.attempts)
      if (is_wanted(item))
        own.push_back(&item);
    if (own.size() < min_rejections)
      continue;
    ++loops.requests;
    loops.rejections.insert(loops.rejections.end(), own.begin(), own.end());
    if (loops.example.empty())
      loops.example = std::move(own);
  }
  std::ranges::sort(loops.rejections, {}, [](const attempt* item) { return item->request.serial; });
  return loops;
}

/// The time during which at least one of the rejected attempts was under way.
duration time_in(const retry_loops& loops) {
  duration total{0};
  for (instant covered; const auto* item : loops.rejections) {
    total += std::max(item->reply.sent - std::max(covered, item->request.sent), duration::zero());
    covered = std::max(covered, item->reply.sent);
  }
  return total;
}

check_result report_loops(rule broken, const retry_loops& loops, std::string summary) {
  const auto& first = *loops.example.front();
  return {{{{broken,
             first.reply.from,
             std::move(summary),
             {decision(first.reply, "rejects a request"), sending(loops.example[1]->request, "tries again"),
              sending(loops.example.back()->reply,
                      fmt::format("gives rejection {} of that request", loops.example.size()))},
             "",
             loops.rejections.size()}}}};
}

// ---- elections

/// The last append that had reached the candidate, unless it has taken part in another election since.
const raft_message* last_heard(const raft_run& run, const raft_message& request) {
  const auto inputs = run.arrived_between(request.from, {}, request.sent - 1ms);
  const auto last = std::find_if(inputs.rbegin(), inputs.rend(), [](const auto* item) {
    return item->part == role::append || item->part == role::vote_request;
  });
  return last != inputs.rend() && (*last)->part == role::append ? *last : nullptr;
}

/// Whether the leader was running, and no partition kept its messages from the candidate.
bool was_reachable(const raft_run& run, const candidacy& leader, const raft_message& request, instant since) {
  const auto is_cut = [&](const raft_message& item) {
    return item.outcome == "partitioned" && (item.from == leader.replica || item.from == request.from);
  };
  return run.observed.is_running(leader.replica, request.sent) &&
         run.observed.time_awake(request.from, since, request.sent) == request.sent - since &&
         run.leadership_of(leader.replica, request.sent) == &leader &&
         std::ranges::none_of(run.sent_between(since, request.sent), is_cut);
}

/// How long a leader usually leaves a follower without an append.
duration heartbeat_interval(const raft_run& run) {
  std::map<std::pair<replica_id, replica_id>, const raft_message*> latest;
  std::vector<duration> gaps;
  for (const auto& item : run.messages)
    if (item.part == role::append)
      if (const auto* last = std::exchange(latest[{item.from, item.to}], &item);
          last && last->term == item.term)
        gaps.push_back(item.sent - last->sent);
  return percentile(gaps, 90); // puts make many gaps shorter
}

double loss_rate(const raft_run& run) {
  share lost;
  for (const auto& item : run.messages)
    if (item.is_delivered() || item.outcome == "lost")
      lost.add(!item.is_delivered());
  return lost.value();
}

// ---- repair

/// A leader's work to bring one follower up to date.
struct repair {
  duration length() const {
    return steps.empty() ? duration::zero() : steps.back()->sent - steps.front()->sent;
  }

  raft_messages steps; ///< refusals, and appends that bring old entries
  std::size_t refusals = 0;
  std::size_t entries = 0;
};

std::vector<repair> find_repairs(const raft_run& run) {
  constexpr duration old_age = 500ms;
  std::map<std::pair<replica_id, replica_id>, repair> open; // by leader and follower
  std::vector<std::vector<bool>> has(run.observed.replicas, std::vector<bool>(run.observed.puts.size()));
  std::vector<repair> all;
  for (const auto& item : run.messages) {
    std::size_t old_entries = 0;
    if (item.part == role::append && item.is_delivered())
      for (const auto put : item.body->puts) {
        old_entries += !has[item.to.value][put] && item.sent - run.first_appends[put]->sent > old_age ? 1 : 0;
        has[item.to.value][put] = true;
      }
    const bool is_refusal = item.part == role::append_refusal;
    if (!is_refusal && old_entries == 0)
      continue;
    auto& current = open[is_refusal ? std::pair(item.to, item.from) : std::pair(item.from, item.to)];
    if (!current.steps.empty() && item.sent - current.steps.back()->sent > old_age)
      all.push_back(std::exchange(current, {}));
    current.steps.push_back(&item);
    current.refusals += is_refusal ? 1 : 0;
    current.entries += old_entries;
  }
  for (auto& item : open)
    all.push_back(std::move(item.second));
  return all;
}

} // namespace

check_result check_fails_while_leaderless(const raft_run& run) {
  const auto& observed = run.observed;
  const auto loops = find_loops(observed, [&](const attempt& item) {
    return item.result == attempt::answer::fail &&
           (item.leader == no_replica || !observed.is_running(item.leader, item.reply.sent));
  });
  if (loops.requests == 0)
    return {};
  std::ptrdiff_t failures = 0;
  for (const auto& request : observed.operations)
    failures += std::ranges::count(request.attempts, attempt::answer::fail, &attempt::result) +
                (request.ok() ? 0 : 1);
  return report_loops(
      rule::fails_while_leaderless, loops,
      fmt::format("The replicas replied `fail` while they knew no live leader, for {} in all. The "
                  "retries of {} made {} of the {} failures.",
                  format_span(time_in(loops)), count_of(loops.requests, "request"), loops.rejections.size(),
                  failures));
}

check_result check_stale_redirects(const raft_run& run) {
  const auto loops =
      find_loops(run.observed, [](const attempt& item) { return item.result == attempt::answer::redirect; });
  if (loops.requests == 0)
    return {};
  tally<std::string_view> targets;
  for (const auto* item : loops.rejections)
    ++targets[item->leader == no_replica                                 ? "no leader"
              : item->leader == item->reply.from                         ? "their own sender"
              : !run.observed.is_running(item->leader, item->reply.sent) ? "a dead leader"
                                                                         : "a live replica"];
  const auto usual = *most_frequent(targets);
  return report_loops(
      rule::stale_redirects, loops,
      fmt::format("The replicas sent {} in circles for {} in all, with {} redirects, of which {} named "
                  "{}. Redirects do not count as failures, but they keep the simulator busy.",
                  count_of(loops.requests, "request"), format_span(time_in(loops)), loops.rejections.size(),
                  targets[usual], usual));
}

check_result check_election_churn(const raft_run& run) {
  constexpr std::size_t min_elections = 5;
  finding found{rule::election_churn, no_replica, "", {}};
  std::vector<duration> silences;
  std::set<const candidacy*> challenged;
  for (const auto& [key, campaign] : run.candidacies) {
    const auto* heard = campaign.request ? last_heard(run, *campaign.request) : nullptr;
    const auto* leader = heard ? run.leadership_of(heard->from, heard->sent) : nullptr;
    if (!leader || !was_reachable(run, *leader, *campaign.request, heard->sent) ||
        !challenged.insert(leader).second)
      continue;
    silences.push_back(campaign.request->sent - heard->arrival);
    if (found.evidence.empty())
      found.evidence = {
          arrival(*heard, "hears from its leader " + to_string(heard->from)),
          decision(*campaign.request, fmt::format("campaigns {} later", format_span(silences.back())))};
  }
  if (silences.size() < min_elections)
    return {};
  found.count = silences.size();
  found.summary = fmt::format(
      "{} elections began although the leader was alive and not cut off. Heartbeats were up to {} "
      "apart, followers campaigned after {} to {} without one, and {:.0f} % of the messages were lost.",
      silences.size(), format_span(heartbeat_interval(run)), format_span(percentile(silences, 0)),
      format_span(percentile(silences, 100)), 100 * loss_rate(run));
  return {{{std::move(found)}}};
}

check_result check_slow_repair(const raft_run& run) {
  constexpr std::size_t min_steps = 15;
  auto repairs = find_repairs(run);
  std::erase_if(repairs,
                [](const repair& item) { return item.steps.size() < min_steps || item.length() < 1s; });
  if (repairs.empty())
    return {};
  const auto& worst = *std::ranges::max_element(repairs, {}, &repair::length);
  const auto& first = *worst.steps.front();
  const auto [leader, follower] =
      first.part == role::append ? std::pair(first.from, first.to) : std::pair(first.to, first.from);
  const auto progress = worst.entries == 0
                            ? ""
                            : fmt::format(", and got {} in {}", count_of(worst.entries, "missed put"),
                                          count_of(worst.steps.size() - worst.refusals, "append"));
  finding found{rule::slow_repair,
                leader,
                fmt::format("{} spent {} on the log of {}, which refused {}{}.", to_string(leader),
                            format_span(worst.length()), to_string(follower),
                            count_of(worst.refusals, "append"), progress),
                {},
                "",
                repairs.size()};
  for (const auto* step : {worst.steps[0], worst.steps[1], worst.steps.back()})
    found.evidence.push_back(
        sending(*step, step->part == role::append ? "sends old entries" : "refuses an append"));
  return {{{std::move(found)}}};
}

duration usual_election_timeout(const transcript& run, const protocol& known) {
  const raft_run interpreted(run, known);
  std::set<const raft_message*> seen;
  std::vector<duration> silences;
  for (const auto& [key, campaign] : interpreted.candidacies)
    if (const auto* heard = campaign.request ? last_heard(interpreted, *campaign.request) : nullptr;
        heard && seen.insert(heard).second)
      silences.push_back(campaign.request->sent - heard->arrival);
  return percentile(silences, 50);
}

} // namespace troupe::diagnosis
