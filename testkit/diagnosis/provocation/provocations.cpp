// The scripts that `diagnose` plays. Each begins with a leader and some keys, and ends with a get of each
// key.

#include "testkit/diagnosis/provocation/steps.hpp"

#include <algorithm>
#include <array>

namespace troupe::diagnosis {

namespace {

using namespace steps;

// ---- old leaders

void late_append(provoker& run) {
  begin(run);
  run.network("{old_leader} is cut off, and its appends are delayed", [&](const auto& item) {
    return !involves(item, run.old_leader)                            ? deliver
           : item.from == run.old_leader && item.part == role::append ? hold
                                                                      : drop;
  });
  run.put(run.old_leader, 1);
  await_new_leader(run);
  run.wait(2);
  run.network("the appends of {old_leader} arrive, but it gets none", [&](const auto& item) {
    return item.to == run.old_leader && item.part == role::append ? drop : deliver;
  });
  run.wait(1);
}

void deposed_leader(provoker& run) {
  begin(run);
  cut_off_old_leader(run);
  await_new_leader(run);
  run.write(1);
  run.wait(0.01);
  run.get(run.old_leader, 1);
  run.wait(1);
  run.put(run.old_leader, 2);
  run.wait(1);
  run.network("{old_leader} hears the others, but is not heard",
              [&](const auto& item) { return item.from == run.old_leader ? drop : deliver; });
  run.wait(2.5);
}

/// The old leader does not miss its majority for long, because the others elect as soon as they are asked.
void sudden_successor(provoker& run) {
  begin(run);
  run.network("{follower} and {old_leader} lose touch", [&](const auto& item) {
    const bool is_cut = involves(item, run.follower) || run.candidate != no_replica;
    return involves(item, run.old_leader) && is_cut ? drop : deliver;
  });
  run.wait_until([&] { return run.candidate != no_replica; }, 3);
  cut_off_old_leader(run);
  await_new_leader(run);
  run.write(1);
  run.wait(0.01);
  run.get(run.old_leader, 1);
  run.wait(1);
}

// ---- elections

/// Holds the requests for votes until two candidates are in one term. `follower` is then the second.
void await_rivals(provoker& run) {
  begin(run);
  run.network("{old_leader} is cut off, and requests for votes are delayed", [&](const auto& item) {
    if (involves(item, run.old_leader))
      return drop;
    return item.part != role::vote_request ? deliver : item.term == run.campaigns[item.from] ? hold : drop;
  });
  run.require("two candidates in one term", [&] {
    return run.candidate != run.old_leader && std::ranges::any_of(run.campaigns, [&](const auto& other) {
             return other.first != run.candidate && other.first != run.old_leader &&
                    other.second == run.campaigns.at(run.candidate);
           });
  });
  run.then([&] { run.follower = run.candidate; });
}

void rival_candidates(provoker& run) {
  await_rivals(run);
  cut_off_old_leader(run);
  await_new_leader(run);
  run.write(1);
  run.wait(run.longest_timeout());
}

void late_rival(provoker& run) {
  await_rivals(run);
  run.network("the rival of {follower} campaigns alone", [&](const auto& item) {
    if (item.from == run.follower && item.part == role::vote_request)
      return item.term == run.campaigns[item.from] ? hold : drop;
    return involves(item, run.old_leader) || involves(item, run.follower) || may_add_idle_entries(run, item)
               ? drop
               : deliver;
  });
  await_new_leader(run);
  run.wait(0.05);
  cut_off_old_leader(run);
  run.wait(1);
  run.write(1);
}

void few_votes(provoker& run) {
  begin(run);
  run.network("appends are lost, and only the votes of {follower} arrive", [&](const auto& item) {
    return item.part == role::append || (item.part == role::vote && item.from != run.follower) ? drop
                                                                                               : deliver;
  });
  run.wait_until([&] { return run.leader != run.old_leader; });
}

void late_votes(provoker& run) {
  begin(run);
  const auto voters = std::make_shared<std::map<replica_id, std::set<replica_id>>>(); // by candidate
  run.network("{old_leader} is cut off, and votes are delayed", [=, &run](const auto& item) {
    if (item.part == role::vote)
      (*voters)[item.to].insert(item.from);
    return involves(item, run.old_leader) ? drop : item.part == role::vote ? hold : deliver;
  });
  run.require("enough votes for a candidate", [=, &run] { return (*voters)[run.candidate].size() >= 2; });
  run.then([&] { run.follower = run.candidate; });
  run.wait(0.2);
  const auto votes_meet = [&](provoker::fate outcome) {
    return [&run, outcome](const raft_message& item) {
      return involves(item, run.old_leader) || item.part == role::vote_request ? drop
             : item.part == role::vote                                         ? outcome
                                                                               : deliver;
    };
  };
  run.network("further requests for votes are lost", votes_meet(hold));
  const auto first_term = std::make_shared<std::int64_t>();
  run.then([=, &run] { *first_term = run.campaigns[run.follower]; });
  run.require(
      "a second campaign", [=, &run] { return run.campaigns[run.follower] > *first_term; }, 6);
  run.network("{follower} gets the votes of its earlier term", votes_meet(deliver));
  run.wait(1);
}

// ---- logs

void short_log(provoker& run) {
  begin(run);
  run.network("{follower} is cut off",
              [&](const auto& item) { return involves(item, run.follower) ? drop : deliver; });
  for (const int key : {1, 2}) {
    run.write(key);
    run.wait(0.3);
  }
  favour_follower(run, 6);
}

/// The candidate's log is fine when it asks for pre-votes, and the voters do not know that their newest
/// entry is committed.
void overtaken_candidate(provoker& run) {
  begin(run);
  run.network("heartbeats are lost, and entries and requests for votes are delayed", [&](const auto& item) {
    if (item.is_heartbeat || (item.from == run.old_leader && item.is_campaign()))
      return drop;
    return item.part == role::append || item.part == role::vote_request ? hold : deliver;
  });
  run.put(run.old_leader, 1);
  run.require("a campaign", [&] { return run.candidate != no_replica && run.candidate != run.old_leader; });
  run.then([&] { run.follower = run.candidate; });
  run.network("the entries reach all but {follower}", [&](const auto& item) {
    return item.from == run.follower                                            ? hold
           : item.to == run.follower || item.is_heartbeat || item.is_campaign() ? drop
                                                                                : deliver;
  });
  run.wait(0.2);
  cut_off_old_leader(run);
  await_new_leader(run);
}

void long_old_log(provoker& run) {
  begin(run);
  cut_off_pair(run);
  for (int entry = 0; entry < 5; ++entry) {
    run.put(run.old_leader, 2);
    run.pad_log(run.old_leader);
    run.wait(0.05);
  }
  await_new_leader(run);
  run.wait(0.3);
  run.write(1);
  run.wait(0.3);
  favour_follower(run, 10);
}

/// Gives the old leader an entry, and lets the majority commit others in its place.
void diverge(provoker& run) {
  run.put(run.old_leader, 2);
  run.wait(0.5);
  run.get(run.old_leader, 2);
  await_new_leader(run);
  for (const int key : {1, 3, 1})
    run.write(key);
  run.wait(1);
}

/// A leader that is elected now assumes that the pair has all of its entries, so its first appends do not
/// match.
void elect_again(provoker& run) {
  const auto term = std::make_shared<std::optional<std::int64_t>>();
  run.then([=, &run] { *term = run.leader_term; });
  run.network("the majority loses its leader", [=, &run](const auto& item) {
    const bool is_cut = involves(item, run.old_leader) != involves(item, run.follower);
    return is_cut || (item.part == role::append && item.from == run.leader && run.leader_term == *term)
               ? drop
               : deliver;
  });
  run.require("a new leader", [=, &run] { return run.leader_term != *term; });
  run.write(3);
}

/// Tells `follower` of the commit index before its log is repaired, and later reads its state.
void repair_and_read(provoker& run) {
  run.network("{follower} gets no entries, and {old_leader} sends none", [&](const auto& item) {
    const bool has_entries = item.part == role::append && !item.is_heartbeat;
    return has_entries && (item.to == run.follower || item.from == run.old_leader) ? drop : deliver;
  });
  run.wait(1);
  heal(run);
  for (int round = 0; round < 2; ++round) {
    run.wait(3);
    run.write(3);
  }
  run.wait(2);
  favour_follower(run, 25);
  run.require(
      "the election of the repaired follower", [&] { return run.leader == run.follower; }, 0);
  run.write(3);
  run.get(run.follower, 2);
  run.wait(1);
}

void conflicting_follower(provoker& run) {
  begin(run);
  cut_off_pair(run);
  diverge(run);
  elect_again(run);
  repair_and_read(run);
}

void conflicting_leader(provoker& run) {
  begin(run);
  cut_off_old_leader(run);
  run.then([&] { run.follower = run.old_leader; });
  diverge(run);
  repair_and_read(run);
}

/// The followers have the last put, but do not learn that it is committed.
void early_read(provoker& run) {
  begin(run);
  run.write(1);
  run.network("{old_leader} is cut off, and the appends of its successor are delayed", [&](const auto& item) {
    return involves(item, run.old_leader) ? drop : item.part == role::append ? hold : deliver;
  });
  await_new_leader(run);
  run.get(run.leader, 1);
  run.wait(0.1);
  cut_off_old_leader(run);
  run.wait(1);
}

/// A follower that cuts its log at every append loses the put.
void overtaken_append(provoker& run) {
  begin(run);
  const auto last_held = std::make_shared<std::uint64_t>();
  run.network("appends are delayed", [=](const auto& item) {
    if (item.part == role::append)
      *last_held = std::max(*last_held, item.serial);
    return item.part == role::append ? hold : deliver;
  });
  run.put(run.old_leader, 2);
  run.wait_until([=] { return *last_held > 0; }, 1);
  run.wait(0.02);
  run.network("later appends overtake them",
              [=](const auto& item) { return item.serial <= *last_held ? hold : deliver; });
  run.write(1);
  run.network("the delayed appends arrive, and {old_leader} is cut off", [=, &run](const auto& item) {
    return item.serial > *last_held && involves(item, run.old_leader) ? drop : deliver;
  });
  await_new_leader(run);
  run.write(3);
}

// ---- merging entries, and committing them

delayed acks() {
  return {"acknowledgements", [](const raft_message& item) { return item.part == role::append_ack; }};
}

void deliver_only_acks(provoker& run) {
  run.network("only acknowledgements arrive",
              [](const auto& item) { return item.part == role::append_ack ? deliver : drop; });
}

/// Gives A and B entries that the next leader lacks.
void leave_tail(provoker& run, int length) {
  begin(run);
  connect_only(run, "AB");
  send_puts(run, length);
  run.wait(0.5);
  elect(run, "CDE", "CDE");
}

void long_tail(provoker& run) {
  leave_tail(run, 6);
  heal(run);
  run.wait(1);
  run.write(1);
  run.wait(0.5);
  reveal_logs(run);
}

/// The third leader assumes that A and B have its entries. Heartbeats would correct that too early.
void mismatched_append(provoker& run) {
  leave_tail(run, 8);
  connect_only(run, "CDE");
  run.write(1);
  run.wait(0.1);
  elect(run, "CDE", "CDE");
  run.network("{A} and {B} get no heartbeats", [&](const auto& item) {
    return item.is_heartbeat && run.is_among(item.to, "AB") ? drop : deliver;
  });
  run.write(2);
  run.wait(1);
  reveal_logs(run);
}

void hollow_majority(provoker& run) {
  leave_tail(run, 5);
  connect_only(run, "ABCDE", acks());
  run.wait(0.3);
  connect_only(run, "", acks());
  send_puts(run, 5);
  deliver_only_acks(run);
  run.wait(1);
}

void inherited_entry(provoker& run) {
  begin(run);
  connect_only(run, "AB");
  send_puts(run, 1);
  run.wait(0.5);
  elect(run, "B", "BCD");
  connect_only(run, "BCD");
  run.wait(1.5);
  run.write(2);
}

void returning_leader(provoker& run) {
  begin(run);
  const auto term = std::make_shared<std::optional<std::int64_t>>();
  const delayed old_acks{"this term's acknowledgements", [=](const raft_message& item) {
                           return item.part == role::append_ack && item.term == *term;
                         }};
  run.then([=, &run] { *term = run.leader_term; });
  connect_only(run, "AB");
  send_puts(run, 8);
  connect_only(run, "AB", old_acks);
  send_puts(run, 1);
  elect(run, "CDE", "CDE", old_acks);
  connect_only(run, "ACDE", old_acks);
  run.write(1);
  run.wait(0.5);
  elect(run, "A", "ACDE", old_acks);
  connect_only(run, "AC", old_acks);
  send_puts(run, 8);
  run.network("{A} reaches only {C}, and gets the replies of its earlier term", [=, &run](const auto& item) {
    return old_acks.test(item) || is_within(run, item, "AC") ? deliver : drop;
  });
  send_puts(run, 1);
  run.wait(1);
}

void slow_acks(provoker& run) {
  begin(run);
  connect_only(run, "ABCDE", acks());
  send_puts(run, 2);
  run.wait(0.4);
  connect_only(run, "", acks());
  send_puts(run, 1);
  deliver_only_acks(run);
  reveal_logs(run);
}

void asked_follower(provoker& run) {
  begin(run);
  run.network("{B} hears nothing", [&](const auto& item) {
    return item.to == run.follower || item.is_campaign() ? drop : deliver;
  });
  run.write(1);
  run.wait(0.01);
  run.get(run.follower, 1);
  run.put(run.follower, 2);
  run.wait(0.05);
  run.get(run.leader, 2);
  run.wait(0.05);
  run.write(2);
  run.wait(0.7);
  run.get(run.leader, 2);
  run.wait(0.1);
}

// ---- timers and terms

void old_heartbeats(provoker& run) {
  begin(run);
  connect_only(run, "ACDE");
  run.require("a campaign", [&] { return run.timed_out.contains(run.follower); });
  run.network("{B} hears {A}, but is not heard",
              [&](const auto& item) { return item.from == run.follower ? drop : deliver; });
  run.wait(4 * run.longest_timeout());
  run.network("only requests for votes are lost",
              [](const auto& item) { return item.is_campaign() ? drop : deliver; });
  run.wait(2.5);
}

void hopeless_candidates(provoker& run) {
  begin(run);
  connect_only(run, "AB");
  send_puts(run, 1);
  run.wait(0.5);
  run.network(
      "only {B} gets messages: the requests for votes of replicas with shorter logs", [&](const auto& item) {
        return item.is_campaign() && item.to == run.follower && item.from != run.old_leader ? deliver : drop;
      });
  for (int round = 0; round < 5; ++round) {
    run.wait(run.longest_timeout());
    run.put(run.old_leader, 1);
  }
}

/// E's log is short, so its request raises the voters' term and leaves their votes free.
void old_candidate(provoker& run) {
  begin(run);
  connect_only(run, "ABCD");
  run.write(1);
  run.wait(0.1);
  const auto term = std::make_shared<std::optional<std::int64_t>>();
  const auto has_overtaken = std::make_shared<bool>();
  run.network("{B} and {E} hear nothing, and a request of {E} overtakes an older one of {B}",
              [=, &run](const auto& item) {
                if (item.part != role::vote_request)
                  return is_within(run, item, "ACD") ? deliver : drop;
                if (item.from == run.follower && !*term)
                  *term = item.term;
                if (item.from == run.follower && item.term == *term)
                  return hold;
                *has_overtaken |= *term && item.term > *term && run.is_among(item.from, "E");
                return *has_overtaken && run.is_among(item.from, "E") ? deliver : drop;
              });
  run.require(
      "candidates in two terms", [=] { return *has_overtaken; }, 4 * run.longest_timeout());
  run.wait(0.1);
  run.network("the older request arrives", [=](const auto& item) {
    return item.part == role::vote_request && item.term == *term ? deliver : drop;
  });
  run.wait(0.5);
}

void lost_entries(provoker& run) {
  begin(run);
  run.network("entries are lost", [](const auto& item) {
    return item.part == role::append && !item.is_heartbeat ? drop : deliver;
  });
  send_puts(run, 5);
  run.wait(0.2);
  heal(run);
  run.wait(1.5 * run.longest_timeout());
  for (const int key : {1, 2, 3}) {
    run.put(run.leader, key);
    run.wait(0.5 * run.longest_timeout());
  }
}

// ---- scripts that look for no particular bug

/// Gives B each entry once, so that even a follower that merges badly has the right log.
void write_calibration(provoker& run) {
  begin(run);
  connect_only(run, "AB");
  for (int put = 0; put < 3; ++put) {
    send_puts(run, 1);
    run.wait(0.15);
  }
  reveal_logs(run);
  reveal_logs(run);
  for (int term = 0; term < 2; ++term) {
    elect(run, "ABCDE", "ABCDE");
    heal(run);
    run.write(1);
    connect_only(run, "");
    send_puts(run, 3);
    heal(run);
    run.write(2);
    run.wait(0.7);
    run.network("only appends arrive",
                [](const auto& item) { return item.part == role::append ? deliver : drop; });
    send_puts(run, 1);
    reveal_logs(run);
  }
}

void write_shuffle(provoker& run) {
  constexpr int phases = 30;
  constexpr double share_in_touch = 0.65;
  constexpr auto roles = static_cast<std::uint64_t>(role::other) + 1;
  auto& rng = run.rng();
  begin(run);
  for (int phase = 0; phase < phases; ++phase) {
    std::string group = "ABCDE";
    std::erase_if(group, [&](char) { return !rng.bernoulli(share_in_touch); });
    const auto slow = static_cast<role>(rng.below(roles));
    connect_only(run, group,
                 rng.bernoulli(0.5) ? delayed{}
                                    : delayed{"messages of the role " + std::string(to_string(slow)),
                                              [=](const raft_message& item) { return item.part == slow; }});
    send_puts(run, static_cast<int>(rng.below(4)));
    run.then([&run, id = rng.below(5)] { run.follower = {static_cast<std::uint16_t>(id)}; });
    run.get(run.follower, static_cast<int>(1 + rng.below(3)));
    run.wait(rng.bernoulli(0.5) ? 0.3 : 2);
  }
}

constexpr auto provocations = std::to_array<provocation>({
    {"rival-candidates", "two candidates of one term ask at the same time", rival_candidates},
    {"late-append", "an old leader's appends arrive in the next term", late_append},
    {"early-read", "a leader is cut off just after a put, and its successor gets a get at once", early_read},
    {"conflicting-follower", "a follower's entry is replaced, and that follower leads later",
     conflicting_follower},
    {"short-log", "a follower misses puts, and campaigns first", short_log},
    {"deposed-leader", "a leader is cut off, and still gets requests", deposed_leader},
    {"few-votes", "candidates get one vote in each term", few_votes},
    {"late-rival", "a second candidate's requests arrive after the first has won", late_rival},
    {"late-votes", "votes arrive when their candidate is in its next term", late_votes},
    {"overtaken-candidate", "an entry reaches the voters just before a candidate's request",
     overtaken_candidate},
    {"long-old-log", "a candidate has a longer log than the voters, but an older one", long_old_log},
    {"conflicting-leader", "a leader's entry is replaced, and it leads again later", conflicting_leader},
    {"sudden-successor", "a leader is replaced just after it has heard from a majority", sudden_successor},
    {"overtaken-append", "an append arrives after a later one", overtaken_append},
    {"long-tail", "few entries replace many, and then all campaign", long_tail},
    {"mismatched-append", "an append follows an entry in whose place two followers have another",
     mismatched_append},
    {"slow-acks", "replies arrive after the leader's log has grown", slow_acks},
    {"hollow-majority", "followers with old entries answer a new leader's heartbeat", hollow_majority},
    {"inherited-entry", "a leader copies an older term's entry to a bare majority", inherited_entry},
    {"returning-leader", "a leader returns with another log, and gets replies of its first term",
     returning_leader},
    {"asked-follower", "a follower that lags gets requests", asked_follower},
    {"lost-entries", "the first appends of several puts are lost", lost_entries},
    {"old-heartbeats", "a candidate hears a leader of an older term", old_heartbeats},
    {"hopeless-candidates", "the only replica that could win keeps refusing the others", hopeless_candidates},
    {"old-candidate", "a request for votes arrives after one of a higher term", old_candidate},
});

} // namespace

std::span<const provocation> all_provocations() { return provocations; }

const provocation calibration{"calibration", "followers campaign with uncommitted entries",
                              write_calibration};
const provocation shuffle{"shuffle", "random groups are in touch, and random messages are delayed",
                          write_shuffle};

} // namespace troupe::diagnosis
