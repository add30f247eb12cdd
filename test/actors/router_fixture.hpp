#pragma once
// A fixture that runs the router in isolation.

#include "actors/router.hpp"
#include "protocol/request_entry.hpp"
#include "test/support/actor_fixture.hpp"
#include "test/support/states.hpp"

#include <fmt/format.h>

namespace troupe::test {

using namespace troupe::actors;

inline client_request make_put(const std::string& mid, const std::string& value = "v") {
  return {{"00F1", mid}, {"SET", "k", value}};
}
inline client_request make_get(const std::string& mid) { return {{"00F1", mid}, command{"GET", "k"}}; }

inline raft::entry_ptr request_entry(const client_request& request, std::uint64_t index, std::uint64_t term) {
  return std::make_shared<raft::entry>(raft::entry{{term}, {index}, encode_request(request)});
}

/// Formats a reply as `ok m`, `ok m=value`, `redirect m to 0001` or `fail m`.
inline std::string summarize_reply(const send_reply& message) {
  if (const auto* ok = std::get_if<client_ok>(&message.reply)) {
    const auto value = ok->result.value_or("(lost)");
    return fmt::format("ok {}{}{}", ok->id.mid, value.empty() ? "" : "=", value);
  }
  if (const auto* redirect = std::get_if<client_redirect>(&message.reply))
    return fmt::format("redirect {} to {}", redirect->id.mid, to_string(redirect->leader));
  return fmt::format("fail {}", std::get<client_fail>(message.reply).id.mid);
}

using reply_summaries = std::vector<std::string>;

struct router_fixture : actor_fixture {
  explicit router_fixture(router_options options = {}) : actor(spawn_router(options)) {}
  const router& spawn_router(router_options options) {
    spawn<router>(&replica_handles::router, self,
                  std::make_unique<exactly_once>(make_key_value_store, course_limits), options, host());
    return implementation_of<router>(handles().router);
  }

  const router& actor;

  void submit(client_request request) { tell(handles().router, std::move(request)); }
  void set_leader(replica_id leader, std::uint64_t term = 1) {
    const auto role = leader == self ? raft::role_kind::leader : raft::role_kind::follower;
    tell(handles().router, role_changed{{role, {term}, leader}});
  }
  void commit(std::vector<raft::entry_ptr> entries, bool reply = true) {
    tell(handles().router, committed{std::move(entries), reply});
  }
  /// Both report the outcome of the oldest proposal that has none yet.
  void accept_proposal(std::uint64_t index, std::uint64_t term) {
    tell(handles().router, proposal_outcomes{{{{index}, {term}, raft::reject_reason::none}}});
  }
  void reject_proposal(raft::reject_reason reason) {
    tell(handles().router, proposal_outcomes{{{{}, {}, reason}}});
  }
  void report_leader_contact(replica_id leader) { tell(handles().router, leader_contact{leader}); }
  void confirm_read(std::uint64_t id, instant until = never) {
    tell(handles().router, reads_ready{{{id, until}}});
  }
  /// Submits a write and reports it as appended at (index, term).
  void submit_and_append(const client_request& request, std::uint64_t index, std::uint64_t term) {
    submit(request);
    CHECK(take_one<raft::propose>().requests.at(0) == encode_request(request));
    accept_proposal(index, term);
  }

  std::string value(std::string_view key) { return value_of(actor.state(), key); }

  reply_summaries replies() {
    reply_summaries list;
    for (const auto& message : take<send_reply>())
      list.push_back(summarize_reply(message));
    return list;
  }
  bool is_idle() { return actor.parked_count() + actor.in_flight_count() == 0; }
};

} // namespace troupe::test
