#pragma once
#include "actors/state/exactly_once.hpp"
#include "actors/state/request_policy.hpp"

namespace troupe::actors {

/// The policy of a replica's router: it recognizes a duplicate by its id, in a cache of recent replies.
class reply_cache_policy final : public request_policy {
 public:
  reply_cache_policy(state_machine_factory make_state, const router_options& limits)
      : state_(std::move(make_state), limits) {}

  wrapped_state& state() override { return state_; }
  void apply(const raft::entry& entry, bool should_reply) override;
  client_reply read(const routed_request& request) override;
  bool reply_to_duplicate(const routed_request& write) override;
  bool is_retry_unsafe(const request_id& id, log_index proposed_after) const override;
  bool was_replied_by_leader(const request_id& id) const override {
    return state_.find_applied(id) != nullptr;
  }
  void on_role_changed() override;

 private:
  exactly_once state_;
};

} // namespace troupe::actors
