#include "server/actors/router/member_publisher.hpp"

namespace troupe::actors {

void member_publisher::update(bool is_ready_leader) {
  const auto revision = context_.state.cluster().membership_revision();
  if (is_ready_leader && std::exchange(known_to_raft_, revision) != revision) {
    desired_members desired;
    for (const auto& member : context_.state.cluster().members())
      desired.ids.push_back(member.id);
    output.push(std::move(desired));
  }
  const auto contacts_revision = context_.state.membership_revision();
  if (std::exchange(known_to_network_, contacts_revision) != contacts_revision) {
    output.push(members_changed{context_.contacts()});
    output.push(status_changed{});
  }
  // The host saves the list, which must not go back in time while this node replays its log.
  const auto& hook = context_.setup.hooks.on_members_changed;
  if (hook && context_.state.applied() >= context_.setup.startup.commit &&
      std::exchange(known_to_host_, contacts_revision) != contacts_revision)
    hook(context_.members());
}

} // namespace troupe::actors
