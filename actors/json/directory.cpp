#include "actors/json/directory.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <stdexcept>

namespace troupe::json {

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
  if (*id == no_replica) {
    throw std::invalid_argument(fmt::format("{} is not a valid replica id: reserved for broadcasts", text));
  }
  const auto position = std::lower_bound(members_.begin(), members_.end(), *id);
  if (position != members_.end() && *position == *id) {
    throw std::invalid_argument(fmt::format("replica {} is listed twice", text));
  }
  wire_ids_.emplace(wire_ids_.begin() + (position - members_.begin()), text);
  members_.insert(position, *id);
}

std::string_view directory::wire_id(replica_id id) const {
  if (id == no_replica) {
    return "FFFF";
  }
  const auto position = std::lower_bound(members_.begin(), members_.end(), id);
  if (position == members_.end() || *position != id) {
    throw std::out_of_range(fmt::format("replica {} is not a member of the cluster", to_string(id)));
  }
  return wire_ids_[static_cast<std::size_t>(position - members_.begin())];
}

std::optional<replica_id> directory::find(std::string_view text) const {
  const auto id = parse_replica_id(text);
  if (!id || !std::binary_search(members_.begin(), members_.end(), *id)) {
    return std::nullopt;
  }
  return id;
}

} // namespace troupe::json
