#pragma once
// A state machine: an auction house. auction_test.cpp tests it, auction_node.cpp runs it, and docs/library.md
// explains it. The namespace lets one test contain this version and the next.

#include <troupe/state_machine.hpp>

#include <algorithm>
#include <map>

namespace v1 {

struct offer {
  std::string item;
  std::uint16_t minutes = 0;
  TROUPE_FIELDS("offer", item, minutes);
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

enum class verdict { accepted, too_low, closed };
TROUPE_ENUM(verdict, accepted, too_low, closed);

struct lot {
  troupe::wall_time closes_at;
  std::vector<bid> bids{};
  TROUPE_FIELDS("lot", closes_at, bids);
};

struct auction {
  using commands = troupe::commands<offer, bid, best_bid>;
  std::map<std::string, lot> lots;
  TROUPE_FIELDS("auction", lots);

  /// Returns false if the item has been offered before.
  bool apply(const offer& cmd, const troupe::apply_context& context) {
    const troupe::wall_time closes_at{context.time.ms + cmd.minutes * 60'000LL};
    return lots.try_emplace(cmd.item, lot{closes_at}).second;
  }

  verdict apply(const bid& cmd, const troupe::apply_context& context) {
    const auto found = lots.find(cmd.item);
    if (found == lots.end() || context.time >= found->second.closes_at)
      return verdict::closed;
    auto& bids = found->second.bids;
    if (!bids.empty() && cmd.amount <= bids.back().amount)
      return verdict::too_low;
    bids.push_back(cmd);
    return verdict::accepted;
  }

  std::optional<bid> read(const best_bid& cmd) const {
    const auto found = lots.find(cmd.item);
    if (found == lots.end() || found->second.bids.empty())
      return std::nullopt;
    return found->second.bids.back();
  }

  /// Says what is wrong, unless each bid is higher than the one before.
  std::optional<std::string> audit() const {
    for (const auto& [item, offered] : lots)
      if (std::ranges::adjacent_find(offered.bids, std::greater_equal{}, &bid::amount) != offered.bids.end())
        return "the bids for " + item + " do not rise";
    return std::nullopt;
  }
};

} // namespace v1
