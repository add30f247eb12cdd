// Shows what run_chaos reports about two mistakes. It fails unless both are found.

#include "auction.hpp"

#include <troupe/testkit.hpp>

#include <iostream>

/// Accepts a bid that only equals the best one.
struct careless_auction : v1::auction {
  using auction::apply;
  v1::verdict apply(const v1::bid& cmd, const troupe::apply_context& context) {
    const auto result = auction::apply(cmd, context);
    if (result != v1::verdict::too_low || cmd.amount < lots.at(cmd.item).bids.back().amount)
      return result;
    lots.at(cmd.item).bids.push_back(cmd);
    return v1::verdict::accepted;
  }
};

/// Adds a field without TROUPE_CHANGES.
struct undeclared_auction : v1::auction {
  std::uint64_t fees = 0;
  TROUPE_FIELDS("auction", lots, fees);
};

int main() {
  const auto careless = troupe::testkit::run_chaos<careless_auction>({.invariant = &careless_auction::audit});
  std::cout << "An equal bid is accepted:\n" << (careless ? careless->report : "not found") << '\n';
  const auto undeclared = troupe::testkit::run_chaos<undeclared_auction, v1::auction>();
  std::cout << "A new field is not declared:\n" << (undeclared ? undeclared->report : "not found") << '\n';
  return careless && undeclared ? 0 : 1;
}
