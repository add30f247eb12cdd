#include "testkit/diagnosis/rules/shared.hpp"

#include "protocol/quote.hpp"
#include "testkit/diagnosis/grades.hpp"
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
        return item.part != role::append && item.is_delivered() && run.proposes(item, put);
      });
  return forwarded > (request.attempts.size() == 1 ? 1 : 0) ||
         std::any_of(request.attempts.begin(), request.attempts.end() - 1, was_kept);
}

/// The value of an earlier put that may have taken effect again behind `latest`; empty if there is none.
std::string repeated_value(const checked_run& run, put_index latest, const message& answer) {
  const auto term = run.tree.term_led_by(answer.from, answer.sent);
  for (auto put = latest; put-- > 0;)
    if (const auto& request = *run.observed.puts[put];
        request.key == run.observed.puts[latest]->key && request.ok() &&
        (may_be_repeated(run, put, answer.sent) || (term && run.tree.indexes_of(put, *term).size() > 1)))
      return request.value;
  return {};
}

/// What a message is for.
struct message_purpose {
  std::string name;
  /// How to send fewer of its kind; empty for an acknowledgement. No remedy lets a request wait, because
  /// those for latency would undo that.
  std::string_view remedy;
  bool serves_request = false;
};

/// What has made a leader send a message. A later one takes precedence.
enum class occasion { none, answered_put, commit, get, waiting_put };

/// Finds the occasion of each message, in the order of sending.
class occasion_finder {
 public:
  explicit occasion_finder(const raft_run& run)
      : run_(run.observed), was_sent_(run_.replicas, std::vector<bool>(run_.puts.size())) {
    const auto has_heard_peer = [&](const message& ok, instant since) {
      return !run.arrived_between(ok.from, since, ok.sent).empty();
    };
    for (const auto& request : run_.operations)
      if (const auto* ok = request.ok(); ok && request.is_put)
        commits_.emplace(ok->from, ok->sent);
      else if (ok && has_heard_peer(*ok, request.attempts.back().request.arrival))
        gets_.emplace(ok->from, request.attempts.back().request.arrival);
  }

  occasion next(const raft_message& item) {
    auto found = follows(gets_, item)                                 ? occasion::get
                 : follows(commits_, item) && item.body->puts.empty() ? occasion::commit
                                                                      : occasion::none;
    for (const auto put : item.body->puts) {
      const auto* ok = run_.puts[put]->ok();
      if (!was_sent_[item.to.value][put])
        found = std::max(found, ok && ok->sent + at_once < item.sent ? occasion::answered_put
                                                                     : occasion::waiting_put);
      was_sent_[item.to.value][put] = true;
    }
    return found;
  }

 private:
  using moments = std::set<std::pair<replica_id, instant>>;
  static constexpr duration at_once = 1ms;

  static bool follows(const moments& events, const raft_message& item) {
    return events.lower_bound({item.from, item.sent - at_once}) != events.upper_bound({item.from, item.sent});
  }

  const transcript& run_;
  std::vector<std::vector<bool>> was_sent_; ///< by receiver and put
  moments gets_, commits_;
};

