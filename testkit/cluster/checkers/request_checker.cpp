#include "testkit/cluster/checkers/request_checker.hpp"

#include "actors/simulator/socket_reader.hpp"
#include "protocol/request_entry.hpp"

#include <fmt/format.h>

namespace troupe::testkit {

void request_checker::on_receive(replica_id receiver, const inbound_message& message) {
  auto& requests = incarnations_[receiver.value].requests;
  if (const auto* request = std::get_if<client_request>(&message))
    ++requests[request->id].deliveries;
  else if (const auto* rejected = std::get_if<client_fail>(&message))
    ++requests[rejected->id].deliveries;
}

/// A replica may reply once per delivery, plus once for an entry that an earlier leader appended.
void request_checker::on_reply(const replica_view& replica, const client_reply& reply) {
  const auto& id =
      std::visit([](const auto& alternative) -> const request_id& { return alternative.id; }, reply);
  auto& counts = incarnations_[replica.id.value].requests[id];
  if (++counts.replies > counts.deliveries + 1)
    report_(fmt::format("one reply per delivery: {} reached {} {} times and got {} replies", id.mid,
                        to_string(replica.id), counts.deliveries, counts.replies));
  if (std::holds_alternative<client_redirect>(reply) && may_still_commit(replica, id))
    report_(fmt::format("a write that may still commit is not redirected: {} redirects {}",
                        to_string(replica.id), id.mid));
}

/// Whether this incarnation appended the write as leader, and the entry is still uncommitted in its log.
bool request_checker::may_still_commit(const replica_view& replica, const request_id& write) const {
  const auto& log = replica.core.log();
  for (auto i = replica.core.commit_index() + 1; i <= log.last_index(); ++i) {
    const auto& entry = *log.at(i);
    const auto request = decode_request(entry);
    const auto leader = raft_checker_.leaders().find(entry.term);
    if (request && request->id == write && entry.term > incarnations_[replica.id.value].first_term &&
        leader != raft_checker_.leaders().end() && leader->second == replica.id)
      return true;
  }
  return false;
}

void request_checker::check_mailboxes(replica_id id, const actors::mailbox_depths& queues) const {
  // Each inbound message causes a few more between the actors.
  constexpr std::size_t max_queued = 4 * actors::socket_reader::max_queued;
  if (queues.total() > max_queued)
    report_(fmt::format("bounded mailboxes: {} messages are queued in {}", queues.total(), to_string(id)));
}

/// Every accepted request must be parked or proposed; otherwise its client would wait forever.
void request_checker::check_idle(replica_id id, const actors::router& router) const {
  if (router.pending_count() > router.parked_count() + router.in_flight_count())
    report_(fmt::format("no leaked requests: of {} requests in {}, {} are parked and {} proposed",
                        router.pending_count(), to_string(id), router.parked_count(),
                        router.in_flight_count()));
}

} // namespace troupe::testkit
