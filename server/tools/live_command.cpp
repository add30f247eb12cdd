// troupe-server-tools live: a Jepsen-style test of a running cluster under fault injection.

#include "server/tools/live_command.hpp"

#include "app/output_file.hpp"
#include "app/print.hpp"
#include "server/common/passwords.hpp"
#include "server/store/text/numbers.hpp"
#include "server/tools/background_load.hpp"
#include "server/tools/failover_client.hpp"
#include "server/tools/lists.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <sstream>
#include <thread>

namespace troupe::tools {

namespace {

using namespace std::chrono_literals;

constexpr int active_list_count = 8;
/// Clients switch to a new key at this size, to keep reads cheap.
constexpr long long max_list_bytes = 1'000;

struct live_options {
  target_cluster servers;
  std::string password_file;
  double seconds = 30;
  std::size_t fault_count = 0; ///< if not 0, it ends the test instead of `seconds`
  std::string during;          ///< likewise, if not empty
  int clients = 8;
  int think_time_ms = 0;
  std::string fault;
  double fault_interval_s = 3;
  std::string heal;
  std::string history;
  bool uses_scripts = false;
  load_options load;
};

std::vector<std::string> split(std::string_view text) {
  std::istringstream in{std::string(text)};
  return {std::istream_iterator<std::string>(in), {}};
}

/// Wraps a command whose first argument is its only key in a script.
std::vector<std::string> as_script(std::vector<std::string> command) {
  command[0] = fmt::format("return redis.call('{}', KEYS[1], unpack(ARGV))", command[0]);
  command.insert(command.begin() + 1, "1");
  command.insert(command.begin(), "EVAL");
  return command;
}

std::optional<net::resp_reply> get(failover_client& conn, const std::string& key) {
  return conn.follow_redirects([&] { return conn.execute({"GET", key}); });
}

/// The clients retry after any error, so a wrong password would look like an outage.
void check_password(const target_cluster& servers) {
  failover_client conn(servers, 0);
  conn.ensure_connected();
  for (const auto* code : {"NOAUTH", "WRONGPASS"})
    if (conn.dial_error().find(code) != std::string::npos)
      throw app::usage_error(conn.dial_error());
}

/// Not an error, because the servers may still be starting.
void warn_if_unreachable(const target_cluster& servers) {
  failover_client conn(servers, 0);
  for (std::size_t attempt = 0; attempt < servers.addresses.size(); ++attempt)
    if (conn.ensure_connected())
      return;
  app::print(stderr, "No server accepts writes yet; still trying. Last error: {}\n",
             conn.dial_error().empty() ? "no usable reply to ROLE. TLS is not supported" : conn.dial_error());
}

/// Otherwise the load would try forever to select its database, and the test would pass without it.
void check_load_database(const target_cluster& servers) {
  const auto reply =
      failover_client(servers, 0).execute({"SELECT", std::to_string(background_load::database)});
  if (reply && reply->is_error() && reply->text.starts_with("ERR"))
    throw app::usage_error("--ballast needs database 1: " + reply->text);
}

/// They share a hash tag, because a transaction must stay within one slot.
constexpr int lists_in_use = 4;
/// Clients switch to new keys at this average length, to keep reads cheap.
constexpr int elements_per_list = 64;
constexpr int max_micro_ops = 4;

/// Elle's list-append workload over MULTI/EXEC.
class live_transactions {
 public:
  /// @param prefix  prepended to every key
  live_transactions(std::string prefix, list_history& history)
      : prefix_(std::move(prefix)), history_(history) {}

  /// Runs one transaction of random appends and reads. Thread-safe.
  /// @param process  see `list_history::invoke`
  outcome run_random_transaction(failover_client& conn, int process, std::mt19937& rng) {
    std::vector<micro_op> ops(1 + rng() % max_micro_ops);
    const int first = last_element_ / (lists_in_use * elements_per_list) * lists_in_use;
    for (auto& op : ops) {
      op = {rng() % 2 == 0, std::to_string(first + static_cast<int>(rng() % lists_in_use))};
      if (op.is_append)
        op.elements = {std::to_string(++last_element_)};
    }
    return execute_and_record(conn, process, std::move(ops));
  }

  /// Reads every list. Returns false if a read fails.
  bool read_all(failover_client& conn, int process) {
    const int count = (last_element_ / (lists_in_use * elements_per_list) + 1) * lists_in_use;
    for (int list = 0; list < count; ++list)
      if (execute_and_record(conn, process, {{false, std::to_string(list)}}) != outcome::ok)
        return false;
    return true;
  }

