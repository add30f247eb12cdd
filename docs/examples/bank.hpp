#pragma once
// A state machine with strings: the accounts of a bank. bank.cpp tests it, and bank_node.cpp runs it.

#include <troupe/state_machine.hpp>

#include <charconv>
#include <cstdint>
#include <map>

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
    const std::string_view digits = cmd[cmd.size() - 1];
    std::uint64_t amount = 0;
    const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), amount);
    if (error != std::errc() || end != digits.data() + digits.size() ||
        (!is_transfer && amount > UINT64_MAX - deposited_))
      return "invalid amount";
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

  const auto& balances() const { return balances_; }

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
