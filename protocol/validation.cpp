#include "protocol/validation.hpp"

#include <algorithm>
#include <limits>

namespace troupe {
namespace {

constexpr std::string_view zero_term_error = "term must not be 0";
constexpr std::string_view position_error = "index and term must both be 0 or both be positive";
constexpr std::string_view future_term_error = "log term exceeds message term";
constexpr std::string_view index_range_error = "log index out of range";
constexpr std::string_view offset_overflow_error = "chunk offset overflows";

/// No real term or index reaches this limit, and sums of smaller values cannot overflow.
constexpr std::uint64_t term_and_index_limit = std::uint64_t{1} << 62;

using validity = std::expected<void, std::string_view>;

validity fail_if(bool is_wrong, std::string_view error) {
  return is_wrong ? std::unexpected(error) : validity();
}

/// Index 0 is the position before the first entry, and has term 0.
bool is_valid_position(log_index index, term_number term) { return (index.value == 0) == (term.value == 0); }

bool overflows(std::uint64_t start, std::size_t length) {
  return length > std::numeric_limits<std::uint64_t>::max() - start;
}

/// Whether the ids are valid and strictly ascending.
bool is_sorted_id_set(const std::vector<replica_id>& ids) {
  return std::adjacent_find(ids.begin(), ids.end(), std::greater_equal<>{}) == ids.end() &&
         (ids.empty() || ids.back() != no_replica);
}

validity validate_entries(const append_request& message) {
  auto index = message.previous_index;
  auto term = message.previous_term;
  for (const auto& entry : message.entries) {
    if (!entry || entry->index != ++index) {
      return std::unexpected("entries are not consecutive");
    }
    if (entry->term < std::max(term, term_number{1})) {
      return std::unexpected("entry terms decrease");
    }
    term = entry->term;
    const auto* const members = std::get_if<raft::configuration>(&entry->payload);
    if (const auto valid = members ? validate_members(*members) : validity(); !valid) {
      return valid;
    }
  }
  return fail_if(term > message.term, future_term_error);
}

/// Checks shared by vote and pre-vote requests.
template <class Request>
validity validate_vote_request(const Request& message) {
  if (message.term.value == 0) {
    return std::unexpected(zero_term_error);
  }
  if (!is_valid_position(message.last_index, message.last_term)) {
    return std::unexpected(position_error);
  }
  return fail_if(message.last_term > message.term, future_term_error);
}

struct message_validator {
  validity operator()(const pre_vote_request& message) const { return validate_vote_request(message); }
  validity operator()(const vote_request& message) const { return validate_vote_request(message); }
  // The term is 0 if the sender has not seen an election yet.
  validity operator()(const pre_vote_reply& message) const {
    return fail_if(message.campaign.value == 0, zero_term_error);
  }
  validity operator()(const vote_reply& message) const {
    return fail_if(message.term.value == 0, zero_term_error);
  }
  validity operator()(const append_accepted& message) const {
    return fail_if(message.term.value == 0, zero_term_error);
  }
  validity operator()(const commit_notice& message) const {
    return fail_if(message.term.value == 0, zero_term_error);
  }
  validity operator()(const lease_request& message) const {
    return fail_if(message.term.value == 0, zero_term_error);
  }
  validity operator()(const lease_promise& message) const {
    return fail_if(message.term.value == 0, zero_term_error);
  }
  validity operator()(const confirm_request& message) const {
    return fail_if(message.term.value == 0, zero_term_error);
  }
  validity operator()(const confirm_reply& message) const {
    return fail_if(message.term.value == 0, zero_term_error);
  }
  validity operator()(const timeout_now& message) const {
    return fail_if(message.term.value == 0, zero_term_error);
  }
  validity operator()(const snapshot_reply& message) const {
    return fail_if(message.term.value == 0, zero_term_error);
  }

  validity operator()(const append_rejected& message) const {
    if (message.term.value == 0) {
      return std::unexpected(zero_term_error);
    }
    // The leader resumes with conflict_index - 1 as the previous index.
    if (message.conflict_index.value == 0) {
      return std::unexpected("conflict index must not be 0");
    }
    return fail_if(message.conflict_term > message.term, future_term_error);
  }

  validity operator()(const append_request& message) const {
    if (message.term.value == 0) {
      return std::unexpected(zero_term_error);
    }
    if (!is_valid_position(message.previous_index, message.previous_term)) {
      return std::unexpected(position_error);
    }
    if (message.previous_index.value >= term_and_index_limit - message.entries.size()) {
      return std::unexpected(index_range_error);
    }
    return validate_entries(message);
  }

  validity operator()(const snapshot_chunk& message) const {
    if (message.last_index.value == 0 || message.last_term.value == 0) {
      return std::unexpected("snapshot index and term must not be 0");
    }
    if (message.last_term > message.term) {
      return std::unexpected(future_term_error);
    }
    if (message.last_index.value >= term_and_index_limit) {
      return std::unexpected(index_range_error);
    }
    if (overflows(message.offset, message.data.size())) {
      return std::unexpected(offset_overflow_error);
    }
    return validate_members({message.voters, message.learners});
  }
};

} // namespace

validity validate_members(const raft::configuration& config) {
  if (config.voters.empty()) {
    return std::unexpected("configuration has no voters");
  }
  if (!is_sorted_id_set(config.voters) || !is_sorted_id_set(config.learners)) {
    return std::unexpected("configuration ids are not sorted and unique");
  }
  const bool disjoint = std::none_of(config.learners.begin(), config.learners.end(),
                                     [&](replica_id id) { return config.is_voter(id); });
  return fail_if(!disjoint, "member is both voter and learner");
}

validity validate_message(const peer_message& message) {
  // Adopting such a term would leave no terms for future elections.
  if (std::visit([](const auto& body) { return body.term.value; }, message) >= term_and_index_limit) {
    return std::unexpected("term out of range");
  }
  return std::visit(message_validator{}, message);
}

} // namespace troupe
