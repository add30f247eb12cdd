#include "actors/node/applier/node_members.hpp"

#include "protocol/cluster/host_port.hpp"
#include "protocol/encoding.hpp"
#include "protocol/quote.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::actors {

node_members::node_members(const std::vector<cluster::initial_member>& founders) {
  for (const auto& founder : founders)
    members_.push_back({founder.id, founder.name, founder.address});
  last_id_ = members_.back().id;
  configuration_.voters = member_ids();
}

bool node_members::is_configured(replica_id id) const {
  return configuration_.is_voter(id) || configuration_.is_learner(id);
}

bool node_members::has_left(replica_id id) const { return !empty() && was_removed(id) && !is_configured(id); }

const node_member* node_members::find_any(replica_id id) const {
  const auto former = std::ranges::find(leaving_, id, &node_member::id);
  return former == leaving_.end() ? find(id) : &*former;
}

const node_member* node_members::find_joiner(cluster::directory_id directory,
                                             const cluster::listed_member& sender) const {
  return find_if([&](const node_member& node) {
    return directory != 0 && node.directory == directory && node.session == session_id{} &&
           node.endpoint() == sender;
  });
}

std::expected<void, std::string_view> node_members::may_join(std::string_view name) const {
  if (members_.size() >= max_members && find(name) == nullptr)
    return std::unexpected("it has 21 members, which is the limit. Remove one first");
  if (last_id_ >= max_id)
    return std::unexpected("it has used up its ids");
  return {};
}

void node_members::on_configuration(const raft::configuration& committed) {
  configuration_ = committed;
  if (committed.voters.size() > 1)
    is_newly_restored_ = {false};
  std::erase_if(leaving_, [this](const node_member& former) { return !is_configured(former.id); });
}

void node_members::on_session(replica_id node, session_id current) {
  if (auto* const member = find_mutable(node))
    member->session = current;
}

void node_members::begin_leaving(const node_member& former) {
  if (is_configured(former.id))
    leaving_.push_back(former);
}

void node_members::on_join(const admit_member& join) {
  if (!is_current(join) || !may_join(join.name))
    return;
  if (const auto* const namesake = find(join.name))
    begin_leaving(*namesake);
  add({{}, join.name, join.address, join.directory});
}

/// A learner that is reachable can take the place of a voter. One that is not does no harm.
std::expected<void, std::string> node_members::may_remove(const node_member& removed,
                                                          const remove_member& removal) const {
  const auto& name = removal.name;
  if (removed.id > removal.last_id) // a delayed removal must not hit a successor
    return std::unexpected(
        fmt::format("{} has joined only recently, and the caller's node did not know it yet. Call again "
                    "if it is the one to remove",
                    name));
  if (members_.size() == 1)
    return std::unexpected("the last member cannot be removed");
  std::size_t reachable = 0;
  std::vector<std::string_view> missing;
  for (const auto& node : members_)
    if (&node != &removed && std::ranges::count(removal.reachable, node.id) > 0)
      ++reachable;
    else if (&node != &removed && configuration_.is_voter(node.id))
      missing.emplace_back(node.name);
  if (reachable == 0 && missing.empty())
    return std::unexpected(
        fmt::format("the leader can reach no member that could take the place of {}", name));
  if (reachable <= missing.size())
    return std::unexpected(
        fmt::format("without {}, the cluster would lose its quorum, because the leader cannot reach {}. "
                    "Bring those back, or remove them first",
                    name, fmt::join(missing, ", ")));
  return {};
}

admin_result node_members::on_removal(const remove_member& removal) {
  const auto* const removed = find(removal.name);
  if (removed == nullptr)
    return admin_rejected{fmt::format("no member is named {}", quote(removal.name))};
  if (auto allowed = may_remove(*removed, removal); !allowed)
    return admin_rejected{std::move(allowed.error())};
  const auto id = removed->id;
  begin_leaving(*removed);
  erase(*removed);
  if (members_.size() > 1) // lists that still name the removed member must not wait for it
    is_newly_restored_ = {false};
  return member_removed{id};
}

std::vector<std::string> describe_changes(const node_members& before, const node_members& after) {
  std::vector<std::string> lines;
  for (const auto& member : after.members()) {
    const bool votes = after.configuration().is_voter(member.id);
    if (!before.find(member.id))
      lines.push_back(fmt::format("{} has joined at {}{}", member.name, member.address,
                                  before.find(member.name) ? ", in place of its former self" : ""));
    if (votes != before.configuration().is_voter(member.id))
      lines.push_back(fmt::format("{} has become a {}", member.name, votes ? "voter" : "learner"));
  }
  for (const auto* const list : {&before.members(), &before.leaving()})
    for (const auto& former : *list)
      if (after.find(former.name))
        continue;
      else if (after.has_left(former.id))
        lines.push_back(former.name + " has left the cluster");
      else if (list == &before.members())
        lines.push_back(former.name + " has been removed, and votes until the quorum no longer needs it");
  return lines;
}

std::string node_members::save() const {
  std::string bytes;
  if (!empty())
    encoding::write(bytes, *this);
  return bytes;
}

std::optional<node_members> node_members::load(std::string_view bytes) {
  encoding::reader in(bytes);
  node_members loaded;
  encoding::serializer<node_members>::read(in, loaded);
  const auto is_valid = [&](const node_member& node) {
    return node.id <= loaded.last_id_ && parse_host_port(node.address);
  };
  if (!in.is_at_end() || loaded.empty() || loaded.last_id_ > max_id ||
      !std::ranges::is_sorted(loaded.member_ids()) || !std::ranges::all_of(loaded.members_, is_valid) ||
      !std::ranges::all_of(loaded.leaving_, is_valid))
    return std::nullopt;
  return loaded;
}

} // namespace troupe::actors
