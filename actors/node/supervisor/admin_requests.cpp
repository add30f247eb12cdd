#include "actors/node/supervisor/admin_requests.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::actors {

namespace {

template <class Alternative, class Variant>
const Alternative* get_if(const std::optional<Variant>& value) {
  return value ? std::get_if<Alternative>(&*value) : nullptr;
}

std::vector<std::string> find_differing(const std::map<std::string, std::uint64_t>& hashes) {
  std::map<std::uint64_t, std::size_t> counts;
  for (const auto& [name, hash] : hashes)
    ++counts[hash];
  std::vector<std::string> names;
  for (const auto& [name, hash] : hashes)
    if (2 * counts[hash] <= hashes.size())
      names.push_back(name);
  return names;
}

} // namespace

void admin_requests::on_failure(request_ticket ticket, reply failure) {
  if (const auto found = pending_.find(ticket); found != pending_.end() && !found->second.result)
    found->second.failure = std::move(failure);
}

void admin_requests::on_result(request_ticket ticket, admin_result result) {
  const auto found = pending_.find(ticket);
  if (found == pending_.end())
    return;
  if (auto* const rejection = std::get_if<admin_rejected>(&result))
    found->second.failure = {outcome::no_effect, std::move(rejection->reason)};
  else
    found->second.result = std::move(result);
}

void admin_requests::on_hash(const std::string& member, const state_hash& hash) {
  for (auto& [ticket, pending] : pending_)
    if (pending.request.id == hash.comparison)
      pending.hashes[member] = hash.value;
}

void admin_requests::on_own_removal(std::string_view own_name) {
  for (auto& [ticket, pending] : pending_)
    if (const auto* const removal = pending.request.removal())
      pending.has_left = removal->name == own_name;
}

void admin_requests::poll(instant now, const node_members& members, const std::string& own_name) {
  std::erase_if(pending_, [&](const auto& item) {
    const auto& pending = item.second;
    auto& waiting = *pending.request.caller;
    if (pending.request.removal()) {
      if (auto result = finish_removal(pending, now, members))
        waiting.answer(std::move(*result));
    } else if (auto result = finish_comparison(pending, now, members, own_name); result && waiting.claim()) {
      waiting.deliver_comparison(std::move(*result));
    }
    return waiting.is_claimed();
  });
}

/// The caller may switch the machine off as soon as it is told `ok`, so the quorum must not need it any more.
std::optional<reply> admin_requests::finish_removal(const pending_request& removal, instant now,
                                                    const node_members& members) {
  const auto& name = removal.request.removal()->name;
  const auto* const removed = get_if<member_removed>(removal.result);
  if (removal.has_left && !removed) // it may have been replaced, so its name can still be in use
    return reply{outcome::ok, "this node has left the cluster"};
  if (removal.has_left || (removed && members.has_left(removed->id)))
    return reply{outcome::ok, fmt::format("{} has left the cluster", name)};
  if (!removed || now < removal.request.deadline)
    return removal.failure;
  return reply{outcome::unknown,
               fmt::format("timed out: {} has been removed, but the quorum may still need its vote. Leave it "
                           "running until it stops by itself",
                           name)};
}

std::optional<state_comparison> admin_requests::finish_comparison(const pending_request& comparison,
                                                                  instant now, const node_members& members,
                                                                  const std::string& own_name) {
  const auto* const begun = get_if<comparison_begun>(comparison.result);
  if (!begun && !comparison.failure)
    return std::nullopt;
  state_comparison result{begun ? begun->index.value : 0, comparison.hashes,
                          find_differing(comparison.hashes)};
  result.problem = comparison.failure.value_or(reply{}).value;
  // Until it has its own hash, this node's table can lack members, even itself.
  if (!result.hashes.contains(own_name) && !members.find(own_name))
    result.unanswered.push_back(own_name);
  for (const auto& member : members.members())
    if (!result.hashes.contains(member.name))
      result.unanswered.push_back(member.name);
  if (!result.unanswered.empty() && !comparison.failure && now < comparison.request.deadline)
    return std::nullopt;
  std::ranges::sort(result.unanswered);
  return result;
}

} // namespace troupe::actors
