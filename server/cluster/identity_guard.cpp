#include "server/cluster/identity_guard.hpp"

#include <algorithm>

namespace troupe::cluster {

identity_guard::verdict identity_guard::decide(const claim& claimant, const findings& found, instant now) {
  using enum verdict::kind;
  if (is_admitted(claimant.incarnation)) // on another connection, in the meantime
    return {admitted};
  if (found.rival && is_admitted(found.rival->incarnation))
    on_challenge_answered(claimant.incarnation, found.rival->started_at, now);
  // The two directories have diverged, so the claimant must not take over when the incumbent stops either.
  if (const auto rival_started_at = record_of(claimant.incarnation, now).rival_started_at)
    return {refused, now - *rival_started_at};
  if (found.rival)
    return {refused, now - found.rival->started_at};
  if (may_still_run(claimant, found, now))
    return {pending};
  std::erase_if(claims_, [&](const auto& made) { return made.incarnation == claimant.incarnation; });
  incumbent_ = claimant.incarnation;
  is_connected_ = false;
  on_heard(now);
  return {admitted};
}

/// A host that has died leaves an open connection and a silent address, just like one that is cut off.
bool identity_guard::may_still_run(const claim& claimant, const findings& found, instant now) {
  if (is_protected(now) && (is_connected_ || found.met_silence))
    return true;
  // A firewall can refuse connections too, so a vacant address proves little if the claimant is elsewhere.
  if (incumbent_ && expected_ == traffic::continuous)
    return is_protected(now) && claimant.has_moved;
  // The silence has an unknown length. A restart under a name whose DNS entry is stale need not wait it out.
  return claimant.has_moved && found.met_silence &&
         now < record_of(claimant.incarnation, now).first_made_at + silence_limit;
}

void identity_guard::on_disconnected(bool has_ended) {
  is_connected_ = false;
  if (has_ended)
    protected_until_ = {duration::min()};
}

void identity_guard::on_challenge_answered(incarnation_id claimant, instant started_at, instant now) {
  on_heard(now);
  record_of(claimant, now).rival_started_at = started_at;
}

identity_guard::claim_record& identity_guard::record_of(incarnation_id claimant, instant now) {
  constexpr std::size_t max_claims = 16;
  if (const auto found = std::ranges::find(claims_, claimant, &claim_record::incarnation);
      found != claims_.end())
    return *found;
  if (claims_.size() == max_claims)
    claims_.erase(claims_.begin());
  claims_.push_back({claimant, now});
  return claims_.back();
}

} // namespace troupe::cluster
