#include "server/actors/router/background_work.hpp"

namespace troupe::actors {

namespace {

/// What one step of a snapshot serializes. With small keys, that takes about half a millisecond.
constexpr std::size_t step_bytes = 16 << 10;

} // namespace

void background_work::catch_up() {
  auto& snapshots = state_.snapshots();
  while (snapshots.is_part_overdue())
    write_step();
  while (snapshots.is_hashing_overdue())
    snapshots.hash_part(step_bytes);
}

instant background_work::next_step_at() const {
  const bool has_work =
      state_.snapshots().can_write_part() || state_.is_hashing() || state_.has_deleted_data();
  return has_work ? rest_until_ : never;
}

/// While requests arrive, each step is followed by a longer rest, so that most of them never wait for one.
void background_work::step() {
  constexpr int rest_per_work = 3;
  auto& snapshots = state_.snapshots();
  const auto started_at = context_.now();
  if (started_at < rest_until_)
    return;
  if (snapshots.can_write_part())
    write_step();
  else if (snapshots.is_hashing())
    snapshots.hash_part(step_bytes);
  else
    state_.free_step();
  if (const auto finished_at = context_.now();
      std::exchange(has_had_requests_, false) && !snapshots.is_far_behind())
    rest_until_ = finished_at + rest_per_work * (finished_at - started_at);
}

void background_work::write_step() {
  if (auto part = state_.snapshots().write_step(step_bytes))
    output.push(std::move(*part));
}

} // namespace troupe::actors