message_purpose purpose_of(const raft_message& item, occasion reason) {
  constexpr std::string_view ask_fewer =
      "Send a request's messages at once, but only to as many followers as make a majority; replace one that "
      "does not reply. The others, however far behind, get the entries with their heartbeats, each by a "
      "timer of its own.";
  if (item.outcome == "dead")
    return {"to dead replicas",
            "Send a peer that does not reply only one append in each heartbeat interval."};
  if (reason == occasion::commit && (item.part == role::append || item.part == role::other))
    return {"that follow a commit", ask_fewer, true};
  switch (item.part) {
  case role::append:
    if (reason == occasion::waiting_put || reason == occasion::get)
      return {reason == occasion::get ? "appends that follow a get" : "appends with new puts", ask_fewer,
              true};
    if (reason == occasion::answered_put || item.is_heartbeat)
      return {item.is_heartbeat ? "heartbeats" : "appends with answered puts",
              "Send heartbeats less often, and only to a follower that has had no append meanwhile. The "
              "election timeout must still span several."};
    if (item.body->puts.empty())
      return {"appends that show no put", ask_fewer, true};
    return {"appends that repeat puts",
            "Repeat entries only after a timeout or a refusal, and then as many as fit into a message."};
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

/// Whether the run would earn full credit without most of that share of its messages.
bool would_earn_credit(const checked_run& run, share wasted) {
  constexpr double avoidable = 0.8;
  return run.scenario.benchmarks &&
         course::tier_of((1 - avoidable * wasted.value()) * static_cast<double>(run.stats.total_msgs),
                         run.scenario.benchmarks->total_msgs) < first_bad_tier;
}

} // namespace

// ---- elections

bool has_won(const raft_run& run, replica_id replica, std::int64_t term) {
  const auto found = run.candidacies.find({term, replica});
  return found != run.candidacies.end() && run.has_won(found->second);
}

std::optional<std::int64_t> term_of_ok(const raft_run& run, put_index put) {
  const auto& ok = run.origin_of(*run.observed.puts[put]->ok());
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
  return next != later.end() ? next->sent : run.shows_leaders() ? run.end() : time;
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

std::optional<operation> checked_run::find_wrong_comparison() const {
  constexpr std::int64_t key_does_not_exist = 20; // Maelstrom's error code
  const auto cas = std::ranges::find_if(observed.operations, [&](const operation& item) {
    return stats.first_failure && item.attempts.back().mid == stats.first_failure->mid;
  });
  const auto request =
      cas == observed.operations.end() ? message_body() : read_body(cas->attempts.back().request.bytes);
  if (request.type != "cas")
    return std::nullopt;
  operation get{.key = cas->key, .value = "", .attempts = cas->attempts, .is_comparison = true};
  get.attempts.back().result = attempt::answer::ok;
  if (cas->ok()) {
    get.value = request.text("from");
  } else if (read_body(get.ok()->bytes).number("code") != key_does_not_exist) {
    const auto latest = last_acknowledged(observed, cas->key, cas->first_sent());
    if (!latest || observed.puts[*latest]->value != request.text("from"))
      return std::nullopt;
    get.value = repeated_value(*this, *latest, origin_of(*get.ok()));
  }
  return get;
}

void for_each_request(const checked_run& run, const std::function<void(const operation&)>& visit) {
  std::ranges::for_each(run.observed.operations, visit);
  if (run.wrong_comparison)
    visit(*run.wrong_comparison);
}

const candidacy* deciding_leader(const raft_run& run, const operation& request) {
  const auto* origin = request.ok() ? &run.origin_of(*request.ok()) : nullptr;
  return origin == request.ok() ? answering_leader(run, request)
                                : run.leadership_of(origin->from, origin->sent);
}

std::vector<evidence_item> quote_answer(const raft_run& run, const operation& request, std::string remark) {
  const auto& origin = run.origin_of(*request.ok());
  std::vector evidence{decision(origin, std::move(remark))};
  if (&origin != request.ok())
    evidence.push_back(sending(*request.ok(), "passes that answer on"));
  return evidence;
}

std::vector<stale_answer> stale_answers(const checked_run& run) {
  std::vector<stale_answer> found;
  for_each_request(run, [&](const operation& get) {
    const auto missed = missed_by(run, get);
    const auto* reader = missed ? deciding_leader(run, get) : nullptr;
    if (const auto* writer = reader ? deciding_leader(run, *run.observed.puts[*missed]) : nullptr)
      found.push_back({get, *missed, *reader, *writer});
  });
  return found;
}

finding word_stale(const raft_run& run, rule broken, const stale_answer& stale, const std::string& reason) {
  const auto& put = *run.observed.puts[stale.missed];
  auto evidence = quote_answer(run, stale.get, "answers without that put");
  evidence.insert(evidence.begin(),
                  {sending(run.origin_of(*put.ok()), fmt::format("acknowledges the put of {} in term {}",
                                                                 quote_start(put.value), stale.writer.term)),
                   arrival(stale.get.attempts.back().request, "is asked for that key")});
  const auto answer = stale.get.is_comparison
                          ? "a cas without"
                          : fmt::format("a get with {} instead of", quote_start(stale.get.value));
  return {broken, stale.reader.replica,
          fmt::format("{}, as the leader of term {}, answered {} {}, {}.", to_string(stale.reader.replica),
                      stale.reader.term, answer, quote_start(put.value), reason),
          std::move(evidence), put.key};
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
  if (!run.known.doubts.empty()) // a doubt arises only from replies
    return false;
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

finding break_down_messages(const checked_run& run) {
  tally<std::string_view> remedies{{describe(rule::needless_messages).remedy, 0}};
  auto remedies_for_waste = remedies; // these are easier to follow
  std::size_t requests = 0;           // all messages but acknowledgements
  tally<std::string> counts;
  std::map<std::string, const raft_message*> examples;
  occasion_finder occasions(run);
  for (const auto& item : run.messages) {
    const auto [purpose, remedy, serves_request] = purpose_of(item, occasions.next(item));
    if (!remedy.empty()) {
      ++remedies[remedy];
      remedies_for_waste[remedy] += serves_request ? 0 : 1;
      ++requests;
    }
    ++counts[purpose];
    examples.emplace(purpose, &item);
  }
  const auto usual = *most_frequent(counts);
  const auto easiest = *most_frequent(remedies_for_waste);
  return {rule::needless_messages,
          no_replica,
          fmt::format("The {} messages for {} include {}.", run.messages.size(),
                      count_of(run.observed.puts.size(), "put"), largest_of(counts)),
          {sending(*examples[usual], fmt::format("sends the first of {} {}", counts[usual], usual))},
          "",
          1,
          would_earn_credit(run, {remedies_for_waste[easiest], requests}) ? easiest
                                                                          : *most_frequent(remedies)};
}

} // namespace troupe::diagnosis::rules
