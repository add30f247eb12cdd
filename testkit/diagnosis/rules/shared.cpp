#include "testkit/diagnosis/rules/shared.hpp"

#include "protocol/quote.hpp"
#include "testkit/diagnosis/statistics.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// Whether a put can have taken effect again after its acknowledgement, through another attempt or copy.
bool may_be_repeated(const raft_run& run, put_index put, instant until) {
  static constexpr duration prompt_rejection = 5ms;
  const auto& request = *run.observed.puts[put];
  const auto was_kept = [](const attempt& item) {
    return item.reply.sent - item.request.arrival > prompt_rejection;
  };
  const auto forwarded =
      std::ranges::count_if(run.sent_between(request.first_sent(), until), [&](const auto& item) {
        return item.part == role::other && item.is_delivered() && item.body->carries(put) &&
               item.body->type != "read_ok";
      });
  return forwarded > (request.attempts.size() == 1 ? 1 : 0) ||
         std::any_of(request.attempts.begin(), request.attempts.end() - 1, was_kept);
}

/// What a message is for, and how to send fewer of its kind. Acknowledgements have no remedy of their own.
std::pair<std::string, std::string_view> purpose_of(const raft_message& item, bool has_news) {
  if (item.outcome == "dead")
    return {"to dead replicas",
            "Send a peer that does not reply only one append in each heartbeat interval."};
  switch (item.part) {
  case role::append:
    if (item.is_heartbeat)
      return {"heartbeats", "Send heartbeats less often, and only after a pause. The election timeout must "
                            "still span several."};
    if (item.body->puts.empty())
      return {"appends that show no put",
              "Let several gets share one round of appends. Waiting for them can cost a tier for latency."};
    if (has_news)
      return {"appends with new puts",
              "Batch several puts in one append. Waiting for them can cost a tier for latency."};
    return {"appends that repeat puts",
            "Repeat entries only after a timeout or a refusal, and send all that a follower lacks at once."};
  case role::append_ack:
    return {"acknowledgements", ""};
  case role::append_refusal:
    return {"refusals of appends", describe(rule::slow_repair).remedy};
  case role::other:
    return {"of type " + quote(item.body->type), describe(rule::needless_messages).remedy};
  default:
    return {"for elections", describe(rule::election_churn).remedy};
  }
}

} // namespace

// ---- elections

bool has_won(const raft_run& run, replica_id replica, std::int64_t term) {
  const auto found = run.candidacies.find({term, replica});
  return found != run.candidacies.end() && run.has_won(found->second);
}

std::optional<std::int64_t> term_of_ok(const raft_run& run, put_index put) {
  const auto& ok = *run.observed.puts[put]->ok();
  const auto* leader = run.leadership_of(ok.from, ok.sent);
  return leader ? std::optional(leader->term) : std::nullopt;
}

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

bool has_received_term(const raft_run& run, replica_id replica, std::int64_t term, instant time) {
  const auto inputs = run.arrived_between(replica, {}, time);
  return std::any_of(inputs.rbegin(), inputs.rend(), [&](const auto* item) {
    return item->term >= term && item->part != role::pre_vote_request;
  });
}

instant next_append(const checked_run& run, instant time) {
  const auto later = run.sent_between(time, never);
  const auto next = std::ranges::find(later, role::append, &raft_message::part);
  return next == later.end() ? run.end() : next->sent;
}

// ---- logs

const possession* possession_of(const raft_run& run, replica_id replica, put_index put, instant time) {
  const auto& held = run.possessions[replica.value];
  const auto sent = [](const possession& item) { return item.proof->sent; };
  const auto first = std::ranges::lower_bound(held, run.observed.puts[put]->first_sent(), {}, sent);
  for (auto item = std::ranges::upper_bound(held, time, {}, sent); item > first;)
    if ((--item)->includes(put))
      return &*item;
  return nullptr;
}

const possession* inherited(const raft_run& run, const candidacy& leader, put_index put) {
  const auto elected = leader.first_message().sent;
  const auto* held = possession_of(run, leader.replica, put, elected);
  const auto may_replace = [&](const raft_message* item) {
    return item->part == role::append && !run.may_have(item->from, put, item->sent);
  };
  return held && std::ranges::none_of(run.arrived_between(leader.replica, held->proof->sent, elected),
                                      may_replace)
             ? held
             : nullptr;
}

