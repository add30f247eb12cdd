// troupe-check live: a Jepsen-style test of a running cluster under fault injection.

#include "app/check/command.hpp"
#include "app/check/live_transactions.hpp"
#include "store/numbers.hpp"
#include "testkit/check/live/lists.hpp"
#include "testkit/check/transactions/check.hpp"
#include "testkit/check/transactions/read.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <sstream>
#include <thread>

namespace troupe::check {

namespace {

using namespace std::chrono_literals;
using live::moment;
using live::outcome;

constexpr int lists_at_once = 8;
/// Clients switch to a new key at this size, to keep reads cheap.
constexpr long long longest_list_bytes = 1'000;

struct live_options {
  cluster servers;
  double seconds = 30;
  int clients = 8;
  std::string fault;
  double fault_every_s = 3;
  std::string heal;
  std::string history;
};

std::vector<std::string> split(std::string_view text) {
  std::istringstream in{std::string(text)};
  return {std::istream_iterator<std::string>(in), {}};
}

std::vector<std::string> split_lines(const std::string& text) {
  std::vector<std::string> lines;
  std::istringstream in(text);
  for (std::string line; std::getline(in, line);)
    lines.push_back(line);
  return lines;
}

/// Runs the clients and the fault command, then checks the recorded history.
class proof {
 public:
  explicit proof(const live_options& o) : options_(o) {
    for (auto& g : generations_)
      g = 0;
  }

  exit_status run() {
    std::vector<std::jthread> clients;
    for (int n = 0; n < options_.clients; ++n)
      clients.emplace_back([this, n] { work(n); });
    break_it();
    is_over_ = true;
    clients.clear();
    if (!options_.heal.empty() && std::system(options_.heal.c_str()) != 0)
      throw usage_error("--heal: command failed");
    return judge();
  }

 private:
  moment now() const { return std::chrono::duration_cast<moment>(std::chrono::steady_clock::now() - begun_); }
  std::string list(int n, int generation) const {
    return fmt::format("troupe-live:{}:{}.{}", run_, n, generation);
  }
  std::string counter() const { return fmt::format("troupe-live:{}:count", run_); }

  void break_it() {
    const moment end(static_cast<std::int64_t>(options_.seconds * 1e6));
    const moment pause(static_cast<std::int64_t>(options_.fault_every_s * 1e6));
    while (now() < end) {
      std::this_thread::sleep_for(std::min(pause, end - now()));
      if (options_.fault.empty() || now() >= end)
        continue;
      if (std::system(options_.fault.c_str()) != 0)
        throw usage_error("--fault: command failed");
      ++faults_;
    }
  }

  void work(int number) {
    std::mt19937 random(static_cast<unsigned>(number));
    connection c(options_.servers, static_cast<std::size_t>(number));
    std::vector<live::append> appends;
    std::vector<live::read> reads;
    std::size_t counted = 0, perhaps = 0;
    int process = number;
    moment longest{0};
    for (int n = 0; !is_over_; ++n) {
      if (!c.is_connected())
        continue;
      const auto slot = static_cast<int>(random() % lists_at_once);
      auto generation = generations_[slot].load();
      const auto name = list(slot, generation);
      const auto server = c.server();
      const auto asked = now();
      outcome how{};
      switch (random() % 4) {
      case 0: {
        const auto element = fmt::format("{}.{}", number, n);
        const auto r = c.ask({"APPEND", name, element + ' '});
        how = outcome_of(r);
        appends.push_back({name, element, server, asked, now(), how});
        if (how == outcome::done && kv::parse_integer(r->text).value_or(0) > longest_list_bytes)
          generations_[slot].compare_exchange_strong(generation, generation + 1);
        break;
      }
      case 1: {
        const auto r = c.ask({"GET", name});
        how = outcome_of(r);
        if (how == outcome::done)
          reads.push_back({name, split(r->text), server, asked, now()});
        break;
      }
      case 2:
        how = outcome_of(c.ask({"INCR", counter()}));
        counted += how == outcome::done ? 1 : 0;
        perhaps += how == outcome::unknown ? 1 : 0;
        break;
      default:
        how = transactions_.work(c, process, random);
        process += how == outcome::unknown ? options_.clients : 0;
      }
      if (how == outcome::done)
        longest = std::max(longest, now() - asked);
      else
        c.leave();
    }
    const std::lock_guard lock(mutex_);
    appends_.insert(appends_.end(), appends.begin(), appends.end());
    reads_.insert(reads_.end(), reads.begin(), reads.end());
    counted_ += counted;
    perhaps_ += perhaps;
    longest_ = std::max(longest_, longest);
  }

  /// Retries for a minute, because nodes may still be recovering.
  std::optional<net::answer> ask_at_last(connection& c, const std::string& key) const {
    for (const auto begun = now(); now() < begun + 60s; c.leave())
      if (auto r = c.ask({"GET", key}); outcome_of(r) == outcome::done)
        return r;
    throw usage_error("final read timed out after 60 s: verdict unknown");
  }

