#include "server/peer/address_overrides.hpp"

#include <algorithm>

namespace troupe::peer {

namespace {

template <class T>
bool is_among(const std::vector<T>& items, const T& item) {
  return std::ranges::find(items, item) != items.end();
}

template <class T>
void add_once(std::vector<T>& items, const T& item) {
  if (!is_among(items, item))
    items.push_back(item);
}

bool is_at_logged_address(const address_overrides::listed_peer& peer) {
  return peer.announced == peer.logged;
}

bool has_connected(const address_overrides::listed_peer& peer) { return !peer.announced.empty(); }

} // namespace

void address_overrides::set_list(const std::vector<cluster::listed_member>& list) {
  std::erase_if(record_.outdated.value, [&](const auto& entry) { return !is_among(list, entry); });
}

bool address_overrides::update(const std::vector<listed_peer>& peers, own_state self) {
  const auto before = record_;
  // A majority in which every address is new may consist of copies, which have inherited the record.
  if (self.has_met_majority && self.has_new_address && std::ranges::any_of(peers, has_connected) &&
      std::ranges::none_of(peers, is_at_logged_address)) {
    agreed_.clear();
    record_.outdated.value.clear();
  }
  for (const auto& peer : peers)
    decide(peer, self.has_met_majority);
  return record_ != before;
}

void address_overrides::decide(const listed_peer& peer, bool has_met_majority) {
  if (peer.logged == peer.entry.address)
    return add_once(agreed_, peer.entry);
  if (is_at_logged_address(peer))
    std::erase(record_.abandoned, peer.logged);
  if (is_at_logged_address(peer) || is_among(agreed_, peer.entry))
    add_once(record_.outdated.value, peer.entry);
  if (has_met_majority && !is_outdated(peer.entry))
    add_once(record_.abandoned, peer.logged);
}

bool address_overrides::is_abandoned(const std::string& address) const {
  return is_among(record_.abandoned, address);
}

bool address_overrides::is_outdated(const cluster::listed_member& entry) const {
  return is_among(record_.outdated.value, entry);
}

} // namespace troupe::peer