std::vector<evidence_item> quote_promise(const checked_run& run, const promise& given) {
  if (!given.append)
    return {sending(*given.proof, "has committed " + run.tree.name_of(given.entry))};
  return {arrival(*given.append, "gets entries from " + to_string(given.append->from)),
          sending(*given.proof, "acknowledges them, and so " + run.tree.name_of(given.entry))};
}

std::vector<evidence_item> quote_commit(const checked_run& run, const commit& claim) {
  constexpr std::size_t max_replies = 3;
  const auto& proof = *claim.proof;
  const auto& leader = run.candidacies.at({claim.term, proof.from});
  std::vector<evidence_item> evidence;
  // Most leaders commit when a reply arrives, and show it only in their next append.
  const auto inputs = run.arrived_between(proof.from, leader.leads_from(), proof.sent);
  for (auto item = inputs.rbegin(); item != inputs.rend() && evidence.size() < max_replies; ++item)
    if ((*item)->part == role::append_ack || (*item)->part == role::append_refusal)
      evidence.push_back(handling(**item, "hears from " + to_string((*item)->from)));
  evidence.push_back(sending(proof, "has committed " + run.tree.name_of(claim.entry)));
  evidence.back().shows_code = evidence.size() == 1;
  return evidence;
}

std::function<bool(put_index)> is_between(const log_tree& tree, std::int64_t kept, const log_entry& whole) {
  return [=, &tree](put_index put) {
    const auto indexes = tree.indexes_of(put, whole.term);
    return !indexes.empty() && indexes.front() > kept && indexes.back() <= whole.index;
  };
}

std::vector<const acknowledgement*> excessive_acks(const checked_run& run, const commit& claim) {
  const auto time = claim.proof->sent;
  auto counted = run.logs.who_may_have(claim.entry, time);
  const auto ends_before = [&](const raft_message* append) {
    const auto span = run.tree.span_of(*append);
    return !span || span->end < claim.entry.index;
  };
  std::vector<const acknowledgement*> found;
  for (const auto& reply : run.logs.acks) {
    if (counted.size() >= run.observed.majority())
      break;
    if (reply.term == claim.term && reply.ack->arrival <= time &&
        reply.ack->read(position::match_index) >= claim.entry.index &&
        std::ranges::count(counted, reply.ack->from) == 0 &&
        std::ranges::all_of(reply.appends, ends_before)) {
      counted.push_back(reply.ack->from);
      found.push_back(&reply);
    }
  }
  return counted.size() >= run.observed.majority() ? found : std::vector<const acknowledgement*>();
}

// ---- answers

std::optional<put_index> last_acknowledged(const transcript& run, const std::string& key, instant time) {
  std::optional<put_index> last;
  for (put_index put = 0; put < run.puts.size() && run.puts[put]->first_sent() < time; ++put)
    if (const auto* ok = run.puts[put]->ok(); ok && ok->sent < time && run.puts[put]->key == key &&
                                              (!last || ok->serial > run.puts[*last]->ok()->serial))
      last = put;
  return last;
}

const candidacy* answering_leader(const raft_run& run, const operation& request) {
  const auto* ok = request.ok();
  const auto& last = request.attempts.back();
  if (!ok || (last.leader != no_replica && last.leader != ok->from))
    return nullptr;
  const auto meanwhile = run.sent_between(last.request.sent, ok->sent);
  const bool may_relay = last.leader == no_replica && std::ranges::any_of(meanwhile, [&](const auto& item) {
                           return item.from == last.request.to && item.from == ok->from &&
                                  item.part == role::other && item.is_delivered();
                         });
  return may_relay ? nullptr : run.leadership_of(ok->from, ok->sent);
}

std::optional<put_index> missed_by(const raft_run& run, const operation& get) {
  const auto missed =
      get.is_put || !get.ok() ? std::nullopt : last_acknowledged(run.observed, get.key, get.first_sent());
  if (!missed || get.value.empty())
    return missed;
  const auto source = run.observed.put_of(get.value);
  const auto* older = source ? run.observed.puts[*source] : nullptr;
  const bool is_overwritten = older && older->key == get.key && older->ok() &&
                              older->ok()->sent < run.observed.puts[*missed]->first_sent() &&
                              !may_be_repeated(run, *source, get.ok()->sent);
  return is_overwritten ? missed : std::nullopt;
}