  exit_status judge() {
    connection c(options_.servers, 0);
    std::vector<live::read> last;
    for (int n = 0; n < lists_at_once; ++n)
      for (int g = 0; g <= generations_[n]; ++g) {
        const auto asked = now();
        const auto r = ask_at_last(c, list(n, g));
        last.push_back({list(n, g), split(r->text), c.server(), asked, now()});
      }
    const auto count = ask_at_last(c, counter());
    auto findings = live::judge(appends_, reads_, last);
    const auto value = kv::parse_integer(count->text).value_or(0);
    for (auto& f : live::judge_count(counted_, perhaps_, value))
      findings.push_back(std::move(f));
    for (auto& f : judge_transactions(c))
      findings.push_back(std::move(f));
    report(findings);
    return findings.empty() ? all_right : not_right;
  }

  std::vector<live::finding> judge_transactions(connection& c) {
    const auto begun = now();
    for (int process = -1; !transactions_.read_all(c, process); --process, c.leave())
      if (now() > begun + 60s)
        throw usage_error("final read of the lists timed out after 60 s: verdict unknown");
    if (!options_.history.empty() &&
        !(std::ofstream(options_.history) << transactions_.history() << std::flush))
      throw usage_error(fmt::format("{}: {}", options_.history, std::strerror(errno)));
    const auto history = transactions::read(transactions_.history());
    transaction_count_ = history.transactions.size();
    std::vector<live::finding> findings;
    for (const auto& f : transactions::check(history).findings) {
      auto story = split_lines(describe(f));
      story.erase(story.begin()); // the heading would repeat the description
      findings.push_back({fmt::format("transactions are not strictly serializable, {}: {}", f.name, f.what),
                          f.count, std::move(story)});
    }
    return findings;
  }

  void report(const std::vector<live::finding>& findings) const {
    const auto appended = static_cast<std::size_t>(std::count_if(
        appends_.begin(), appends_.end(), [](const auto& a) { return a.outcome == outcome::done; }));
    const auto unknown = static_cast<std::size_t>(std::count_if(
        appends_.begin(), appends_.end(), [](const auto& a) { return a.outcome == outcome::unknown; }));
    fmt::print("{} clients in {:.0f} s, {}: {} appends and {} increments acknowledged, {} reads completed, "
               "{} transactions attempted.\n{} writes indeterminate. Maximum latency: {:.2f} s.\n",
               options_.clients, options_.seconds, app::counted(faults_, "fault"), appended, counted_,
               reads_.size(), transaction_count_, unknown + perhaps_,
               std::chrono::duration<double>(longest_).count());
    if (findings.empty())
      fmt::print(
          "No lost writes, duplicate writes or stale reads. Transactions were strictly serializable.\n");
    for (const auto& f : findings) {
      fmt::print("\n{} ({})\n", f.what, app::counted(f.count, "time"));
      for (const auto& line : f.story)
        fmt::print("  {}\n", line);
    }
  }

  const live_options& options_;
  std::string run_ = fmt::format("{:08x}", std::random_device{}());
  std::chrono::steady_clock::time_point begun_ = std::chrono::steady_clock::now();
  std::atomic<bool> is_over_{false};
  std::array<std::atomic<int>, lists_at_once> generations_;
  std::size_t faults_ = 0;

  std::mutex mutex_;
  std::vector<live::append> appends_;
  std::vector<live::read> reads_;
  std::size_t counted_ = 0, perhaps_ = 0;
  live_transactions transactions_{fmt::format("troupe-live:{}:list:", run_)};
  std::size_t transaction_count_ = 0;
  moment longest_{0};
};

} // namespace

void add_live_command(CLI::App& app, exit_status& status) {
  auto o = std::make_shared<live_options>();
  auto* command = app.add_subcommand("live", "Checks a running cluster under fault injection");
  command->footer("Works with any Redis-compatible server. Uses keys with the prefix troupe-live:.\nExit "
                  "status: 0 if no anomaly was found, 1 if one was, 3 if the check could not be completed.");
  command->add_option("HOST:PORT", o->servers.addresses, "Addresses of the cluster's nodes")->required();
  command->add_option("--sentinel", o->servers.service,
                      "Treat the addresses as Sentinels and look up this master name");
  command->add_option("--password", o->servers.password, "Password for AUTH")->envname("TROUPE_PASSWORD");
  command->add_option("--for", o->seconds, "Duration in seconds")->capture_default_str();
  command->add_option("--clients", o->clients, "Number of concurrent clients")
      ->capture_default_str()
      ->check(CLI::Range(1, 1'000));
  command->add_option("--fault", o->fault, "Shell command that injects a fault; run periodically");
  command->add_option("--every", o->fault_every_s, "Seconds between faults")->capture_default_str();
  command->add_option("--heal", o->heal, "Shell command that heals all faults before the final check");
  command->add_option("--history", o->history,
                      "Write the transaction history to this file, for troupe-check history");
  command->callback([o, &status] {
    for (const auto& s : o->servers.addresses)
      if (s.find(':') == s.npos)
        throw usage_error(fmt::format("{}: missing port, expected HOST:PORT", s));
    status = proof(*o).run();
  });
}

} // namespace troupe::check
