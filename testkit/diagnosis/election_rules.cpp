// The rules about terms and votes. Section numbers refer to the extended Raft paper.

#include "testkit/diagnosis/checks.hpp"
#include "testkit/diagnosis/name_hints.hpp"

#include <algorithm>

namespace troupe::diagnosis {

namespace {

using namespace std::chrono_literals;

bool has_won(const raft_run& run, replica_id replica, std::int64_t term) {
  const auto found = run.candidacies.find({term, replica});
  return found != run.candidacies.end() && run.has_won(found->second);
}

bool has_sent_appends(const raft_run& run, replica_id replica, std::int64_t term) {
  const auto found = run.candidacies.find({term, replica});
  return found != run.candidacies.end() && found->second.first_append;
}

/// The term in which a put was acknowledged, if a leader did that.
std::optional<std::int64_t> term_of_ok(const raft_run& run, put_index put) {
  const auto& ok = *run.observed.puts[put]->ok();
  const auto* leader = run.leadership_of(ok.from, ok.sent);
  return leader ? std::optional(leader->term) : std::nullopt;
}

// ---- double-vote

/// A vote, or a request for votes, which implies a vote for its sender.
struct ballot {
  replica_id choice() const { return request->from; }

  const raft_message* proof;
  const raft_message* request;
};

breach double_vote(const raft_run& run, const ballot& first, const ballot& second) {
  const auto voter = first.proof->from;
  const auto term = *first.request->term;
  const auto name_of = [&](const ballot& item) {
    return item.choice() == voter ? "itself" : to_string(item.choice());
  };
  const bool both_lead = has_won(run, first.choice(), term) && has_won(run, second.choice(), term);
  finding found{rule::double_vote,
                voter,
                fmt::format("{} voted for {} and for {} in term {}.", to_string(voter), name_of(first),
                            name_of(second), term),
                {}};
  for (const auto& item : {first, second}) {
    if (item.choice() != voter)
      found.evidence.push_back(arrival(*item.request, "is asked by " + name_of(item)));
    found.evidence.push_back(decision(*item.proof, item.choice() == voter
                                                       ? "campaigns, and so votes for itself"
                                                       : "votes for " + name_of(item)));
  }
  // Many replicas forget their vote when they hear from the winner.
  for (const auto* item : run.arrived_between(voter, first.proof->sent, second.proof->sent))
    if (item->part == role::append) {
      found.evidence.emplace_back(arrival(*item, "hears from " + to_string(item->from))).shows_code = true;
      break;
    }
  return {std::move(found), [=, &run](put_index put) { return both_lead && term_of_ok(run, put) == term; }};
}

// ---- leader-without-majority

/// One message from each peer whose vote the leader can have had at its first append. Any message counts
/// that is not known to be something else, if a request of this term can have reached its sender.
std::map<replica_id, const raft_message*> possible_votes(const raft_run& run, const candidacy& leader) {
  const auto until = leader.first_append->sent;
  std::map<replica_id, instant> asked;
  std::map<replica_id, const raft_message*> found;
  for (const auto& item : run.sent_between(leader.request ? leader.request->sent : until - 1s, until)) {
    if (item.from == leader.replica && (item.is_campaign() || item.part == role::other) &&
        (!item.term || item.term == leader.term)) {
      auto& earliest = asked.try_emplace(item.to, never).first->second;
      earliest = std::min(earliest, item.arrival);
    }
    if (item.to == leader.replica && item.arrival <= until && asked.contains(item.from) &&
        asked[item.from] <= item.sent && (item.part == role::vote || item.part == role::other))
      found.emplace(item.from, &item);
  }
  return found;
}

breach leader_without_majority(const raft_run& run, const candidacy& leader,
                               const std::map<replica_id, const raft_message*>& votes) {
  constexpr std::size_t max_quoted = 4;
  const auto& append = *leader.first_append;
  const bool has_asked = leader.request && leader.request->serial < append.serial;
  finding found{rule::leader_without_majority,
                leader.replica,
                fmt::format("{} acted as the leader of term {} {}.", to_string(leader.replica), leader.term,
                            has_asked ? fmt::format("with at most {} of {} votes, its own included",
                                                    votes.size() + 1, run.observed.replicas)
                                      : "without having asked for votes in that term"),
                {}};
  const auto inputs =
      run.arrived_between(leader.replica, has_asked ? leader.request->sent : instant{}, append.sent);
  for (const auto* item : inputs) {
    const auto sender = to_string(item->from);
    if (!has_asked && item->term == leader.term && found.evidence.empty())
      found.evidence.push_back(arrival(*item, "learns of that term from " + sender));
    else if (has_asked && item->part == role::vote && found.evidence.size() < max_quoted)
      found.evidence.push_back(arrival(*item, votes.contains(item->from)
                                                  ? "gets a vote from " + sender
                                                  : "gets " + sender + "'s vote for an earlier request"));
  }
  auto deed = sending(append, "acts as the leader");
  (found.evidence.empty() ? deed : found.evidence.back()).shows_code = true;
  if (leader.term > 0 && has_sent_appends(run, leader.replica, leader.term - 1)) {
    found.summary += " It had led the term before.";
    deed.shows_code = found.evidence.empty() || append.sent - found.evidence.back().at > 1ms;
  }
  if (has_asked)
    found.evidence.push_back(sending(*leader.request, "campaigns"));
  found.evidence.push_back(std::move(deed));
  return {std::move(found), [&run, &leader](put_index put) {
            const auto term = term_of_ok(run, put);
            return term && *term <= leader.term &&
                   !run.may_have(leader.replica, put, leader.first_append->sent) &&
                   run.observed.puts[put]->ok()->from != leader.replica;
          }};
}

// ---- vote-for-stale-log

/// An entry that puts a voter's log ahead of a candidate's.
struct advantage {
  const possession* held;
  put_index put;
};

/// Whether the candidate's log can end with an entry that is as new as the put, which `origin` has
/// appended first.
bool may_be_as_new(const raft_run& run, const raft_message& request, put_index put,
                   const raft_message& origin) {
  const auto term = *run.term_of(origin);
  if (run.may_have(request.from, put, request.sent))
    return true;
  for (auto later = run.candidacies.lower_bound({term, replica_id{0}}); later != run.candidacies.end();
       ++later)
    if (const auto& other = later->second;
        other.replica == request.from && other.term != request.term && other.leads_from() <= request.sent)
      return true;
  return std::ranges::any_of(run.arrived_between(request.from, {}, request.sent), [&](const auto* item) {
    if (item->part != role::append) // a snapshot need not show a value that was overwritten
      return item->part == role::other && !item->body->puts.empty() && item->sent >= origin.sent;
    if (run.was_refused(*item))
      return false;
    const auto other = run.term_of(*item);
    if (other != term)
      return !other || other > term;
    return item->from != origin.from || std::ranges::any_of(item->body->puts, [&](put_index shown) {
             return run.first_appends[shown]->serial >= origin.serial;
           });
  });
}

/// Follows values instead of indexes, which every replica counts in its own way. The voter's log ends in the
/// term of an entry that the candidate lacks, or later, and the candidate's does not end later (5.4.1).
std::optional<advantage> find_advantage(const raft_run& run, const raft_message& request, instant decided) {
  const auto& held = run.possessions[request.to.value];
  const auto later =
      std::ranges::lower_bound(held, request.arrival, {}, [](const auto& item) { return item.proof->sent; });
  if (later == held.begin())
    return std::nullopt;
  const auto& latest = *std::prev(later);
  const auto& append = *latest.appends.back();
  const auto term = run.term_of(append);
  const auto may_replace = [&](const raft_message* item) {
    return item->from != append.from
               ? item->part == role::append || (item->part == role::other && !item->body->puts.empty())
               : item->part == role::append &&
                     (run.term_of(*item) != term ||
                      (item->serial < append.serial && item->arrival > append.arrival));
  };
  const auto put = std::ranges::max(append.body->puts, {},
                                    [&](put_index each) { return run.first_appends[each]->serial; });
  const auto& origin = *run.first_appends[put];
  // A leader may discard an entry that it has not counted for a majority.
  const auto* ok = run.observed.puts[put]->ok();
  const bool is_promised =
      append.from != request.to || (ok && ok->from == request.to && ok->sent < request.arrival);
  if (!term || !is_promised || !latest.includes(put) || !run.is_new_in_term(put, append) ||
      may_be_as_new(run, request, put, origin) ||
      std::ranges::any_of(run.arrived_between(request.to, append.sent, decided), may_replace))
    return std::nullopt;
  return advantage{&latest, put};
}

breach vote_for_stale_log(const raft_run& run, const vote& cast, const advantage& ahead) {
  const auto voter = cast.grant->from;
  const auto candidate = cast.request->from;
  const auto& put = *run.observed.puts[ahead.put];
  const auto& append = *ahead.held->appends.back();
  const auto value = quote_start(put.value);
  finding found{
      rule::vote_for_stale_log,
      voter,
      fmt::format("{0} voted for {1} in term {2}, although it had the put of {3} from term {4}, and {1} "
                  "had neither that entry nor a later one.",
                  to_string(voter), to_string(candidate), *cast.request->term, value, *run.term_of(append)),
      {},
      put.key};
  if (append.from != voter)
    found.evidence.push_back(arrival(append, fmt::format("gets {} from {}", value, to_string(append.from))));
  found.evidence.push_back(append.from == voter ? sending(append, "replicates " + value)
                                                : decision(*ahead.held->proof, "accepts it"));
  const auto offers = run.arrived_between(candidate, put.first_sent(), cast.request->sent);
  if (const auto offer =
          std::ranges::find_if(offers, [&](const auto* item) { return item->body->carries(ahead.put); });
      offer != offers.end())
    found.evidence.push_back(
        arrival(**offer, fmt::format("gets {} from an old leader, and does not accept it", value)));
  found.evidence.push_back(arrival(*cast.request, "is asked by " + to_string(candidate)));
  found.evidence.push_back(decision(*cast.grant, "votes for it"));
  return {std::move(found), [=, &run](put_index lost) {
            return has_won(run, candidate, *cast.request->term) && cast.grant->is_delivered() &&
                   run.may_have(voter, lost, cast.grant->sent) &&
                   !run.may_have(candidate, lost, cast.request->sent);
          }};
}

// ---- stale-term-accepted

/// Some correct replicas tell an old leader of their term with a reply that looks like any other.
bool only_reports_term(const raft_message& ack, const raft_message& append, const term_claim& claim) {
  const bool says_yes = std::ranges::any_of(ack.matched->where, [](const auto& flag) {
    return flag.second == "true" || sounds_positive(flag.first);
  });
  const bool follows_sender = replica_named(ack.body->text("leader")) == append.from &&
                              replica_named(claim.proof->body->text("leader")) != append.from;
  const bool confirms_nothing = std::ranges::any_of(ack.body->fields, [](const field& item) {
    return item.number && *item.number <= 0 && !replica_named(item.text);
  });
  return ack.term > append.term && !follows_sender && (!says_yes || confirms_nothing);
}

breach stale_term_accepted(const raft_run& run, const raft_message& append, const raft_message& ack,
                           const term_claim& claim) {
  return {{rule::stale_term_accepted,
           ack.from,
           fmt::format("{} had taken part in term {}, and then accepted an append of term {} from {}.",
                       to_string(ack.from), claim.term, *append.term, to_string(append.from)),
           {sending(*claim.proof, fmt::format("takes part in term {}", claim.term)),
            arrival(append, fmt::format("gets an append of term {}", *append.term)),
            decision(ack, "accepts it")}},
          [&](put_index put) {
            const auto& ok = *run.observed.puts[put]->ok();
            return append.body->carries(put) && ok.from == append.from && ack.arrival <= ok.sent;
          }};
}

// ---- votes-ignored

/// The request with which a winner has begun its next campaign, if nothing can have deposed it before.
const raft_message* needless_campaign(const raft_run& run, const candidacy& winner) {
  // A replica may give up on late votes, and its timer may expire just as they arrive.
  const duration margin = 50ms + run.reply_window();
  const auto later = run.sent_between(winner.majority_at, never);
  const auto next = std::ranges::find_if(later, [&](const raft_message& item) {
    return item.from == winner.replica && (item.part != role::vote_request || item.term != winner.term);
  });
  if (next == later.end() || !next->is_campaign() || winner.majority_at - winner.request->sent > margin ||
      run.observed.time_awake(winner.replica, winner.majority_at, next->sent) < margin)
    return nullptr;
  const auto is_harmless = [&](const raft_message* item) {
    return item->part == role::vote ? !item->term || item->term == winner.term
                                    : item->part == role::other && item->sent <= winner.request->sent + 1ms;
  };
  return std::ranges::all_of(run.arrived_between(winner.replica, winner.request->sent, next->sent),
                             is_harmless)
             ? &*next
             : nullptr;
}

breach votes_ignored(const raft_run& run, const candidacy& winner, const raft_message& next) {
  finding found{rule::votes_ignored, winner.replica, "", {sending(*winner.request, "campaigns")}};
  for (const auto* grant : winner.votes)
    if (grant->arrival < next.sent)
      found.evidence.emplace_back(arrival(*grant, "gets a vote from " + to_string(grant->from))).shows_code =
          grant->arrival == winner.majority_at;
  found.summary = fmt::format("{} had {} of {} votes in term {}, its own included, but sent no append, and "
                              "campaigned again {} later.",
                              to_string(winner.replica), found.evidence.size(), run.observed.replicas,
                              winner.term, format_span(next.sent - winner.majority_at));
  found.evidence.push_back(sending(next, "campaigns again"));
  return {std::move(found)};
}

} // namespace

check_result check_double_vote(const raft_run& run) {
  std::vector<ballot> ballots;
  for (const auto& [key, campaign] : run.candidacies)
    if (campaign.request)
      ballots.push_back({campaign.request, campaign.request});
  for (const auto& [grant, request] : run.votes)
    ballots.push_back({grant, request});
  std::ranges::sort(ballots, {}, [](const ballot& item) { return item.proof->serial; });
  check_result result;
  std::map<std::pair<replica_id, std::optional<std::int64_t>>, ballot> first_ballots;
  for (const auto& item : ballots)
    if (const auto& first =
            first_ballots.try_emplace({item.proof->from, item.request->term}, item).first->second;
        first.choice() != item.choice())
      result.breaches.push_back(double_vote(run, first, item));
  for (const auto& item : run.messages)
    if (item.part == role::vote_request && item.is_delivered() && !run.votes.empty())
      if (const auto first = first_ballots.find({item.to, item.term}); first != first_ballots.end())
        result.occasions += first->second.choice() != item.from ? 1 : 0;
  return result;
}

check_result check_leader_without_majority(const raft_run& run) {
  check_result result;
  for (const auto& [key, leader] : run.candidacies) {
    if (!leader.first_append)
      continue;
    const bool is_fixed_first_leader = result.occasions++ == 0 && !leader.request;
    const auto* own = run.term_of(leader.replica, leader.first_append->sent);
    if (is_fixed_first_leader || !own || own->term != leader.term)
      continue;
    if (const auto votes = possible_votes(run, leader); votes.size() + 1 < run.observed.majority())
      result.breaches.push_back(leader_without_majority(run, leader, votes));
  }
  return result;
}

check_result check_vote_for_stale_log(const raft_run& run) {
  constexpr std::size_t enough_occasions = 100;
  check_result result;
  for (const auto& item : run.messages)
    if (item.part == role::vote_request && item.is_delivered() && !run.votes.empty() &&
        result.occasions < enough_occasions)
      if (const auto* own = run.term_of(item.to, item.arrival); own && own->term < item.term)
        result.occasions += find_advantage(run, item, item.arrival) ? 1 : 0;
  for (const auto& cast : run.votes)
    if (const auto ahead = find_advantage(run, *cast.request, cast.grant->sent))
      result.breaches.push_back(vote_for_stale_log(run, cast, *ahead));
  return result;
}

check_result check_stale_term_accepted(const raft_run& run) {
  // A correct replica may still acknowledge an append that it has accepted in the old term.
  const auto window = std::max<duration>(run.reply_window(), 100ms);
  const auto answers_stale = [&](const raft_message& ack) {
    const auto appends = run.requests_of(ack, window);
    return !appends.empty() &&
           std::ranges::all_of(appends, [&](const auto* item) { return run.is_stale(*item); });
  };
  check_result result;
  for (const auto& item : run.messages) {
    if (run.is_stale(item)) {
      auto reply = item; // one that the receiver could send at once
      std::swap(reply.from, reply.to);
      reply.sent = item.arrival;
      result.occasions += answers_stale(reply) ? 1 : 0;
    }
    if (item.part != role::append_ack || !answers_stale(item))
      continue;
    const auto appends = run.requests_of(item, window);
    const auto with_entries = std::find_if(appends.rbegin(), appends.rend(), [&](const auto* each) {
      return !each->is_heartbeat && item.sent - each->arrival <= run.reply_window();
    });
    const auto& append = with_entries != appends.rend() ? **with_entries : *appends.front();
    if (const auto& claim = *run.term_of(item.from, append.arrival - 1ns);
        !only_reports_term(item, append, claim))
      result.breaches.push_back(stale_term_accepted(run, append, item, claim));
  }
  return result;
}

check_result check_votes_ignored(const raft_run& run) {
  check_result result;
  for (const auto& [key, winner] : run.candidacies) {
    if (winner.majority_at == never || !run.has_won(winner))
      continue;
    ++result.occasions;
    if (const auto* next = winner.first_append ? nullptr : needless_campaign(run, winner))
      result.breaches.push_back(votes_ignored(run, winner, *next));
  }
  if (!result.breaches.empty()) // only a repetition counts
    result.breaches.erase(result.breaches.begin());
  return result;
}

} // namespace troupe::diagnosis
