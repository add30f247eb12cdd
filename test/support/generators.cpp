#include "test/support/generators.hpp"

#include "protocol/request_entry.hpp"

#include <limits>
#include <set>
#include <utility>
#include <vector>

namespace troupe::test::generators {

// Numbers

rc::Gen<std::uint64_t> between(std::uint64_t low, std::uint64_t high) {
  return rc::gen::map(rc::gen::arbitrary<std::uint64_t>(), [=](std::uint64_t number) {
    const std::uint64_t steps = high - low;
    return steps == std::numeric_limits<std::uint64_t>::max() ? number : low + number % (steps + 1);
  });
}

rc::Gen<std::uint64_t> at_least(std::uint64_t low) {
  constexpr auto largest = std::numeric_limits<std::uint64_t>::max();
  return rc::gen::weightedOneOf<std::uint64_t>(
      {{6, between(low, low + 1'000)}, {2, between(low, largest)}, {1, rc::gen::just(largest)}});
}

// Text

namespace {

void append_utf8(std::string& out, std::uint32_t code_point) {
  const auto byte = [&](std::uint32_t bits) { out += static_cast<char>(static_cast<unsigned char>(bits)); };
  if (code_point < 0x80) {
    byte(code_point);
  } else if (code_point < 0x800) {
    byte(0xC0U | code_point >> 6U);
    byte(0x80U | (code_point & 0x3FU));
  } else if (code_point < 0x10000) {
    byte(0xE0U | code_point >> 12U);
    byte(0x80U | (code_point >> 6U & 0x3FU));
    byte(0x80U | (code_point & 0x3FU));
  } else {
    byte(0xF0U | code_point >> 18U);
    byte(0x80U | (code_point >> 12U & 0x3FU));
    byte(0x80U | (code_point >> 6U & 0x3FU));
    byte(0x80U | (code_point & 0x3FU));
  }
}

/// Any code point, biased towards those that JSON escapes.
rc::Gen<std::uint32_t> code_point() {
  using rc::gen::inRange;
  return rc::gen::weightedOneOf<std::uint32_t>({{8, inRange<std::uint32_t>(0x20, 0x80)},
                                                {3, rc::gen::element<std::uint32_t>('"', '\\', '/', '\n', 0)},
                                                {2, inRange<std::uint32_t>(0, 0x20)},
                                                {1, inRange<std::uint32_t>(0x80, 0x800)},
                                                {1, inRange<std::uint32_t>(0x800, 0xD800)},
                                                {1, inRange<std::uint32_t>(0xE000, 0x10000)},
                                                {1, inRange<std::uint32_t>(0x10000, 0x110000)}});
}

} // namespace

rc::Gen<std::string> text() {
  return rc::gen::map(rc::gen::container<std::vector<std::uint32_t>>(code_point()),
                      [](const std::vector<std::uint32_t>& code_points) {
                        std::string result;
                        for (const auto code : code_points) {
                          append_utf8(result, code);
                        }
                        return result;
                      });
}

rc::Gen<std::string> bytes() { return rc::gen::container<std::string>(rc::gen::arbitrary<char>()); }

// Client requests

rc::Gen<troupe::request_id> request_id() {
  return rc::gen::construct<troupe::request_id>(
      rc::gen::element<std::string>("00A1", "00c2", "BEEF", "client"),
      rc::gen::element<std::string>("1", "2", "3", "\"\n", ""));
}

rc::Gen<std::string> key() {
  return rc::gen::weightedOneOf<std::string>(
      {{3, rc::gen::element<std::string>("a", "b", "c", "")}, {1, text()}});
}

rc::Gen<std::string> value() {
  return rc::gen::weightedOneOf<std::string>({{1, rc::gen::element<std::string>("x", "y", "")}, {1, text()}});
}

rc::Gen<client_request> write() {
  return rc::gen::exec([]() -> client_request {
    const auto id = *request_id();
    const auto chosen_key = *key(), chosen_value = *value();
    switch (*rc::gen::inRange(0, 4)) {
    case 0:
      return {id, {"APPEND", chosen_key, chosen_value}};
    case 1:
      return {id, {"CAS", chosen_key, *value(), chosen_value}};
    case 2:
      return {id, {"DEL", chosen_key}};
    default:
      return {id, {"SET", chosen_key, chosen_value}};
    }
  });
}

// Entries

rc::Gen<raft::configuration> configuration() {
  return rc::gen::exec([] {
    const auto ids = *rc::gen::suchThat(
        rc::gen::container<std::set<std::uint16_t>>(rc::gen::inRange<std::uint16_t>(0, 0xFFFF)),
        [](const auto& set) { return !set.empty(); });
    raft::configuration result;
    for (const auto id : ids) {
      const bool is_learner = !result.voters.empty() && *rc::gen::arbitrary<bool>();
      (is_learner ? result.learners : result.voters).push_back(replica_id{id});
    }
    return result;
  });
}

rc::Gen<raft::payload> payload() {
  return rc::gen::weightedOneOf<raft::payload>(
      {{1, rc::gen::just(raft::payload{raft::no_op{}})},
       {8, rc::gen::map(
               write(),
               [](const client_request& generated) { return raft::payload{encode_request(generated)}; })},
       {2,
        rc::gen::map(bytes(), [](const std::string& data) { return raft::payload{raft::entry_data(data)}; })},
       {1, rc::gen::map(configuration(),
                        [](raft::configuration config) { return raft::payload{std::move(config)}; })}});
}

// Peer messages

namespace {

/// The last index and term of a log; both 0 if it is empty.
struct log_position {
  log_index index;
  term_number term;
};

rc::Gen<log_position> log_position_up_to(term_number latest) {
  return rc::gen::exec([=]() -> log_position {
    if (*rc::gen::inRange(0, 5) == 0) {
      return {};
    }
    return {{*at_least(1)}, {*between(1, latest.value)}};
  });
}

rc::Gen<term_number> term_from(std::uint64_t low) {
  return rc::gen::map(between(low, max_term_or_index),
                      [](std::uint64_t value) { return term_number{value}; });
}

pre_vote_request make(pre_vote_request) {
  const auto term = *term_from(1);
  const auto last = *log_position_up_to(term);
  return {term, last.index, last.term};
}

pre_vote_reply make(pre_vote_reply) { return {*term_from(0), {*at_least(1)}, *rc::gen::arbitrary<bool>()}; }

vote_request make(vote_request) {
  const auto term = *term_from(1);
  const auto last = *log_position_up_to(term);
  return {term, last.index, last.term, *rc::gen::arbitrary<bool>()};
}

vote_reply make(vote_reply) { return {*term_from(1), *rc::gen::arbitrary<bool>(), {*at_least(0)}}; }

append_request make(const append_request&) {
  const auto term = *term_from(1);
  auto previous = *log_position_up_to(term);
  const auto payloads = *rc::gen::container<std::vector<raft::payload>>(payload());
  // Keep the last entry's index in range.
  previous.index.value = std::min(previous.index.value, max_term_or_index - payloads.size());
  append_request result{term, {*at_least(0)}, previous.index, previous.term, {*at_least(0)}, {}};
  raft::entry entry{std::max(previous.term, term_number{1}), previous.index, {}};
  for (const auto& data : payloads) {
    entry.term = {*between(entry.term.value, term.value)};
    ++entry.index;
    entry.payload = data;
    result.entries.push_back(std::make_shared<raft::entry>(entry));
  }
  return result;
}

append_accepted make(append_accepted) { return {*term_from(1), {*at_least(0)}, {*at_least(0)}}; }

append_rejected make(append_rejected) {
  const auto term = *term_from(1);
  return {term, {*at_least(0)}, {*between(0, term.value)}, {*at_least(1)}};
}

commit_notice make(commit_notice) { return {*term_from(1), {*at_least(0)}}; }

timeout_now make(timeout_now) { return {*term_from(1)}; }

lease_request make(lease_request) { return {*term_from(1), {*at_least(0)}}; }

lease_promise make(lease_promise) { return {*term_from(1), {*at_least(0)}}; }

confirm_request make(confirm_request) { return {*term_from(1), {*at_least(0)}}; }

confirm_reply make(confirm_reply) { return {*term_from(1), {*at_least(0)}}; }

snapshot_chunk make(const snapshot_chunk&) {
  const auto term = *term_from(1);
  const auto members = *configuration();
  snapshot_chunk result;
  result.term = term;
  result.sequence = {*at_least(0)};
  result.last_index = {*between(1, max_term_or_index)};
  result.last_term = {*between(1, term.value)};
  result.voters = members.voters;
  result.learners = members.learners;
  result.data = *bytes();
  result.offset = *between(0, std::numeric_limits<std::uint64_t>::max() - result.data.size());
  result.done = *rc::gen::arbitrary<bool>();
  return result;
}

snapshot_reply make(snapshot_reply) { return {*term_from(1), {*at_least(0)}, *at_least(0), {*at_least(0)}}; }

template <std::size_t... I>
peer_message make(std::size_t kind, std::index_sequence<I...>) {
  peer_message result;
  (void)((kind == I && (result = make(std::variant_alternative_t<I, peer_message>{}), true)) || ...);
  return result;
}

} // namespace

rc::Gen<peer_message> message(std::size_t kind) {
  return rc::gen::exec(
      [=] { return make(kind, std::make_index_sequence<std::variant_size_v<peer_message>>{}); });
}

rc::Gen<peer_message> any_peer_message() {
  return rc::gen::mapcat(rc::gen::inRange<std::size_t>(0, std::variant_size_v<peer_message>), message);
}

// Reads and writes

rc::Gen<client_request> request() {
  return rc::gen::exec([]() -> client_request {
    if (*rc::gen::inRange(0, 4) == 0)
      return {*request_id(), {"GET", *key()}};
    return *write();
  });
}

} // namespace troupe::test::generators
