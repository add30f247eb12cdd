#pragma once
// The second version of auction.hpp. A seller can demand a minimum raise, and withdraw an item that has no
// bid. docs/changing-types.md upgrades a cluster to it.

#include <troupe/state_machine.hpp>

#include <map>

namespace v2 {

struct offer {
  std::string item;
  std::uint16_t minutes = 0;
  std::uint64_t min_raise = 1;
  TROUPE_FIELDS("offer", item, minutes, min_raise);
  TROUPE_CHANGES(added(2, &offer::min_raise, 1));
};
struct bid {
  std::string item, bidder;
  std::uint64_t amount = 0;
  TROUPE_FIELDS("bid", item, bidder, amount);
};
struct best_bid {
  std::string item;
  TROUPE_FIELDS("best_bid", item);
};
struct withdraw {
  std::string item;
  TROUPE_FIELDS("withdraw", item);
  TROUPE_CHANGES(added(2));
};

enum class verdict { accepted, too_low, closed };
TROUPE_ENUM(verdict, accepted, too_low, closed);

struct lot {
  troupe::wall_time closes_at;
  std::uint64_t min_raise = 1;
  std::vector<bid> bids{};
  TROUPE_FIELDS("lot", closes_at, min_raise, bids);
  TROUPE_CHANGES(added(2, &lot::min_raise, 1));
};

struct auction {
  using commands = troupe::commands<offer, bid, best_bid, withdraw>;
  std::map<std::string, lot> lots;
  TROUPE_FIELDS("auction", lots);

  /// Returns false if the item has been offered before.
  bool apply(const offer& cmd, const troupe::apply_context& context) {
    const troupe::wall_time closes_at{context.time.ms + cmd.minutes * 60'000LL};
    return lots.try_emplace(cmd.item, lot{closes_at, cmd.min_raise}).second;
  }

  verdict apply(const bid& cmd, const troupe::apply_context& context) {
    const auto found = lots.find(cmd.item);
    if (found == lots.end() || context.time >= found->second.closes_at)
      return verdict::closed;
    auto& [closes_at, min_raise, bids] = found->second;
    if (!bids.empty() && (cmd.amount <= bids.back().amount || cmd.amount - bids.back().amount < min_raise))
      return verdict::too_low;
    bids.push_back(cmd);
    return verdict::accepted;
  }

  /// Returns false if the item is unknown, or has a bid.
  bool apply(const withdraw& cmd) {
    const auto found = lots.find(cmd.item);
    if (found == lots.end() || !found->second.bids.empty())
      return false;
    lots.erase(found);
    return true;
  }

  std::optional<bid> read(const best_bid& cmd) const {
    const auto found = lots.find(cmd.item);
    if (found == lots.end() || found->second.bids.empty())
      return std::nullopt;
    return found->second.bids.back();
  }
};

} // namespace v2