  std::size_t attempted() const { return attempted_; }
  /// The acknowledged transactions with an append.
  std::size_t committed() const { return committed_; }

 private:
  outcome execute_and_record(failover_client& conn, int process, std::vector<micro_op> ops) {
    ++attempted_;
    auto call = history_.invoke(process, std::move(ops));
    const auto status = execute(conn, call.ops);
    history_.complete(call, status, conn.server());
    if (status == outcome::ok && std::ranges::any_of(call.ops, &micro_op::is_append))
      ++committed_;
    return status;
  }

  /// Returns the reply to EXEC, or an error that has prevented it.
  std::optional<net::resp_reply> send(failover_client& conn, const std::vector<micro_op>& ops) const {
    // An error before EXEC is a definite failure.
    static const net::resp_reply aborted{'-', "EXECABORT", {}};
    if (outcome_of(conn.execute({"MULTI"})) != outcome::ok)
      return aborted;
    for (const auto& op : ops) {
      const auto key = tagged_key(prefix_ + op.list, std::stoi(op.list) / lists_in_use);
      const auto queued = op.is_append ? conn.execute({"RPUSH", key, op.elements.front()})
                                       : conn.execute({"LRANGE", key, "0", "-1"});
      if (outcome_of(queued) == outcome::ok)
        continue;
      const bool is_moved = queued && queued->text.starts_with("MOVED ");
      return is_moved && outcome_of(conn.execute({"DISCARD"})) == outcome::ok ? *queued : aborted;
    }
    return std::ranges::any_of(ops, &micro_op::is_append) ? conn.execute_write({"EXEC"})
                                                          : conn.execute({"EXEC"});
  }

  outcome execute(failover_client& conn, std::vector<micro_op>& ops) const {
    const auto replies = conn.follow_redirects([&] { return send(conn, ops); });
    if (const auto status = outcome_of(replies); status != outcome::ok)
      return status;
    if (replies->elements.size() != ops.size())
      return outcome::unknown;
    for (std::size_t n = 0; n < ops.size(); ++n)
      if (!ops[n].is_append)
        for (const auto& element : replies->elements[n].elements)
          ops[n].elements.push_back(element.text);
    return outcome::ok;
  }

  std::string prefix_;
  list_history& history_;
  std::atomic<int> last_element_{0};
  std::atomic<std::size_t> attempted_{0};
  std::atomic<std::size_t> committed_{0};
};

/// Counts the outcomes of one kind of operation.
struct tally {
  std::atomic<std::size_t> ok{0}, unknown{0};

  outcome count(outcome status) {
    ok += status == outcome::ok ? 1 : 0;
    unknown += status == outcome::unknown ? 1 : 0;
    return status;
  }
};

/// Runs the clients and the fault command, then checks the recorded history.
class live_test {
 public:
  explicit live_test(const live_options& options) : options_(options) {
    for (auto& generation : generations_)
      generation = 0;
  }

  check::exit_status run() {
    if (options_.load.hostile_clients > 0)
      app::print("The hostile clients have seed {}.\n", options_.load.seed);
    background_load load(options_.servers, options_.load);
    std::vector<std::jthread> clients;
    for (int n = 0; n < options_.clients; ++n)
      clients.emplace_back([this, n] { run_client(n); });
    try {
      run_nemesis();
    } catch (...) {
      stopped_ = true; // unwinding joins the clients
      throw;
    }
    stopped_ = true;
    duration_ = now();
    clients.clear();
    app::print("{}", app::lines{load.stop()});
    if (!options_.heal.empty() && std::system(options_.heal.c_str()) != 0)
      throw app::usage_error("--heal: command failed");
    const auto anomalies = check_results();
    report(anomalies);
    if (!anomalies.empty())
      return check::check_failed;
    if (has_task_failed_)
      throw app::usage_error("--during: command failed");
    if (const auto gap = find_missing_evidence(load); !gap.empty())
      throw app::usage_error(fmt::format("{}: verdict unknown", gap));
    app::print("No lost writes, duplicate writes or stale reads. Transactions were strictly serializable.\n");
    return check::check_passed;
  }

