// How the applier reports the hashes of its replies, and stops the node if they are wrong.

#include "actors/node/applier.hpp"
#include "actors/node/problems.hpp"

namespace troupe::actors {

namespace {

/// A replay that is in doubt waits for a record during so many ticks, five a second, without other work.
constexpr int max_idle_ticks_in_doubt = 25;

} // namespace

/// Unless a tick makes it due, this reports only what another node may be waiting for: no write, and not each
/// mark of a replay.
void applier::publish_replies(bool is_due) {
  const auto& ledger = state_->replies();
  const auto& hashes = ledger.hashes();
  const replies_changed next{replay_.report(hashes), state_->version(), ledger.disagreement()};
  if (next.report.is_compared())
    actors_->checkpoint = {progress_.applied(), progress_.applied_term(), hashes.marked, hashes.running};
  auto& last = published_replies_;
  const bool is_news = hashes.mark != last.report.hashes.mark ||
                       hashes.recorded != last.report.hashes.recorded ||
                       next.report.replay_end != last.report.replay_end || next.version != last.version;
  if (is_due ? next != last : is_news && (next.report.replay_end || entries_.empty()))
    send(actors_->supervisor, last = next);
}

/// No other member can outvote a lone voter.
void applier::stop_if_doubt_remains() {
  const auto& doubt = replay_.doubt();
  if (!doubt || !entries_.empty() || progress_.loading())
    return;
  if (++idle_ticks_in_doubt_ > max_idle_ticks_in_doubt ||
      state_->members().configuration().voters == std::vector{host_.self})
    stop_for(*doubt);
}

void applier::stop_for(index_range mismatch) {
  actors_->checkpoint.reset(); // it has the wrong hash
  throw differing_replies_error(mismatch.after, mismatch.last);
}

} // namespace troupe::actors
