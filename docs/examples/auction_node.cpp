// Runs one of the auction's three nodes until its standard input ends, and executes each line of that:
//
//   offer ITEM MINUTES, bid ITEM BIDDER AMOUNT, best_bid ITEM
//
// With -DAUCTION_V2 it is the second version, which adds: offer ITEM MINUTES MIN_RAISE, withdraw ITEM

#ifdef AUCTION_V2
#include "auction_v2.hpp"
using namespace v2;
#else
#include "auction.hpp"
using namespace v1;
#endif

#include <troupe/node.hpp>

#include <iostream>
#include <sstream>

/// Whether the line is this verb, followed by exactly these fields. A stream would take -1 for a huge number.
bool scan(const std::string& line, std::string_view verb, auto&... fields) {
  std::istringstream in(line);
  std::string word;
  return !line.contains(" -") && ((in >> word) >> ... >> fields) && word == verb && !(in >> word);
}

std::string submit(troupe::typed_node<auction>& node, const auto& cmd) {
  const auto result = node.submit(cmd).get();
  if (!result)
    return std::format("{}: {}", result.error().outcome, result.error().message);
  return troupe::show(*result);
}

std::string execute(troupe::typed_node<auction>& node, const std::string& line) {
  if (offer cmd; scan(line, "offer", cmd.item, cmd.minutes))
    return submit(node, cmd);
  if (bid cmd; scan(line, "bid", cmd.item, cmd.bidder, cmd.amount))
    return submit(node, cmd);
  if (best_bid cmd; scan(line, "best_bid", cmd.item))
    return submit(node, cmd);
#ifdef AUCTION_V2
  if (offer cmd; scan(line, "offer", cmd.item, cmd.minutes, cmd.min_raise))
    return submit(node, cmd);
  if (withdraw cmd; scan(line, "withdraw", cmd.item))
    return submit(node, cmd);
#endif
  return "invalid command";
}

int main(int argc, char** argv) try {
  if (argc != 3)
    throw std::invalid_argument("usage: auction_node a|b|c DIRECTORY");
  troupe::typed_node<auction> node({
      .application = "auction",
      .name = argv[1],
      .initial_cluster = {{"a", "127.0.0.1:7141"}, {"b", "127.0.0.1:7142"}, {"c", "127.0.0.1:7143"}},
      .data = argv[2],
      .on_stop = [](std::string_view reason) { std::cerr << "stopped: " + std::string(reason) + '\n'; },
  });
  std::cout << argv[1] << " runs version " << troupe::version_of<auction>() << '\n' << std::flush;
  for (std::string line; std::getline(std::cin, line);)
    std::cout << execute(node, line) << '\n' << std::flush;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 2;
}
