// The rules about commits and reads, which the replies to clients put to the test.

#include "testkit/diagnosis/checks.hpp"

#include <algorithm>

namespace troupe::diagnosis {

namespace {

using namespace std::chrono_literals;

/// The last proof until then that the replica had the put, or null.
const possession* possession_of(const raft_run& run, replica_id replica, put_index put, instant time) {
  const auto& held = run.possessions[replica.value];
  const auto sent = [](const possession& item) { return item.proof->sent; };
  const auto first = std::ranges::lower_bound(held, run.observed.puts[put]->first_sent(), {}, sent);
  for (auto item = std::ranges::upper_bound(held, time, {}, sent); item > first;)
    if ((--item)->includes(put))
      return &*item;
  return nullptr;
}

/// The leader that has answered a request from its own state, or null. A replica that has exchanged messages
/// of an unknown role meanwhile may only have passed on another's answer.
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

// ---- stale answers

/// Whether a put can have taken effect again after its acknowledgement, through another attempt or copy.
bool may_be_repeated(const raft_run& run, put_index put, instant until) {
  const auto& request = *run.observed.puts[put];
  const auto was_kept = [](const attempt& item) { return item.reply.sent - item.request.arrival > 5ms; };
  const auto forwarded =
      std::ranges::count_if(run.sent_between(request.first_sent(), until), [&](const auto& item) {
        return item.part == role::other && item.is_delivered() && item.body->carries(put) &&
               item.body->type != "read_ok";
      });
  return forwarded > (request.attempts.size() == 1 ? 1 : 0) ||
         std::any_of(request.attempts.begin(), request.attempts.end() - 1, was_kept);
}

/// A get that misses a put, although no order of the requests allows that.
struct stale_answer {
  const operation& get;
  put_index missed;
  const candidacy& reader;
  const candidacy& writer;
};

std::vector<stale_answer> stale_answers(const raft_run& run) {
  std::vector<stale_answer> found;
  for (const auto& get : run.observed.operations) {
    const auto* reader = get.is_put ? nullptr : answering_leader(run, get);
    const auto missed = reader ? last_acknowledged(run.observed, get.key, get.first_sent()) : std::nullopt;
    if (!missed)
      continue;
    const auto& put = *run.observed.puts[*missed];
    const auto source = run.observed.put_of(get.value);
    const auto* older = source ? run.observed.puts[*source] : nullptr;
    const bool is_overwritten = older && older->key == get.key && older->ok() &&
                                older->ok()->sent < put.first_sent() &&
                                !may_be_repeated(run, *source, get.ok()->sent);
    if (!get.value.empty() && !is_overwritten)
      continue;
    if (const auto* writer = answering_leader(run, put))
      found.push_back({get, *missed, *reader, *writer});
  }
  return found;
}

finding describe_stale(const raft_run& run, rule broken, const stale_answer& stale,
                       const std::string& reason) {
  const auto& put = *run.observed.puts[stale.missed];
  return {broken,
          stale.reader.replica,
          fmt::format("{}, as the leader of term {}, answered a get with {} instead of {}. {}",
                      to_string(stale.reader.replica), stale.reader.term, quote_start(stale.get.value),
                      quote_start(put.value), reason),
          {sending(*put.ok(), fmt::format("acknowledges the put of {} in term {}", quote_start(put.value),
                                          stale.writer.term)),
           arrival(stale.get.attempts.back().request, "is asked for that key"),
           decision(*stale.get.ok(), "answers without that put")},
          put.key};
}

/// Whether a majority can have acknowledged any entry of the leader by then.
bool may_have_committed(const raft_run& run, const candidacy& leader, instant time) {
  std::map<replica_id, instant> reached;
  std::set<replica_id> replied{leader.replica};
  for (const auto& item : run.sent_between(leader.first_message().sent, time)) {
    if (item.from == leader.replica && !item.is_campaign() && !item.is_heartbeat && item.is_delivered()) {
      auto& earliest = reached.try_emplace(item.to, never).first->second;
      earliest = std::min(earliest, item.arrival);
    }
    if (item.to == leader.replica && item.arrival <= time && reached.contains(item.from) &&
        reached[item.from] <= item.sent && (item.part == role::append_ack || item.part == role::other))
      replied.insert(item.from);
    if (replied.size() >= run.observed.majority())
      return true;
  }
  return false;
}

/// Proves that a leader was elected with the put: no leader without it has reached it since. Null otherwise.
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

/// Whether the writer's commit index has reached the reader, which then has another reason to miss the put.
bool was_told_of_commit(const raft_run& run, const stale_answer& stale) {
  const auto& ok = *run.observed.puts[stale.missed]->ok();
  return stale.reader.replica == ok.from ||
         std::ranges::any_of(
             run.arrived_between(stale.reader.replica, ok.sent, stale.reader.first_message().sent),
             [&](const auto* item) {
               return item->part == role::append && item->from == ok.from && item->serial > ok.serial;
             });
}

/// Counts the gets whose first attempt passes the test.
std::size_t count_gets(const raft_run& run, const std::function<bool(const message&)>& test) {
  return static_cast<std::size_t>(std::ranges::count_if(run.observed.operations, [&](const operation& item) {
    return !item.is_put && item.attempts.front().request.is_delivered() &&
           test(item.attempts.front().request);
  }));
}

// ---- unchecked-commit

/// An entry that never reached a majority, and whose place a later leader has given to another.
struct replaced_entry {
  const possession* held;
  const raft_message* first_contact; ///< the first append of a later term
  const possession* replacement;
};

std::optional<replaced_entry> find_replaced(const raft_run& run, replica_id replica, put_index put,
                                            instant time) {
  if (run.observed.puts[put]->ok() || !run.first_appends[put])
    return std::nullopt;
  const auto* held = possession_of(run, replica, put, time);
  const auto term = held ? run.term_of(*held->appends.back()) : std::nullopt;
  if (!term || run.who_may_have(put, time).size() >= run.observed.majority())
    return std::nullopt;
  const auto is_of_successor = [&](const raft_message* item) {
    return item->part == role::append && run.term_of(*item) > term && !run.may_have(item->from, put, time);
  };
  const auto& all = run.possessions[replica.value];
  for (const auto* later = held; later != all.data() + all.size() && later->proof->sent < time; ++later) {
    const auto& append = *later->appends.back();
    const auto is_new = [&](put_index other) {
      return later->includes(other) && run.is_new_in_term(other, append);
    };
    if (!is_of_successor(&append) || std::ranges::none_of(append.body->puts, is_new))
      continue;
    const auto inputs = run.arrived_between(replica, held->proof->sent, append.arrival);
    const auto first = std::ranges::find_if(inputs, is_of_successor);
    return replaced_entry{held, first == inputs.end() ? &append : *first, later};
  }
  return std::nullopt;
}

/// Whether a replica has returned the value before it met a later leader. Then the replicas apply or read
/// entries early, which is another mistake.
bool was_read_before(const raft_run& run, const std::string& value, instant time) {
  return std::ranges::any_of(run.observed.operations, [&](const operation& item) {
    return !item.is_put && item.value == value && item.ok() && item.ok()->sent < time;
  });
}

breach unchecked_commit(const raft_run& run, const operation& get, put_index put,
                        const replaced_entry& entry) {
  const auto& ok = *get.ok();
  const auto value = quote_start(get.value);
  const auto successor = to_string(entry.first_contact->from);
  auto contact = arrival(*entry.first_contact, fmt::format("first hears from {}, which lacks it", successor));
  contact.shows_code = true;
  return {{rule::unchecked_commit,
           ok.from,
           fmt::format("{} has applied the put of {}, which was never committed: only {} ever had it, and a "
                       "later leader had other entries in its place.",
                       to_string(ok.from), value, list_of(run.who_may_have(put, ok.sent))),
           {sending(*entry.held->proof,
                    fmt::format("has {} in term {}", value, *run.term_of(*entry.held->appends.back()))),
            std::move(contact), decision(*entry.replacement->proof, "accepts entries of a later term"),
            sending(ok, "answers a get with " + value)},
           get.key}};
}

// ---- ack-before-majority

breach ack_before_majority(const raft_run& run, put_index put, const std::vector<replica_id>& holders) {
  const auto& request = *run.observed.puts[put];
  const auto& ok = *request.ok();
  finding found{rule::ack_before_majority,
                ok.from,
                fmt::format("{} acknowledged the put of {} when only {} of {} replicas can have had it: {}.",
                            to_string(ok.from), quote_start(request.value), holders.size(),
                            run.observed.replicas, list_of(holders)),
                {arrival(request.attempts.back().request, "gets the put")},
                request.key};
  std::set<replica_id> quoted{ok.from};
  for (const auto& item : run.sent_between(request.first_sent(), ok.sent))
    if (item.arrival <= ok.sent && item.body->carries(put) && !run.was_refused(item) &&
        quoted.insert(item.to).second)
      found.evidence.push_back(arrival(item, "gets it from " + to_string(item.from)));
  if (const auto inputs = run.arrived_between(ok.from, request.attempts.back().request.sent, ok.sent);
      !inputs.empty())
    found.evidence.push_back(arrival(*inputs.back(), "hears from " + to_string(inputs.back()->from)));
  found.evidence.push_back(decision(ok, "acknowledges the put"));
  return {std::move(found), [put](put_index lost) { return lost == put; }};
}

} // namespace

std::optional<put_index> last_acknowledged(const transcript& run, const std::string& key, instant time) {
  std::optional<put_index> last;
  for (put_index put = 0; put < run.puts.size() && run.puts[put]->first_sent() < time; ++put)
    if (const auto* ok = run.puts[put]->ok(); ok && ok->sent < time && run.puts[put]->key == key &&
                                              (!last || ok->serial > run.puts[*last]->ok()->serial))
      last = put;
  return last;
}

check_result check_ack_before_majority(const raft_run& run) {
  check_result result;
  for (put_index put = 0; put < run.observed.puts.size(); ++put) {
    const auto* ok = run.observed.puts[put]->ok();
    if (!ok)
      continue;
    ++result.occasions;
    if (const auto holders = run.who_may_have(put, ok->sent); holders.size() < run.observed.majority())
      result.breaches.push_back(ack_before_majority(run, put, holders));
  }
  return result;
}

check_result check_unchecked_commit(const raft_run& run) {
  std::multimap<std::string_view, put_index> abandoned; // by key
  for (put_index put = 0; put < run.observed.puts.size(); ++put)
    if (!run.observed.puts[put]->ok() && run.first_appends[put])
      abandoned.emplace(run.observed.puts[put]->key, put);
  check_result result;
  for (const auto& get : run.observed.operations) {
    if (get.is_put || !answering_leader(run, get))
      continue;
    for (auto [item, end] = abandoned.equal_range(get.key); item != end; ++item) {
      const bool is_returned = run.observed.puts[item->second]->value == get.value;
      if (!is_returned && result.occasions > 0) // one occasion is enough, and the search is costly
        continue;
      const auto entry = find_replaced(run, get.ok()->from, item->second, get.ok()->sent);
      result.occasions += entry ? 1 : 0;
      if (entry && is_returned && !was_read_before(run, get.value, entry->first_contact->arrival))
        result.breaches.push_back(unchecked_commit(run, get, item->second, *entry));
    }
  }
  return result;
}

check_result check_read_before_commit(const raft_run& run) {
  check_result result;
  result.occasions = count_gets(run, [&](const message& get) {
    const auto* leader = run.leadership_of(get.to, get.arrival);
    const auto& held = run.possessions[get.to.value];
    return leader && !held.empty() && held.front().proof->sent < leader->first_message().sent &&
           !may_have_committed(run, *leader, get.arrival);
  });
  for (const auto& stale : stale_answers(run)) {
    const auto* held =
        stale.writer.term < stale.reader.term ? inherited(run, stale.reader, stale.missed) : nullptr;
    if (!held || was_told_of_commit(run, stale) ||
        may_have_committed(run, stale.reader, stale.get.ok()->sent))
      continue;
    auto found =
        describe_stale(run, rule::read_before_commit, stale,
                       "It had that put in its log, but had not yet committed an entry of its own term.");
    found.evidence.insert(found.evidence.begin(),
                          {sending(*held->proof, "has stored the put"),
                           sending(stale.reader.first_message(),
                                   fmt::format("begins term {}, which it wins", stale.reader.term))});
    result.breaches.push_back({std::move(found)});
  }
  return result;
}

check_result check_read_by_deposed_leader(const raft_run& run) {
  check_result result;
  result.occasions = count_gets(run, [&](const message& get) {
    const candidacy* former = nullptr;
    const candidacy* current = nullptr;
    for (const auto& [key, leader] : run.candidacies)
      if (leader.leads_from() <= get.sent && run.has_won(leader))
        former = std::exchange(current, &leader);
    return former && former->replica == get.to && current->replica != get.to &&
           run.arrived_between(get.to, current->leads_from(), get.arrival).empty();
  });
  for (const auto& stale : stale_answers(run))
    if (stale.writer.term > stale.reader.term)
      result.breaches.push_back(
          {describe_stale(run, rule::read_by_deposed_leader, stale,
                          fmt::format("{} had replaced it, and had acknowledged that put in term {}.",
                                      to_string(stale.writer.replica), stale.writer.term))});
  return result;
}

} // namespace troupe::diagnosis