std::vector<stale_answer> stale_answers(const raft_run& run) {
  std::vector<stale_answer> found;
  for (const auto& get : run.observed.operations) {
    const auto missed = missed_by(run, get);
    const auto* reader = missed ? answering_leader(run, get) : nullptr;
    if (const auto* writer = reader ? answering_leader(run, *run.observed.puts[*missed]) : nullptr)
      found.push_back({get, *missed, *reader, *writer});
  }
  return found;
}

finding word_stale(const raft_run& run, rule broken, const stale_answer& stale, const std::string& reason) {
  const auto& put = *run.observed.puts[stale.missed];
  return {broken,
          stale.reader.replica,
          fmt::format("{}, as the leader of term {}, answered a get with {} instead of {}, {}.",
                      to_string(stale.reader.replica), stale.reader.term, quote_start(stale.get.value),
                      quote_start(put.value), reason),
          {sending(*put.ok(), fmt::format("acknowledges the put of {} in term {}", quote_start(put.value),
                                          stale.writer.term)),
           arrival(stale.get.attempts.back().request, "is asked for that key"),
           decision(*stale.get.ok(), "answers without that put")},
          put.key};
}

bool any_get(const raft_run& run, const std::function<bool(const message&, put_index)>& test) {
  return std::ranges::any_of(run.observed.operations, [&](const operation& item) {
    const auto& request = item.attempts.front().request;
    const auto put = item.is_put || !request.is_delivered()
                         ? std::nullopt
                         : last_acknowledged(run.observed, item.key, request.sent);
    return put && test(request, *put);
  });
}

// ---- loops of retries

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
    loops.requests.insert(&request);
    loops.rejections.insert(loops.rejections.end(), own.begin(), own.end());
    if (loops.example.empty())
      loops.example = std::move(own);
  }
  std::ranges::sort(loops.rejections, {}, [](const attempt* item) { return item->request.serial; });
  return loops;
}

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
  finding found{broken,
                first.reply.from,
                std::move(summary),
                {decision(first.reply, "rejects a request"),
                 sending(loops.example[1]->request, "tries again"),
                 sending(loops.example.back()->reply,
                         fmt::format("gives rejection {} of that request", loops.example.size()))}};
  found.count = loops.rejections.size();
  return {{{std::move(found)}}};
}

// ---- messages

bool answers_nothing(const raft_run& run) {
  std::map<replica_id, std::int64_t> terms;
  for (const auto& item : run.messages) {
    auto& term = terms.try_emplace(item.from, item.term.value_or(0)).first->second;
    if (item.body->type != run.messages.front().body->type || item.part == role::append ||
        (item.term && *item.term - 1 > term))
      return false;
    term = item.term.value_or(term);
  }
  return std::ranges::all_of(run.observed.operations, [](const operation& item) {
    return item.attempts.front().result == attempt::answer::none;
  });
}

finding break_down_messages(const raft_run& run) {
  tally<std::string_view> remedies{{describe(rule::needless_messages).remedy, 0}};
  tally<std::string> counts;
  std::map<std::string, const raft_message*> examples;
  std::vector<std::vector<bool>> was_sent(run.observed.replicas, std::vector<bool>(run.observed.puts.size()));
  for (const auto& item : run.messages) {
    bool has_news = false;
    for (const auto put : item.body->puts) {
      has_news = has_news || !was_sent[item.to.value][put];
      was_sent[item.to.value][put] = true;
    }
    const auto [purpose, remedy] = purpose_of(item, has_news);
    if (!remedy.empty())
      ++remedies[remedy];
    ++counts[purpose];
    examples.emplace(purpose, &item);
  }
  const auto usual = *most_frequent(counts);
  return {rule::needless_messages,
          no_replica,
          fmt::format("The {} messages for {} include {}.", run.messages.size(),
                      count_of(run.observed.puts.size(), "put"), largest_of(counts)),
          {sending(*examples[usual], fmt::format("sends the first of {} {}", counts[usual], usual))},
          "",
          1,
          *most_frequent(remedies)};
}

} // namespace troupe::diagnosis::rules