 private:
  timestamp now() const {
    return std::chrono::duration_cast<timestamp>(std::chrono::steady_clock::now() - start_time_);
  }
  std::string list_key(int slot, int generation) const {
    return tagged_key(fmt::format("troupe-live:{}:{}.{}", run_id_, slot, generation), slot);
  }
  std::string counter_key() const { return tagged_key(fmt::format("troupe-live:{}:count", run_id_), 0); }

  void run_nemesis() {
    std::future<int> task;
    if (!options_.during.empty())
      task = std::async(std::launch::async, [this] { return std::system(options_.during.c_str()); });
    const auto end = options_.fault_count > 0 || task.valid()
                         ? timestamp::max()
                         : timestamp(static_cast<std::int64_t>(options_.seconds * 1e6));
    const timestamp interval(static_cast<std::int64_t>(options_.fault_interval_s * 1e6));
    while (now() < end) {
      if (!task.valid())
        std::this_thread::sleep_for(std::min(interval, end - now()));
      else if (task.wait_for(interval) == std::future_status::ready)
        return void(has_task_failed_ = task.get() != 0);
      if (options_.fault.empty() || now() >= end)
        continue;
      if (std::system(options_.fault.c_str()) != 0)
        throw app::usage_error("--fault: command failed");
      has_fault_after_write_ = appends_.ok + increments_.ok + transactions_.committed() > 0;
      if (++faults_ == options_.fault_count)
        return std::this_thread::sleep_for(interval); // the last fault lasts as long as the others
    }
  }

  std::optional<net::resp_reply> write(failover_client& conn, const std::vector<std::string>& command,
                                       std::mt19937& rng) {
    const bool is_script = options_.uses_scripts && rng() % 2 != 0;
    auto reply =
        conn.follow_redirects([&] { return conn.execute_write(is_script ? as_script(command) : command); });
    if (is_script && outcome_of(reply) == outcome::ok)
      ++scripts_ok_;
    return reply;
  }

  outcome append_to(failover_client& conn, int process, int slot, const std::string& element,
                    std::mt19937& rng) {
    auto generation = generations_[slot].load();
    const auto key = list_key(slot, generation);
    const auto call = history_.invoke(process, {{true, '"' + key + '"', {element}}});
    const auto reply = write(conn, {"APPEND", key, element + ' '}, rng);
    const auto status = outcome_of(reply);
    history_.complete(call, status, conn.server());
    if (status == outcome::ok && store::parse_integer(reply->text).value_or(0) > max_list_bytes)
      generations_[slot].compare_exchange_strong(generation, generation + 1);
    return status;
  }

  outcome read_list(failover_client& conn, int process, const std::string& key) {
    auto call = history_.invoke(process, {{false, '"' + key + '"'}});
    const auto reply = get(conn, key);
    const auto status = outcome_of(reply);
    if (status == outcome::ok)
      call.ops.front().elements = split(reply->text);
    history_.complete(call, status, conn.server());
    return status;
  }

  /// @param element  unique
  outcome run_random_operation(failover_client& conn, int process, const std::string& element,
                               std::mt19937& rng) {
    const auto slot = static_cast<int>(rng() % active_list_count);
    switch (rng() % 4) {
    case 0:
      return appends_.count(append_to(conn, process, slot, element, rng));
    case 1:
      return reads_.count(read_list(conn, process, list_key(slot, generations_[slot])));
    case 2:
      return increments_.count(outcome_of(write(conn, {"INCR", counter_key()}, rng)));
    default:
      return transactions_.run_random_transaction(conn, process, rng);
    }
  }

  void run_client(int client_id) {
    std::mt19937 rng(static_cast<unsigned>(client_id));
    failover_client conn(options_.servers, static_cast<std::size_t>(client_id));
    int process = client_id;
    timestamp max_latency{0};
    for (std::int64_t element = client_id; !stopped_; element += options_.clients) {
      if (!conn.ensure_connected())
        continue;
      const auto call_time = now();
      const auto status = run_random_operation(conn, process, std::to_string(element), rng);
      process += status == outcome::unknown ? options_.clients : 0;
      if (status == outcome::ok)
        max_latency = std::max(max_latency, now() - call_time);
      else
        conn.disconnect();
      std::this_thread::sleep_for(std::chrono::milliseconds(options_.think_time_ms));
    }
    const std::lock_guard lock(mutex_);
    redirects_ += conn.redirects();
    max_latency_ = std::max(max_latency_, max_latency);
  }

