#include "actors/router/remembered_requests.hpp"

namespace troupe::actors {

namespace {

std::uint16_t part_of_hash(const kv::name_view& mid) { return static_cast<std::uint16_t>(mid.hash); }

} // namespace

const remembered_requests::answered* remembered_requests::find(const kv::name_view& mid) const {
  const auto place =
      index_.find(part_of_hash(mid), [&](std::uint16_t p) { return ring_[p - 1u].mid.view() == mid.bytes; });
  return place == 0 ? nullptr : &ring_[place - 1u];
}

remembered_requests::answered& remembered_requests::add(const kv::name_view& mid) {
  const auto hash = part_of_hash(mid);
  auto place = ring_.size();
  if (is_full()) {
    place = oldest_;
    oldest_ = (oldest_ + 1) % most;
    index_.remove(hashes_[place], static_cast<std::uint16_t>(place + 1));
    ring_[place].mid = kv::text(mid.bytes);
    hashes_[place] = hash;
  } else {
    ring_.emplace_back(mid.bytes);
    hashes_.push_back(hash);
  }
  index_.add(hash, static_cast<std::uint16_t>(place + 1));
  return ring_[place];
}

} // namespace troupe::actors
