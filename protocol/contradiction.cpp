#include "protocol/contradiction.hpp"

#include <algorithm>
#include <limits>

namespace troupe {
namespace {

constexpr std::string_view no_term = "term must not be 0";
constexpr std::string_view half_position = "index and term must both be 0 or both be positive";
constexpr std::string_view future_term = "log term exceeds message term";
constexpr std::string_view no_log_is_so_long = "log index out of range";
constexpr std::string_view overflow = "chunk offset overflows";

/// No real term or index reaches this limit, and sums of smaller values cannot overflow.
constexpr std::uint64_t out_of_reach = std::uint64_t{1} << 62;

/// Index 0 is the position before the first entry, and has term 0.
bool is_position(log_index index, term_number term) { return (index.value == 0) == (term.value == 0); }

bool overflows(std::uint64_t start, std::size_t length) {
  return length > std::numeric_limits<std::uint64_t>::max() - start;
}

/// Whether the ids are valid and strictly ascending.
bool is_set_of_replicas(const std::vector<replica_id>& ids) {
  return std::adjacent_find(ids.begin(), ids.end(), std::greater_equal<>{}) == ids.end() &&
         (ids.empty() || ids.back() != nobody);
}

std::string_view contradiction_in_members(const raft::configuration& c) {
  if (c.voters.empty()) {
    return "configuration has no voters";
  }
  if (!is_set_of_replicas(c.voters) || !is_set_of_replicas(c.learners)) {
    return "configuration ids are not sorted and unique";
  }
  const bool disjoint =
      std::none_of(c.learners.begin(), c.learners.end(), [&](replica_id id) { return c.is_voter(id); });
  return disjoint ? "" : "member is both voter and learner";
}

std::string_view contradiction_in_entries(const append_request& m) {
  auto index = m.previous_index;
  auto term = m.previous_term;
  for (const auto& e : m.entries) {
    if (!e || e->index != ++index) {
      return "entries are not consecutive";
    }
    if (e->term < std::max(term, term_number{1})) {
      return "entry terms decrease";
    }
    term = e->term;
    const auto* const members = std::get_if<raft::configuration>(&e->payload);
    if (const auto wrong = members ? contradiction_in_members(*members) : ""; !wrong.empty()) {
      return wrong;
    }
  }
  return term > m.term ? future_term : "";
}

/// Checks shared by vote and pre-vote requests.
template <class Request>
std::string_view contradiction_in_campaign(const Request& m) {
  if (m.term.value == 0) {
    return no_term;
  }
  if (!is_position(m.last_index, m.last_term)) {
    return half_position;
  }
  return m.last_term > m.term ? future_term : "";
}

struct contradiction_in {
  std::string_view operator()(const pre_vote_request& m) const { return contradiction_in_campaign(m); }
  std::string_view operator()(const vote_request& m) const { return contradiction_in_campaign(m); }
  // The term is 0 if the sender has not seen an election yet.
  std::string_view operator()(const pre_vote_reply& m) const { return m.campaign.value == 0 ? no_term : ""; }
  std::string_view operator()(const vote_reply& m) const { return m.term.value == 0 ? no_term : ""; }
  std::string_view operator()(const append_accepted& m) const { return m.term.value == 0 ? no_term : ""; }
  std::string_view operator()(const commit_notice& m) const { return m.term.value == 0 ? no_term : ""; }
  std::string_view operator()(const timeout_now& m) const { return m.term.value == 0 ? no_term : ""; }
  std::string_view operator()(const snapshot_reply& m) const { return m.term.value == 0 ? no_term : ""; }

  std::string_view operator()(const append_rejected& m) const {
    if (m.term.value == 0) {
      return no_term;
    }
    // The leader resumes with conflict_index - 1 as the previous index.
    if (m.conflict_index.value == 0) {
      return "conflict index must not be 0";
    }
    return m.conflict_term > m.term ? future_term : "";
  }

  std::string_view operator()(const append_request& m) const {
    if (m.term.value == 0) {
      return no_term;
    }
    if (!is_position(m.previous_index, m.previous_term)) {
      return half_position;
    }
    if (m.previous_index.value >= out_of_reach - m.entries.size()) {
      return no_log_is_so_long;
    }
    return contradiction_in_entries(m);
  }

  std::string_view operator()(const snapshot_piece& m) const {
    if (m.last_index.value == 0 || m.last_term.value == 0) {
      return "snapshot index and term must not be 0";
    }
    if (m.last_term > m.term) {
      return future_term;
    }
    if (m.last_index.value >= out_of_reach) {
      return no_log_is_so_long;
    }
    if (overflows(m.offset, m.data.size())) {
      return overflow;
    }
    return contradiction_in_members({m.voters, m.learners});
  }
};

} // namespace

std::string_view contradiction(const peer_message& message) {
  // Adopting such a term would leave no terms for future elections.
  if (std::visit([](const auto& m) { return m.term.value; }, message) >= out_of_reach) {
    return "term out of range";
  }
  return std::visit(contradiction_in{}, message);
}

} // namespace troupe
