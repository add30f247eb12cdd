#pragma once
// Finds out whether another process still has the identity that a new one claims
// (server/docs/design/membership.md).

#include "server/cluster/identity_guard.hpp"
#include "server/peer/exchange.hpp"

#include <algorithm>
#include <set>

namespace troupe::peer {

class tcp_transport;

inline instant steady_now() { return {std::chrono::steady_clock::now().time_since_epoch()}; }

/// Keeps an uptime that a peer has sent from overflowing a computation.
inline duration bounded_uptime(duration uptime) {
  return std::clamp<duration>(uptime, duration::zero(), std::chrono::years(100));
}

/// Whether a read has failed because the other host has closed the connection in good order.
bool is_end_of_stream(boost::system::error_code error);

struct identity_claim {
  hello sender;
  cluster::identity_guard::claim claim;
  std::shared_ptr<cluster::identity_guard> guard;
  std::set<std::string> addresses = {}; ///< where the identity is known; invalid ones are ignored

  bool is_admitted() const { return guard->is_admitted(claim.incarnation); }
};

/// Asks who runs at each address of a claim, and then lets its guard decide. The question changes nothing at
/// its receiver.
class identity_check : public std::enable_shared_from_this<identity_check> {
 public:
  /// Receives the reply for the claimant, or nullopt if it is admitted.
  using handler = std::function<void(std::optional<rejection>)>;

  /// A claimant that is not admitted asks again, so a slow answer gets another chance.
  static constexpr std::chrono::seconds probe_timeout{1};

  identity_check(identity_claim claim, handler on_done)
      : claim_(std::move(claim)), on_done_(std::move(on_done)) {}

  /// The handler is called once, from the io_context, unless `cancel` comes first.
  /// @param answer_timeout  applies at an address that accepts the connection
  void start(tcp_transport& transport, std::chrono::seconds answer_timeout = probe_timeout);
  void cancel();

 private:
  void on_answer(const peer_exchange& probe, const peer_exchange::result<introduction>& result);
  void finish();

  identity_claim claim_;
  handler on_done_; ///< null once finished
  std::vector<std::shared_ptr<peer_exchange>> probes_;
  std::size_t answers_ = 0;
  cluster::identity_guard::findings found_;
};

} // namespace troupe::peer
