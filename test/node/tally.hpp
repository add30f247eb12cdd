#pragma once
// A state machine that notices a write which is executed twice, or out of order.

#include "protocol/small_state_machine.hpp"

#include <chrono>
#include <map>

namespace troupe::test {

/// ADD writer number   returns the total of all ADDs. The numbers of a writer must rise
/// TOTAL               reads that total
/// REPORT              reads a line "writer count disorders" for each writer
/// GROW bytes          adds ballast to the state
/// TIME                returns `context.time`, in milliseconds
/// STAMP               stores the time of the local clock, which is a bug
class tally : public small_state_machine<tally> {
 public:
  bool is_read(const command& cmd) const override { return cmd[0] == "TOTAL" || cmd[0] == "REPORT"; }
  std::string read(const command& cmd, wall_time) override {
    if (cmd[0] == "TOTAL")
      return std::to_string(total_);
    std::string report;
    for (const auto& [name, own] : writers_)
      report += name + ' ' + std::to_string(own.count) + ' ' + std::to_string(own.disorders) + '\n';
    return report;
  }
  std::string apply(const command& cmd, const apply_context& context) override {
    if (cmd[0] == "TIME")
      return std::to_string(context.time.ms);
    if (cmd[0] == "GROW")
      return grow(std::stoull(std::string(cmd[1])));
    if (cmd[0] == "STAMP")
      return ballast_ = std::to_string(std::chrono::steady_clock::now().time_since_epoch().count());
    auto& own = writers_[std::string(cmd[1])];
    const auto number = std::stoull(std::string(cmd[2]));
    own.disorders += number <= own.last ? 1 : 0;
    own.last = number;
    ++own.count;
    return std::to_string(++total_);
  }

  void save(std::string& out) const {
    write_number(out, total_);
    write_text(out, ballast_);
    for (const auto& [name, own] : writers_) {
      write_text(out, name);
      for (const auto number : {own.count, own.last, own.disorders})
        write_number(out, number);
    }
  }
  virtual void load(snapshot_parser& in) {
    total_ = in.number();
    ballast_ = in.text();
    while (in.has_input() && !in.stopped()) {
      auto& own = writers_[std::string(in.text())];
      own = {in.number(), in.number(), in.number()};
    }
  }

 private:
  struct writer {
    std::uint64_t count = 0, last = 0, disorders = 0;
  };

  /// The ballast does not compress.
  std::string grow(std::size_t bytes) {
    std::uint64_t bits = ballast_.size() + 1;
    for (std::size_t added = 0; added < bytes; added += sizeof bits) {
      bits ^= bits << 13U, bits ^= bits >> 7U, bits ^= bits << 17U;
      ballast_.append(reinterpret_cast<const char*>(&bits), sizeof bits);
    }
    return std::to_string(ballast_.size());
  }

  std::uint64_t total_ = 0;
  std::map<std::string, writer> writers_;
  std::string ballast_;
};

} // namespace troupe::test
