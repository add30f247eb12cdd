#include "protocol/cluster/bootstrapper.hpp"

#include "protocol/stable_hasher.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::cluster {

namespace {

template <class Answer>
const Answer* answer_of(const bootstrapper::contact& other) {
  return other.answer ? std::get_if<Answer>(&*other.answer) : nullptr;
}

std::string format_member_list(const std::vector<listed_member>& list) {
  std::string text;
  for (const auto& [name, address] : list)
    text += fmt::format("{}{}={}", text.empty() ? "" : ",", name, address);
  return text;
}

} // namespace

bool is_valid_member_name(std::string_view name) {
  constexpr std::size_t max_bytes = 255;
  return !name.empty() && name.size() <= max_bytes &&
         std::ranges::all_of(name, [](char letter) { return letter > ' ' && letter <= '~'; });
}

bool is_join_due(const bootstrap_request& request, const cluster_exists& answer) {
  return request.join_cluster == answer.cluster && answer.last_id != no_replica &&
         request.last_id == answer.last_id;
}

std::string cluster_name_of(const founder_set& founders) {
  stable_hasher hash;
  for (const auto& [member, directory] : founders) {
    hash.add(member.name);
    hash.add(member.address);
    hash.add(member.version);
    hash.add(directory);
  }
  return fmt::format("{:016x}", hash.value());
}

bootstrapper::bootstrapper(bootstrap_options options, bootstrap_state state, std::uint64_t epoch)
    : options_(std::move(options)), state_(std::move(state)), epoch_(epoch) {
  std::ranges::sort(options_.list, {}, &listed_member::name);
  for (const auto& member : options_.list)
    if (member.name != options_.name)
      contacts_.push_back({member});
}

bootstrap_request bootstrapper::request_for(std::size_t position) const {
  bootstrap_request request{state_.directory, epoch_, options_.version};
  const auto* const existing = answer_of<cluster_exists>(contacts_.at(position));
  // A founder that is late must not replace its own member.
  if (existing && existing->last_id != no_replica && !outcome_from(*existing)) {
    request.join_cluster = existing->cluster;
    request.last_id = existing->last_id;
  }
  return request;
}

bootstrap_response bootstrapper::respond(const bootstrap_request& request) const {
  if (state_.outcome)
    return {request.directory, request.epoch,
            cluster_exists{.cluster = state_.outcome->cluster_name, .refusal = "that member is starting"}};
  return {
      request.directory, request.epoch,
      directory_is_empty{options_.name, state_.directory, options_.version, options_.list, last_accepted()}};
}

void bootstrapper::on_response(std::size_t position, bootstrap_response response) {
  if (response.requester == state_.directory && response.epoch == epoch_)
    contacts_.at(position).answer = std::move(response.answer);
}

void bootstrapper::on_failure(std::size_t position, std::string reason) {
  contacts_.at(position).answer.reset();
  contacts_.at(position).failure = std::move(reason);
}

void bootstrapper::on_member_seen(listed_member member) {
  constexpr std::size_t max_unlisted_contacts = 32;
  const auto is_known = [&](const contact& other) { return other.member == member; };
  if (std::ranges::none_of(contacts_, is_known) &&
      contacts_.size() < options_.list.size() + max_unlisted_contacts)
    contacts_.push_back({std::move(member)});
}

bool bootstrapper::advance(bool may_found) {
  if (state_.outcome)
    return false;
  // Rule 3: a cluster exists.
  for (const auto& other : contacts_) {
    if (const auto* const existing = answer_of<cluster_exists>(other))
      state_.outcome = outcome_from(*existing);
    if (state_.outcome)
      return true;
  }
  const auto observed = may_found ? observed_set() : std::nullopt;
  if (!observed)
    return false;
  // Rule 1: accept the set. Earlier answers no longer count.
  const auto name = cluster_name_of(*observed);
  if (name != last_accepted()) {
    state_.accepted.push_back(*observed);
    ++epoch_;
    for (auto& other : contacts_)
      other = {other.member};
    return true;
  }
  // Rule 2: found the cluster once all have accepted it.
  for (std::size_t position = 0; position + 1 < options_.list.size(); ++position)
    if (answer_of<directory_is_empty>(contacts_[position])->accepted != name)
      return false;
  state_.outcome = found(*observed);
  return true;
}

