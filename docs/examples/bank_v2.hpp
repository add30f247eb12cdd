#pragma once
// The second version of the bank, which changes both `apply` and the snapshot. docs/operating-a-node.md
// upgrades a cluster to it.

#include "bank.hpp"

/// It refuses a transfer of more than 1,000. REFUSED reads how often it has done that.
class bank_v2 : public troupe::small_state_machine<bank_v2> {
 public:
  /// @param limit_since  the version from which the limit holds. 1 is a mistake, because it changes the past
  explicit bank_v2(std::uint32_t limit_since = 2) : limit_since_(limit_since) {}

  bool is_read(const troupe::command& cmd) const override {
    return cmd[0] == "REFUSED" || bank_.is_read(cmd);
  }
  std::string read(const troupe::command& cmd, troupe::wall_time now) override {
    return cmd[0] == "REFUSED" ? std::to_string(refused_) : bank_.read(cmd, now);
  }
  std::string apply(const troupe::command& cmd, const troupe::apply_context& context) override {
    version_ = context.version;
    if (version_ >= limit_since_ && is_over_limit(cmd)) {
      ++refused_;
      return "over the limit";
    }
    return bank_.apply(cmd, context);
  }

  void save(std::string& out) const {
    bank_.save(out);
    if (version_ >= 2)
      troupe::write_number(out, refused_);
  }
  void load(troupe::snapshot_parser& in) {
    bank_.load(in);
    version_ = in.has_input() ? 2 : 1;
    refused_ = version_ >= 2 ? in.number() : 0;
  }

 private:
  static bool is_over_limit(const troupe::command& cmd) {
    std::uint64_t amount = 0;
    if (cmd[0] == "TRANSFER" && cmd.size() == 4)
      std::from_chars(cmd[3].data(), cmd[3].data() + cmd[3].size(), amount);
    return amount > 1'000;
  }

  bank bank_;
  std::uint32_t limit_since_;
  std::uint32_t version_ = 1; ///< of the last write
  std::uint64_t refused_ = 0;
};
