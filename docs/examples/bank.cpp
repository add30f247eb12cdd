// Replicating a custom state machine. Five replicas hold a bank's accounts. The leader crashes while
// transfers are in flight, and no money is lost. Then the bank runs under random faults.

#include <testkit/cluster/machine_chaos.hpp>
#include <testkit/cluster/test_cluster.hpp>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <map>

using namespace std::chrono_literals;

/// DEPOSIT account amount, TRANSFER from to amount, BALANCE account.
class bank : public troupe::small_state_machine<bank> {
 public:
  bool is_read(const troupe::command& cmd) const override { return cmd[0] == "BALANCE" && cmd.size() == 2; }
  std::string read(const troupe::command& cmd, troupe::wall_time) override {
    const auto found = balances_.find(cmd[1]);
    return std::to_string(found == balances_.end() ? 0 : found->second);
  }
  std::string apply(const troupe::command& cmd, const troupe::apply_context&) override {
    const bool is_transfer = cmd[0] == "TRANSFER" && cmd.size() == 4;
    if (!is_transfer && (cmd[0] != "DEPOSIT" || cmd.size() != 3))
      return "unknown command";
    const auto amount = std::strtoull(std::string(cmd[cmd.size() - 1]).c_str(), nullptr, 10);
    if (is_transfer) {
      auto& from = balances_[std::string(cmd[1])];
      if (from < amount)
        return "insufficient funds";
      from -= amount;
    } else {
      deposited_ += amount;
    }
    balances_[std::string(cmd[cmd.size() - 2])] += amount;
    return "done";
  }

  /// Says what is wrong, unless the balances add up to the deposits.
  std::optional<std::string> audit() const {
    std::uint64_t total = 0;
    for (const auto& [account, balance] : balances_)
      total += balance;
    if (total == deposited_)
      return std::nullopt;
    return "the balances add up to " + std::to_string(total) + ", not " + std::to_string(deposited_);
  }

  void save(std::string& out) const {
    troupe::write_number(out, deposited_);
    troupe::write_number(out, balances_.size());
    for (const auto& [account, balance] : balances_) {
      troupe::write_text(out, account);
      troupe::write_number(out, balance);
    }
  }
  void load(troupe::snapshot_parser& in) {
    deposited_ = in.number();
    balances_.clear();
    for (auto remaining = in.number(); remaining > 0 && !in.stopped(); --remaining) {
      const std::string account(in.text());
      balances_[account] = in.number();
    }
  }

 private:
  std::map<std::string, std::uint64_t, std::less<>> balances_;
  std::uint64_t deposited_ = 0;
};

troupe::command random_command(troupe::random_source& rng) {
  const auto account = [&] { return rng.pick<std::string>({"ann", "bob", "cleo"}); };
  if (rng.bernoulli(0.3))
    return {"BALANCE", account()};
  if (rng.bernoulli(0.2))
    return {"DEPOSIT", account(), "100"};
  return {"TRANSFER", account(), account(), std::to_string(rng.below(200))};
}

bool survives_chaos() {
  const auto failure = troupe::testkit::run_chaos(
      {.make_state = [] { return std::make_unique<bank>(); },
       .make_command = random_command,
       .runs = 20,
       .invariant = [](troupe::state_machine& state) { return static_cast<bank&>(state).audit(); }});
  std::puts(failure ? failure->report.c_str() : "20 runs with random faults passed");
  return !failure;
}

int main() try {
  troupe::testkit::test_cluster cluster(
      {.replicas = 5, .seed = 4, .make_state = [] { return std::make_unique<bank>(); }});
  cluster.elect();
  const char* names[] = {"ann", "bob", "cleo"};
  for (const auto* name : names)
    cluster.execute({"DEPOSIT", name, "100"});

  for (std::uint16_t client = 0xC100; client < 0xC11E; ++client) // 30 concurrent clients
    cluster.submit({"TRANSFER", names[client % 3], names[client % 2], "40"}, {client});
  cluster.run_for(100us);
  const auto old_leader = cluster.crash_leader();
  const auto& requests = cluster.requests();
  const auto waiting = std::count_if(requests.begin(), requests.end(),
                                     [](const auto& request) { return !request.replied_at; });
  std::printf("%s crashed with %td transfers pending\n", to_string(old_leader).c_str(), waiting);
  cluster.run_for(10s);
  cluster.start(old_leader);

  unsigned long long sum = 0;
  for (const auto* name : names) {
    const auto balance = cluster.execute({"BALANCE", name}).value_or("0");
    std::printf("%s has %s\n", name, balance.c_str());
    sum += std::strtoull(balance.c_str(), nullptr, 10);
  }
  std::printf("total balance: %llu of 300\n", sum);
  return sum == 300 && cluster.verify().empty() && survives_chaos() ? 0 : 1;
} catch (const troupe::testkit::usage_error& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 2;
}
