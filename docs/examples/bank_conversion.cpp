// Moves the data of the bank, which is a class with strings, into a struct. It reads the directory of a
// stopped bank_node, founds a new cluster of one node, and asks that for an account.

#include "bank.hpp"

#include <troupe/node.hpp>

#include <iostream>

struct balance {
  std::string account;
  TROUPE_FIELDS("balance", account);
};

/// The typed bank, without the commands that this program does not use.
struct typed_bank {
  using commands = troupe::commands<balance>;
  std::map<std::string, std::uint64_t, std::less<>> balances;
  TROUPE_FIELDS("typed_bank", balances);

  std::uint64_t read(const balance& cmd) const {
    return balances.contains(cmd.account) ? balances.at(cmd.account) : 0;
  }
};

int main(int argc, char** argv) try {
  if (argc != 4)
    throw std::invalid_argument("usage: bank_conversion OLD_DIRECTORY NEW_DIRECTORY ACCOUNT");
  const troupe::node_options options{
      .application = "bank", .name = "a", .initial_cluster = {{"a", "127.0.0.1:7144"}}, .data = argv[2]};

  auto loaded = troupe::load_directory(argv[1], "bank", [] { return std::make_unique<bank>(); });
  typed_bank converted{.balances = dynamic_cast<const bank&>(*loaded.state).balances()};
  troupe::restore(options, troupe::typed_loaded_state(std::move(loaded), std::move(converted)));
  troupe::typed_node<typed_bank> node(options);

  const auto amount = node.submit(balance{argv[3]}).get();
  std::cout << argv[3] << " has " << troupe::show(amount) << '\n';
  return amount ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 2;
}
