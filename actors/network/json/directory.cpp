#include "actors/network/json/directory.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <stdexcept>

namespace troupe::wire {

directory::directory(std::string_view self, const std::vector<std::string>& peers) {
  add(self);
  self_ = members_.front();
  for (const auto& peer : peers) {
    add(peer);
  }
}

void directory::add(std::string_view text) {
  const auto id = parse_replica_id(text);
  if (!id) {
    throw std::invalid_argument(
        fmt::format("\"{}\" is not a valid replica id: expected four hexadecimal digits", text));
  }
  if (*id == nobody) {
    throw std::invalid_argument(fmt::format("{} is not a valid replica id: reserved for broadcasts", text));
  }
  const auto place = std::lower_bound(members_.begin(), members_.end(), *id);
  if (place != members_.end() && *place == *id) {
    throw std::invalid_argument(fmt::format("replica {} is listed twice", text));
  }
  spellings_.emplace(spellings_.begin() + (place - members_.begin()), text);
  members_.insert(place, *id);
}

std::string_view directory::spelling(replica_id id) const {
  if (id == nobody) {
    return "FFFF";
  }
  const auto place = std::lower_bound(members_.begin(), members_.end(), id);
  if (place == members_.end() || *place != id) {
    throw std::out_of_range(fmt::format("replica {} is not a member of the cluster", to_string(id)));
  }
  return spellings_[static_cast<std::size_t>(place - members_.begin())];
}

std::optional<replica_id> directory::find(std::string_view text) const {
  const auto id = parse_replica_id(text);
  if (!id || !std::binary_search(members_.begin(), members_.end(), *id)) {
    return std::nullopt;
  }
  return id;
}

} // namespace troupe::wire
