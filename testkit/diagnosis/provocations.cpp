// The scripts that `diagnose` plays. Each begins with a leader and some keys, and ends with a get of each
// key.

#include "testkit/diagnosis/provoker.hpp"

#include <algorithm>
#include <array>

namespace troupe::diagnosis {

namespace {

using enum provoker::fate;

bool involves(const raft_message& item, replica_id replica) {
  return item.from == replica || item.to == replica;
}

// ---- common steps

void begin(provoker& run) {
  run.wait_until([&] { return run.leader != no_replica; });
  for (const int key : {1, 2, 3}) {
    run.write(key);
    run.wait(0.3);
  }
  run.wait(1);
  run.cast();
}

void cut_off_old_leader(provoker& run) {
  run.network("{old_leader} is cut off",
              [&](const auto& item) { return involves(item, run.old_leader) ? drop : deliver; });
}

void cut_off_pair(provoker& run) {
  run.network("{old_leader} and {follower} are cut off together", [&](const auto& item) {
    return involves(item, run.old_leader) == involves(item, run.follower) ? deliver : drop;
  });
}

void heal(provoker& run) { run.network("all messages arrive", {}); }

void await_new_leader(provoker& run) {
  run.wait_until([&] { return run.leader != run.old_leader; }, 25);
}

/// Gives only `follower` a chance to win. At first it alone times out. If the others refuse to vote while
/// they have a leader, they lose theirs too.
void favour_follower(provoker& run, double timeouts) {
  const auto is_rival_vote = [&](const raft_message& item) {
    return item.part == role::vote && item.to != run.follower;
  };
  run.network("{follower} gets no appends, and nobody else gets votes", [=, &run](const auto& item) {
    return is_rival_vote(item) || (item.part == role::append && item.to == run.follower) ? drop : deliver;
  });
  run.wait_until([&] { return run.leader == run.follower; }, 3);
  run.network("only {follower} gets votes, and can send appends", [=, &run](const auto& item) {
    return is_rival_vote(item) || (item.part == role::append && item.from != run.follower) ? drop : deliver;
  });
  run.wait_until([&] { return run.leader == run.follower; }, timeouts);
  heal(run);
}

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
  run.wait(2);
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
  run.wait_until([&] {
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
}

void late_rival(provoker& run) {
  await_rivals(run);
  run.network("the rival of {follower} campaigns alone", [&](const auto& item) {
    if (item.from == run.follower && item.part == role::vote_request)
      return item.term == run.campaigns[item.from] ? hold : drop;
    return involves(item, run.old_leader) || involves(item, run.follower) ? drop : deliver;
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
  run.network("{old_leader} is cut off, and votes are delayed", [&](const auto& item) {
    return involves(item, run.old_leader) ? drop : item.part == role::vote ? hold : deliver;
  });
  run.wait_until([&] { return run.candidate != no_replica && run.candidate != run.old_leader; });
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
  run.wait_until([=, &run] { return run.campaigns[run.follower] > *first_term; }, 6);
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
  run.wait_until([&] { return run.candidate != no_replica && run.candidate != run.old_leader; });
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
  run.wait_until([=, &run] { return run.leader_term != *term; });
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
});

} // namespace

std::span<const provocation> all_provocations() { return provocations; }

} // namespace troupe::diagnosis
