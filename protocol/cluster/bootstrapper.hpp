#pragma once
// How a node with an empty directory gets its id from the list of initial members: it founds the cluster
// together with all of them, or joins the cluster that exists. docs/design/cluster.md has the rules
// and the safety argument.

#include "protocol/cluster/bootstrap_messages.hpp"

#include <optional>

namespace troupe::cluster {

/// The id of the first node of a cluster. Before the first log entry, it is the only member.
inline constexpr replica_id first_member_id{1};

struct founder {
  initial_member member;
  directory_id directory = 0;
  TROUPE_FIELDS("founder", member, directory);
};
/// One directory for each listed member, in the order of their ids.
using founder_set = std::vector<founder>;

/// 16 hex digits that identify the set.
std::string cluster_name_of(const founder_set& founders);

struct bootstrap_outcome {
  std::string cluster_name;
  replica_id self;
  std::vector<initial_member> founders = {}; ///< empty if the node has joined
  TROUPE_FIELDS("bootstrap_outcome", cluster_name, self, founders);
};

/// What must survive a crash.
struct bootstrap_state {
  directory_id directory = 0;
  /// Oldest first. The node moves on to another set only after a listed member has changed.
  std::vector<founder_set> accepted = {};
  std::optional<bootstrap_outcome> outcome = std::nullopt;
  TROUPE_FIELDS("bootstrap", directory, accepted, outcome);
};

struct bootstrap_options {
  std::string name;
  std::vector<listed_member> list; ///< not empty, with unique names; need not contain `name`
  std::uint32_t version = 0;       ///< the highest cluster version that this node supports
  replica_id first_id = first_member_id;
  std::string_view list_option = "--initial-cluster"; ///< what the operator calls `list`
};

/// The caller sends `request_for` each contact periodically, passes on the results, and calls `advance`.
/// Messages may be lost, duplicated, delayed and reordered.
class bootstrapper {
 public:
  struct contact {
    listed_member member;
    std::optional<decltype(bootstrap_response::answer)> answer = std::nullopt; ///< from the current epoch
    std::string failure = {}; ///< why there is no answer, if that is known
  };

  /// @param state  must be durable
  /// @param epoch  random, so that no response to an earlier incarnation matches
  bootstrapper(bootstrap_options options, bootstrap_state state, std::uint64_t epoch);

  /// The other listed members, then those from `on_member_seen`. Positions never change.
  const std::vector<contact>& contacts() const { return contacts_; }
  const bootstrap_state& state() const { return state_; }

  bootstrap_request request_for(std::size_t position) const;
  bootstrap_response respond(const bootstrap_request& request) const;
  void on_response(std::size_t position, bootstrap_response response);
  void on_failure(std::size_t position, std::string reason);
  /// A member of some cluster has tried to connect. It becomes a contact, even if it is not listed.
  void on_member_seen(listed_member member);

  /// Returns true if `state` has changed. It must then be made durable before any other call.
  /// @param may_found  false while unlisted members still get time to connect
  [[nodiscard]] bool advance(bool may_found);

  /// For the operator: which nodes this one waits for, and why.
  std::string describe_wait() const;
  /// Whether a contact has another list, which only the operator can correct.
  bool has_conflict() const;

 private:
  std::optional<bootstrap_outcome> outcome_from(const cluster_exists& answer) const;
  bootstrap_outcome found(const founder_set& founders) const;
  /// Returns nullopt unless this node is listed, and every contact is empty and has the same list.
  std::optional<founder_set> observed_set() const;
  std::string last_accepted() const;
  /// Why this contact prevents founding; empty if it does not.
  std::string obstacle(const contact& other) const;
  bool is_listed() const;

  bootstrap_options options_; ///< the list is sorted by name
  bootstrap_state state_;
  std::uint64_t epoch_;
  std::vector<contact> contacts_;
};

/// Whether the member that gives this answer should propose the join. The requester repeats `last_id`, so a
/// delayed request from a lost directory cannot replace its successor.
bool is_join_due(const bootstrap_request& request, const cluster_exists& answer);

/// Node names have 1 to 255 printable ASCII characters, without spaces.
bool is_valid_member_name(std::string_view name);

} // namespace troupe::cluster
