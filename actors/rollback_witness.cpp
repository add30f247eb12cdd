#include "actors/rollback_witness.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

namespace troupe::actors {

namespace {

constexpr std::size_t witness_slot_bytes = 2 << 10;
/// Beyond this, the peer that has been silent for longest is forgotten. Former members never report again.
constexpr std::size_t max_remembered_peers = 48;

} // namespace

rollback_witness::rollback_witness(disk::file_system& files, std::string cluster,
                                   cluster::position_report own, disk_job_runner run,
                                   std::function<void(const std::string&)> on_error)
    : file_(files, std::string(peer_positions::type_name), witness_slot_bytes), run_(std::move(run)),
      on_error_(std::move(on_error)), memory_(file_.found<peer_positions>()), report_(std::move(own)) {
  if (memory_.cluster != cluster)
    memory_ = {std::move(cluster), {}};
}

void rollback_witness::on_synced(const log_synced& own) {
  report_.recovered = own.recovered;
  report_.synced = own.synced;
}

/// A process that has been accepted is not checked again, because the memory then comes from itself.
rollback_witness::finding rollback_witness::on_report(replica_id from,
                                                      const cluster::position_report& report) {
  if (std::ranges::contains(report.refused, report_.incarnation))
    return finding::self_is_older;
  const auto known = std::ranges::find(memory_.peers, from, &peer_positions::peer::id);
  const bool is_known = known != memory_.peers.end();
  const bool has_started = !is_known || known->incarnation != report.incarnation;
  auto result = has_started ? finding::peer_has_started : finding::none;
  if (has_started && is_known && !report.recovered.reaches(known->synced)) {
    const bool is_news = std::exchange(refused_[from], report.incarnation) != report.incarnation;
    result = is_news ? finding::peer_is_older : finding::none;
  } else {
    refused_.erase(from);
    remember(from, report);
  }
  report_.refused = std::ranges::to<std::vector>(std::views::values(refused_));
  return result;
}

std::string rollback_witness::describe_refusal(std::string_view peer) {
  return fmt::format("{} has come back with less than it had stored, as with an older copy of its directory. "
                     "It gets no vote, and counts for no quorum",
                     peer);
}

/// The write does not wait for the next sync, so that it survives the end of this process.
void rollback_witness::remember(replica_id id, const cluster::position_report& report) {
  auto& peers = memory_.peers;
  peer_positions::peer next{id, report.incarnation, report.program, report.synced};
  if (const auto known = std::ranges::find(peers, id, &peer_positions::peer::id); known != peers.end()) {
    if (known->incarnation == report.incarnation && known->synced.reaches(report.synced))
      return;
    // A restart can forget how far the log was committed.
    next.synced = {std::max(known->synced.term, next.synced.term),
                   std::max(known->synced.index, next.synced.index)};
    peers.erase(known);
  } else if (peers.size() == max_remembered_peers) {
    peers.erase(peers.begin());
  }
  peers.push_back(next);
  is_synced_ = false;
  submit({memory_});
}

void rollback_witness::sync_soon() {
  if (!std::exchange(is_synced_, true))
    submit({std::nullopt, true});
}

void rollback_witness::sync_now() {
  if (!is_synced_ || pending_) {
    pending_ = {memory_, true};
    run_pending_work();
  }
}

/// Merges the work with any that is waiting, so that a disk that hangs gets one job.
void rollback_witness::submit(pending_work work) {
  std::unique_lock lock(mutex_);
  auto earlier = std::exchange(pending_, std::move(work));
  if (!earlier) {
    lock.unlock();
    return run_([this] { run_pending_work(); });
  }
  pending_->syncs |= earlier->syncs;
  if (!pending_->write)
    pending_->write = std::move(earlier->write);
}

void rollback_witness::run_pending_work() try {
  std::unique_lock lock(mutex_);
  const auto work = std::exchange(pending_, std::nullopt).value();
  lock.unlock();
  if (work.write)
    file_.write(*work.write);
  if (work.syncs)
    file_.sync();
} catch (const disk::disk_error& error) {
  on_error_(std::string("storage failure: ") + error.what());
}

} // namespace troupe::actors