std::optional<bootstrap_outcome> bootstrapper::outcome_from(const cluster_exists& answer) const {
  for (const auto& founders : state_.accepted)
    if (cluster_name_of(founders) == answer.cluster)
      return found(founders);
  if (answer.new_id == no_replica)
    return std::nullopt;
  return bootstrap_outcome{answer.cluster, answer.new_id};
}

bootstrap_outcome bootstrapper::found(const founder_set& founders) const {
  bootstrap_outcome outcome{cluster_name_of(founders), no_replica};
  for (const auto& [member, directory] : founders) {
    outcome.founders.push_back(member);
    if (directory == state_.directory)
      outcome.self = member.id;
  }
  return outcome;
}

std::optional<founder_set> bootstrapper::observed_set() const {
  const auto is_obstacle = [this](const contact& other) { return !obstacle(other).empty(); };
  if (!is_listed() || std::ranges::any_of(contacts_, is_obstacle))
    return std::nullopt;
  founder_set founders;
  auto other = contacts_.begin();
  auto id = options_.first_id;
  for (const auto& listed : options_.list) {
    const auto* const peer = listed.name == options_.name ? nullptr : answer_of<directory_is_empty>(*other++);
    // The lists may differ in case. All founders take the spelling that a node has for itself.
    const auto& [name, address] = peer ? *std::ranges::find(peer->list, listed) : listed;
    founders.push_back({{id, name, address, peer ? peer->version : options_.version},
                        peer ? peer->directory : state_.directory});
    ++id.value;
  }
  return founders;
}

std::string bootstrapper::last_accepted() const {
  return state_.accepted.empty() ? std::string() : cluster_name_of(state_.accepted.back());
}

bool bootstrapper::is_listed() const {
  return std::ranges::count(options_.list, options_.name, &listed_member::name) > 0;
}

std::string bootstrapper::obstacle(const contact& other) const {
  if (!other.answer)
    return other.failure.empty() ? "no answer yet" : other.failure;
  if (const auto* const existing = answer_of<cluster_exists>(other))
    return existing->refusal.empty()
               ? fmt::format("its cluster {} has not committed this node's join yet", existing->cluster)
               : fmt::format("its cluster {} cannot admit this node: {}", existing->cluster,
                             existing->refusal);
  const auto& peer = *answer_of<directory_is_empty>(other);
  if (peer.name != other.member.name)
    return fmt::format("the node at this address is named {}", peer.name);
  if (peer.list != options_.list)
    return fmt::format("{} differs: it has {}, but this node has {}", options_.list_option,
                       format_member_list(peer.list), format_member_list(options_.list));
  if (peer.directory == state_.directory)
    return "its data directory is a copy of this node's: empty one of them";
  return {};
}

bool bootstrapper::has_conflict() const {
  return std::ranges::any_of(contacts_, [this](const contact& other) {
    const auto* const peer = answer_of<directory_is_empty>(other);
    return peer && peer->list != options_.list;
  });
}

std::string bootstrapper::describe_wait() const {
  std::string text;
  for (const auto& other : contacts_)
    if (const auto reason = obstacle(other); !reason.empty())
      text += fmt::format("{} {} at {} ({})", text.empty() ? "waiting for" : ", and for", other.member.name,
                          other.member.address, reason);
  if (!text.empty())
    return text;
  return is_listed()
             ? "waiting for all listed members to agree on founding the cluster"
             : fmt::format("waiting for the listed members to found the cluster; {} is not one of them",
                           options_.name);
}

} // namespace troupe::cluster