  /// Retries for a minute, because nodes may still be recovering.
  /// @param attempt  receives a process number, and returns whether it has succeeded
  void final_read(failover_client& conn, const std::function<bool(int)>& attempt) {
    for (const auto start_time = now(); now() < start_time + 60s; conn.disconnect())
      if (attempt(--final_process_))
        return;
    throw app::usage_error("final read timed out after 60 s: verdict unknown");
  }

  std::vector<anomaly> check_results() {
    failover_client conn(options_.servers, 0);
    for (int slot = 0; slot < active_list_count; ++slot)
      for (int generation = 0; generation <= generations_[slot]; ++generation)
        final_read(conn, [&](int process) {
          return read_list(conn, process, list_key(slot, generation)) == outcome::ok;
        });
    std::optional<net::resp_reply> count;
    final_read(conn, [&](int) { return outcome_of(count = get(conn, counter_key())) == outcome::ok; });
    final_read(conn, [&](int process) { return transactions_.read_all(conn, process); });
    app::write_file(options_.history, history_.text());
    auto anomalies = history_.check();
    const auto value = store::parse_integer(count->text).value_or(0);
    for (auto& anomaly : check_counter(increments_.ok, increments_.unknown, value))
      anomalies.push_back(std::move(anomaly));
    return anomalies;
  }

  /// Returns why the absence of anomalies proves too little, or nothing if the run has tested all that the
  /// verdict claims and the options ask for.
  std::string_view find_missing_evidence(const background_load& load) const {
    if (appends_.ok == 0)
      return "no append was acknowledged";
    if (increments_.ok == 0)
      return "no increment was acknowledged";
    if (transactions_.committed() == 0)
      return "no transaction with a write was acknowledged";
    if (reads_.ok == 0)
      return "no read was completed during the writes";
    if (options_.uses_scripts && scripts_ok_ == 0)
      return "--scripts: no script was acknowledged";
    if (options_.load.ballast_mb_per_s > 0 && !load.has_written())
      return "--ballast: no ballast was acknowledged";
    if (!options_.fault.empty() && faults_ == 0)
      return "--fault: the run has ended before the first fault (see --every)";
    if (!options_.fault.empty() && !has_fault_after_write_)
      return "--fault: no write was acknowledged before the last fault";
    return {};
  }

  void report(const std::vector<anomaly>& anomalies) const {
    app::print("{} clients in {:.0f} s{}: {} appends and {} increments acknowledged, {} reads completed, "
               "{} transactions attempted.\n{} writes indeterminate. Maximum latency: {:.2f} s.\n",
               options_.clients, std::chrono::duration<double>(duration_).count(),
               options_.fault.empty() ? "" : ", " + app::pluralize(faults_, "fault"), appends_.ok.load(),
               increments_.ok.load(), reads_.ok.load(), transactions_.attempted(),
               appends_.unknown + increments_.unknown, std::chrono::duration<double>(max_latency_).count());
    if (options_.uses_scripts)
      app::print("{} of the acknowledged writes were scripts.\n", scripts_ok_.load());
    if (redirects_ > 0)
      app::print("The clients followed {}.\n", app::pluralize(redirects_, "redirect"));
    for (const auto& anomaly : anomalies) {
      app::print("\n{} ({})\n", anomaly.description, app::pluralize(anomaly.count, "time"));
      for (const auto& line : anomaly.example)
        app::print("  {}\n", line);
    }
  }

  const live_options& options_;
  std::string run_id_ = fmt::format("{:08x}", std::random_device{}());
  std::chrono::steady_clock::time_point start_time_ = std::chrono::steady_clock::now();
  std::atomic<bool> stopped_{false};
  std::array<std::atomic<int>, active_list_count> generations_;
  std::atomic<std::size_t> scripts_ok_{0};
  std::size_t faults_ = 0;
  bool has_fault_after_write_ = false;
  bool has_task_failed_ = false;
  timestamp duration_{0};
  int final_process_ = 0;
  tally appends_, reads_, increments_;
  list_history history_;
  live_transactions transactions_{fmt::format("troupe-live:{}:list:", run_id_), history_};

