#include "actors/node/supervisor/upgrade_tracker.hpp"

namespace troupe::actors {

std::optional<std::vector<peer_program>> upgrade_tracker::take_changed_programs() {
  std::vector<peer_program> programs;
  std::erase_if(starts_, [this](const auto& peer) { return node_.members.has_left(peer.first); });
  for (const auto& [id, start] : starts_) {
    const auto reaches = [id](const peer_state& peer) { return peer.reached && peer.reached->id == id; };
    programs.push_back({id, start.session, start.program == node_.identity.program,
                        std::ranges::any_of(node_.connections.peers, reaches)});
  }
  if (programs == programs_)
    return std::nullopt;
  return programs_ = std::move(programs);
}

bool upgrade_tracker::has_one_program() const {
  return std::ranges::all_of(log_.voters, [this](replica_id voter) {
    const auto found = std::ranges::find(programs_, voter, &peer_program::id);
    const auto* const member = node_.members.find_any(voter); // it may have started without announcing that
    return voter == node_.self ||
           (found != programs_.end() && found->is_same && member && member->session == found->session);
  });
}

member_report upgrade_tracker::with_upgrade_state(member_report report) const {
  report.program_version = node_.identity.version;
  report.cluster_version = node_.replies.version;
  report.replies = node_.replies.vote.report;
  report.witnesses = {node_.replies.vote.witnesses};
  return report;
}

void upgrade_tracker::note_lost_peers(const admission& reach) {
  for (const auto& [id, report] : node_.health.reports)
    if (const auto* const member = node_.members.find_any(id); member && !reach.is_responsive(*member))
      lost_peers_.insert(id);
}

member_reports upgrade_tracker::recent_reports() const {
  member_reports reports{{node_.self, with_upgrade_state({node_.health.applied, log_.stored})}};
  for (const auto& [id, report] : node_.health.reports)
    if (!lost_peers_.contains(id))
      reports.emplace(id, report);
  return reports;
}

} // namespace troupe::actors
