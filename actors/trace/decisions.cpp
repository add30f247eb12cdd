#include "actors/trace/decisions.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace troupe::trace {

namespace {

using raft::act;
using raft::because;

template <class Value>
struct wording {
  Value value;
  std::string_view name;
  std::string_view text;        ///< may name the fields of `raft::rationale`, and `peer`
  std::string_view source = {}; ///< "section" refers to the extended Raft paper, "thesis" to Ongaro's
};

#define TROUPE_ACT(name, text)                                                                               \
  wording<act> { act::name, #name, text }
#define TROUPE_REASON(name, source, text)                                                                    \
  wording<because> { because::name, #name, text, source }

// clang-format off
constexpr std::array acts{
    TROUPE_ACT(asks_for_pre_votes, "asks for pre-votes"),
    TROUPE_ACT(withdraws, "withdraws in favour of {peer}"),
    TROUPE_ACT(grants_pre_vote, "grants {peer} its pre-vote"),
    TROUPE_ACT(refuses_pre_vote, "refuses {peer} its pre-vote"),
    TROUPE_ACT(ignores_pre_vote, "sends {peer} an append instead of a pre-vote"),
    TROUPE_ACT(begins_election, "becomes a candidate in term {own_term}"),
    TROUPE_ACT(grants_vote, "votes for {peer}"),
    TROUPE_ACT(refuses_vote, "refuses {peer} its vote"),
    TROUPE_ACT(ignores_vote_request, "ignores the vote request of {peer}"),
    TROUPE_ACT(becomes_leader, "becomes the leader of term {own_term}"),
    TROUPE_ACT(enters_term, "becomes a follower in term {term}"),
    TROUPE_ACT(follows, "follows {peer}"),
    TROUPE_ACT(disregards_message, "does not accept a message from {peer}"),
    TROUPE_ACT(steps_down, "steps down"),
    TROUPE_ACT(hands_over, "tells {peer} to campaign at once"),
    TROUPE_ACT(abandons_transfer, "goes on leading"),
    TROUPE_ACT(stores_entries, "stores the entries that {peer} has sent, up to index {index}"),
    TROUPE_ACT(refuses_append, "refuses an append from {peer}"),
    TROUPE_ACT(truncates, "discards its entries from index {index} on"),
    TROUPE_ACT(backs_up, "goes back for {peer}, and sends from index {index} on"),
    TROUPE_ACT(commits, "commits up to index {index}"),
    TROUPE_ACT(holds_back_commit, "does not commit entry {index} yet"),
    TROUPE_ACT(delays_read, "makes a read wait"),
    TROUPE_ACT(sends_snapshot, "sends {peer} its snapshot up to index {index}"),
    TROUPE_ACT(installs_snapshot, "replaces its log with a snapshot up to index {index}"),
    TROUPE_ACT(skips_snapshot, "does not install the snapshot from {peer}"),
};

/// The source of the rules that docs/design/raft.md describes.
constexpr std::string_view own_rule = "not in the paper";

constexpr std::array reasons{
    TROUPE_REASON(leader_silent, "section 5.2", "it has had no new heartbeat from its leader {other} for {time}"),
    TROUPE_REASON(connection_closed, own_rule, "the connection from its leader {other} has closed"),
    TROUPE_REASON(no_leader, "section 5.2", "its election timeout has passed, and it knows no leader"),
    TROUPE_REASON(pre_vote_failed, "thesis 9.6", "its last pre-vote has led to no election within the timeout"),
    TROUPE_REASON(election_failed, "section 5.2", "its election in term {own_term} has timed out, and it knows no winner"),
    TROUPE_REASON(rival_campaigns, own_rule, "both have begun to campaign, and they would split the vote"),
    TROUPE_REASON(sole_voter, "section 5.2", "it is the only voter"),
    TROUPE_REASON(pre_vote_majority, "thesis 9.6", "{count} voters, a majority, would vote for it"),
    TROUPE_REASON(asked_by_leader, "thesis 3.10", "its leader {other} is handing over to it"),
    TROUPE_REASON(vote_majority, "section 5.2", "{count} voters, a majority, have voted for it"),

    TROUPE_REASON(could_win, "thesis 9.6", "it sticks to no leader, and {peer}'s log is at least as up to date as its own"),
    TROUPE_REASON(first_eligible, "sections 5.2 and 5.4.1", "it has voted for nobody else in term {own_term}, and {peer}'s log is at least as up to date as its own"),
    TROUPE_REASON(term_begun, "thesis 9.6", "{peer} wants to begin term {term}, but term {own_term} has already begun"),
    TROUPE_REASON(is_leader, "thesis 4.2.3", "it is still the leader"),
    TROUPE_REASON(recent_leader, "thesis 4.2.3", "it heard from a leader only {time} ago"),
    TROUPE_REASON(recent_restart, "thesis 4.2.3 and 6.4.1", "it restarted only {time} ago, and may have heard from a leader just before"),
    TROUPE_REASON(leader_is_sending, own_rule, "a large message from its leader is still arriving"),
    TROUPE_REASON(lease_promised, "thesis 6.4.1", "a leader's lease may rely on it for another {time}"),
    TROUPE_REASON(already_voted, "section 5.2", "it has already voted for {other} in term {own_term}"),
    TROUPE_REASON(term_has_leader, "section 5.2", "{other} has already won term {own_term}"),
    TROUPE_REASON(older_last_term, "section 5.4.1", "{peer}'s log ends in term {term}, and its own in term {own_term}"),
    TROUPE_REASON(shorter_log, "section 5.4.1", "both logs end in term {term}, but {peer}'s at index {index}, and its own at index {own_index}"),

    TROUPE_REASON(older_term, "section 5.1", "the message is from term {term}, and it is already in term {own_term}"),
    TROUPE_REASON(newer_term, "section 5.1", "{peer} is in term {term}, and it was only in term {own_term}"),
    TROUPE_REASON(leads_term, "section 5.2", "{peer} has sent it a message as the leader of term {term}"),
    TROUPE_REASON(overtaken_message, own_rule, "the message is not the latest that it has had, and so is no sign of life"),

    TROUPE_REASON(quorum_lost, "thesis 6.2", "no majority has responded for {time}"),
    TROUPE_REASON(disk_stalled, own_rule, "the disk has stalled"),
    TROUPE_REASON(state_machine_stalled, own_rule, "the state machine has stalled"),
    TROUPE_REASON(backlog, own_rule, "writes take too long to reach the followers. Its link may be slow, or the cluster overloaded"),
    TROUPE_REASON(removed, "thesis 4.2.2", "it has committed a configuration in which it is no voter"),
    TROUPE_REASON(transfer_requested, "thesis 3.10", "it was asked to hand over to {peer}"),
    TROUPE_REASON(unfit, own_rule, "its host finds it unfit to lead, and {peer} is fit"),
    TROUPE_REASON(transfer_timed_out, "thesis 3.10", "{peer} has not taken over in time"),

    TROUPE_REASON(log_matches, "section 5.3", "its log agrees with the leader's up to the entry before them"),
    TROUPE_REASON(log_too_short, "section 5.3", "the append follows entry {index}, but its own log ends at index {own_index}"),
    TROUPE_REASON(terms_differ, "section 5.3", "the leader's entry {index} is from term {term}, and its own from term {own_term}"),
    TROUPE_REASON(append_refused, "section 5.3", "{peer} has refused an append for lack of a matching entry before it"),
    TROUPE_REASON(stored_by_majority, "sections 5.3 and 5.4.2", "a majority has stored that entry, and it is from the current term"),
    TROUPE_REASON(reported_committed, "section 5.3", "its leader {peer} reports that this entry is committed"),
    TROUPE_REASON(voter_knows_commit, own_rule, "{peer}'s reply to its vote request says that an earlier leader has committed this entry"),
    TROUPE_REASON(entry_of_older_term, "section 5.4.2", "a majority has stored it, but it is from term {term}, and only an entry of term {own_term} commits that way"),
    TROUPE_REASON(no_commit_in_term, "section 8", "until it commits an entry of term {own_term}, it does not know which entries are committed"),
    TROUPE_REASON(leadership_unconfirmed, "section 8", "a majority must first confirm that it still leads"),
    TROUPE_REASON(entries_compacted, "section 7", "it has discarded entries that {peer} needs"),
    TROUPE_REASON(entry_missing, "section 7", "its log lacks the snapshot's last entry, which is from term {term}"),
    TROUPE_REASON(entry_present, "section 7", "it already has entry {index}, with which the snapshot ends"),
};
// clang-format on

#undef TROUPE_ACT
#undef TROUPE_REASON

template <class Table>
constexpr bool is_indexed_by_value(const Table& table) {
  for (std::size_t i = 0; i < table.size(); ++i)
    if (static_cast<std::size_t>(table[i].value) != i)
      return false;
  return true;
}
static_assert(is_indexed_by_value(acts) && acts.back().value == act::skips_snapshot);
static_assert(is_indexed_by_value(reasons) && reasons.back().value == because::entry_present);

const wording<act>& wording_of(act what) { return acts.at(static_cast<std::size_t>(what)); }
const wording<because>& wording_of(because why) { return reasons.at(static_cast<std::size_t>(why)); }

template <class Table>
std::vector<std::string_view> names_in(const Table& table) {
  std::vector<std::string_view> names;
  for (const auto& row : table)
    names.push_back(row.name);
  return names;
}

template <class Value, std::size_t Size>
std::optional<Value> value_named(const std::array<wording<Value>, Size>& table, std::string_view name) {
  const auto found = std::ranges::find(table, name, &wording<Value>::name);
  return found == table.end() ? std::nullopt : std::optional(found->value);
}

std::string format_interval(duration time) {
  const auto ms = std::chrono::duration<double, std::milli>(time).count();
  return ms < 10 ? fmt::format("{:.2f} ms", ms) : fmt::format("{:.0f} ms", ms);
}

std::string call(replica_id id, const replica_namer& name) { return name ? name(id) : to_string(id); }

std::string fill_in(std::string_view text, const raft::decision& made, replica_id self,
                    const replica_namer& name) {
  const auto& why = made.why;
  return fmt::format(fmt::runtime(text), fmt::arg("peer", call(made.peer, name)),
                     fmt::arg("other", why.other == self ? "itself" : call(why.other, name)),
                     fmt::arg("count", why.count), fmt::arg("term", why.term.value),
                     fmt::arg("own_term", why.own_term.value), fmt::arg("index", why.index.value),
                     fmt::arg("own_index", why.own_index.value), fmt::arg("time", format_interval(why.time)));
}

} // namespace

std::vector<std::string_view> act_names() { return names_in(acts); }
std::vector<std::string_view> reason_names() { return names_in(reasons); }

std::string_view name_of(act what) { return wording_of(what).name; }
std::string_view name_of(because why) { return wording_of(why).name; }
std::optional<act> parse_act(std::string_view name) { return value_named(acts, name); }
std::optional<because> parse_reason(std::string_view name) { return value_named(reasons, name); }

std::string describe(const raft::decision& made, replica_id self, const replica_namer& name) {
  return fmt::format("{} {}: {} ({}).", call(self, name),
                     fill_in(wording_of(made.what).text, made, self, name), describe_reason(made, self, name),
                     wording_of(made.why.kind).source);
}

std::string describe_reason(const raft::decision& made, replica_id self, const replica_namer& name) {
  return fill_in(wording_of(made.why.kind).text, made, self, name);
}

bool changes_leadership(act what) {
  return what == act::asks_for_pre_votes || what == act::withdraws || what == act::begins_election ||
         what == act::becomes_leader || what == act::steps_down;
}

} // namespace troupe::trace