  std::mutex mutex_; ///< guards the members below
  std::size_t redirects_ = 0;
  timestamp max_latency_{0};
};

/// Without the hidden `--password`, the password would be taken for an address, and be shown in the error.
void add_password_options(CLI::App& command, std::string& password_file) {
  command
      .add_option("--password-file", password_file,
                  "A file whose first line is the password for AUTH (default: the file in "
                  "TROUPE_PASSWORD_FILE, or the password in TROUPE_PASSWORD)")
      ->type_name("FILE");
  const auto refuse = [](const std::string&) {
    throw app::usage_error("every local user can see a password on the command line: set TROUPE_PASSWORD, or "
                           "use --password-file");
  };
  command.add_option_function<std::string>("--password", refuse)->group("");
}

void check_address(const std::string& address) {
  if (address.contains("://") || address.contains('@')) // It is not shown, because it may contain a password.
    throw app::usage_error("expected HOST:PORT instead of a URL. A password belongs in TROUPE_PASSWORD");
  if (!address.contains(':'))
    throw app::usage_error(fmt::format("{}: missing port, expected HOST:PORT", address));
}

void add_load_options(CLI::App& command, load_options& load) {
  auto* ballast =
      command
          .add_option("--ballast", load.ballast_mb_per_s,
                      "Also write this many MB a second to database 1, so that snapshots become due")
          ->check(CLI::Range(0.1, 1'000.0));
  command
      .add_option("--hostile-clients", load.hostile_clients,
                  "Number of extra clients that try to exhaust memory and disk. Fills and FLUSHES database 1 "
                  "repeatedly")
      ->check(CLI::Range(1, 100))
      ->needs(ballast);
  command.add_option("--seed", load.seed, "Seed of the ballast and the hostile clients")
      ->capture_default_str();
}

} // namespace

void add_live_command(CLI::App& app, check::exit_status& status) {
  auto& command = *app::add_subcommand(app, "live", "Checks a running cluster under fault injection");
  auto options = std::make_shared<live_options>();
  command.footer("Works with any Redis-compatible server, and follows MOVED. Uses keys with the prefix "
                 "troupe-live: and the hash tags {0} to {7}.\nExit "
                 "status: 0 if no anomaly was found, 1 if one was, 3 if the check could not be completed, or "
                 "has tested too little, as when no write was acknowledged.");
  command.add_option("ADDRESS", options->servers.addresses, "HOST:PORT of each node")->required();
  command.add_option("--sentinel", options->servers.sentinel_master,
                     "Treat the addresses as Sentinels and look up this master name");
  add_password_options(command, options->password_file);
  command
      .add_option("--wait", options->servers.wait_replicas,
                  "Count a write as acknowledged only if WAIT confirms this many replicas within a second")
      ->check(CLI::Range(1, 1'000));
  auto* seconds = command.add_option("--for", options->seconds, "Duration in seconds")->capture_default_str();
  command.add_option("--clients", options->clients, "Number of concurrent clients")
      ->capture_default_str()
      ->check(CLI::Range(1, 1'000));
  command.add_option("--think-time", options->think_time_ms, "Milliseconds between a client's operations")
      ->capture_default_str()
      ->check(CLI::Range(0, 10'000));
  auto* fault =
      command.add_option("--fault", options->fault, "Shell command that injects a fault; run periodically");
  auto* faults = command.add_option("--faults", options->fault_count, "Stop after this many faults")
                     ->check(CLI::Range(1, 1'000'000))
                     ->needs(fault)
                     ->excludes(seconds);
  command
      .add_option("--during", options->during,
                  "Run this shell command once, such as a resharding, and stop when it ends")
      ->excludes(seconds)
      ->excludes(faults);
  command.add_option("--every", options->fault_interval_s, "Seconds between faults")->capture_default_str();
  command.add_option("--heal", options->heal, "Shell command that heals all faults before the final check");
  command.add_option("--history", options->history,
                     "Write the transaction history to this file, for troupe-check history");
  command.add_flag("--scripts", options->uses_scripts,
                   "Send half of the appends and increments as Lua scripts");
  add_load_options(command, options->load);
  command.callback([options, &status] {
    std::ranges::for_each(options->servers.addresses, check_address);
    if (options->fault_count > 0 && options->fault.empty())
      throw app::usage_error("--faults: the command of --fault is empty");
    options->servers.password = common::find_password(options->password_file, "TROUPE_PASSWORD");
    app::protect_inputs({options->password_file});
    app::prepare_outputs({options->history});
    check_password(options->servers);
    warn_if_unreachable(options->servers);
    if (options->load.ballast_mb_per_s > 0)
      check_load_database(options->servers);
    status = live_test(*options).run();
  });
}

} // namespace troupe::tools
