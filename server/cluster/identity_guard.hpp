#pragma once
// Decides which process may use a member's identity (server/docs/design/membership.md). A copy of a data
// directory has the same cluster name and id as its original, so only the random incarnation of each process
// tells them apart.

#include "protocol/types.hpp"

#include <optional>
#include <vector>

namespace troupe::cluster {

/// Drawn at random when a node starts.
using incarnation_id = std::uint64_t;

/// One node's knowledge of the processes behind the identity of another. The process that it has admitted
/// last is the incumbent. Any other is a claimant: the same node after a restart or a move, or a copy.
class identity_guard {
 public:
  /// A silent incumbent may be paused or cut off, and keeps its identity for this long.
  static constexpr duration silence_limit = std::chrono::seconds(10);

  enum class traffic : unsigned char {
    continuous, ///< a member reports every second, so its silence is known before a claimant appears
    occasional, ///< a node of another shard may have nothing to say
  };
  struct claim {
    incarnation_id incarnation = 0;
    bool has_moved = false; ///< it advertises an address at which the identity is not known
  };
  struct process {
    incarnation_id incarnation = 0;
    instant started_at; ///< on this node's clock
  };
  /// The result of asking, after the claim, who runs at the addresses where the identity is known.
  struct findings {
    std::optional<process> rival = {}; ///< has the identity, and is not the claimant
    bool met_silence = false;          ///< an address neither answered nor refused the connection
  };
  struct verdict {
    enum class kind : unsigned char { admitted, pending, refused };
    kind outcome = kind::pending;
    duration rival_uptime{0}; ///< if refused
  };

  explicit identity_guard(traffic expected = traffic::continuous) : expected_(expected) {}

  bool is_admitted(incarnation_id incarnation) const { return incumbent_ == incarnation; }
  /// Whether the incumbent can answer an `identity_challenge` on its connection.
  bool can_challenge() const { return is_connected_; }
  /// Whether the incumbent has been heard lately, and is not known to have ended.
  bool is_protected(instant now) const { return now < protected_until_; }
  /// A claimant that is admitted becomes the incumbent. One whose claim is pending asks again.
  verdict decide(const claim& claimant, const findings& found, instant now);

  // ---- news of the incumbent

  void on_connected() { is_connected_ = true; }
  void on_heard(instant now) { protected_until_ = now + silence_limit; }
  /// @param has_ended  its host has closed the connection in good order, as happens when a process ends
  void on_disconnected(bool has_ended);
  /// The incumbent was still running after this claimant had started.
  void on_challenge_answered(incarnation_id claimant, instant started_at, instant now);

 private:
  struct claim_record {
    incarnation_id incarnation = 0;
    instant first_made_at;
    std::optional<instant> rival_started_at = {}; ///< set once it has run beside an incumbent
  };

  claim_record& record_of(incarnation_id claimant, instant now);
  bool may_still_run(const claim& claimant, const findings& found, instant now);

  traffic expected_;
  std::optional<incarnation_id> incumbent_;
  bool is_connected_ = false;
  instant protected_until_{duration::min()};
  std::vector<claim_record> claims_; ///< the latest few
};

} // namespace troupe::cluster
