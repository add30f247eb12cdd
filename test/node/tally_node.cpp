// A node with the state machine of tally.hpp, for the Python scripts in this directory:
//
//   tally_node NAME DIRECTORY NAME=HOST:PORT,... SNAPSHOT_BYTES [CERTIFICATES]
//
// It answers each line of its standard input with one line:
//
//   status
//       the phase, the leader or "-", and the problem
//   members
//       NAME=ROLE for each
//   unreachable
//       the names of those members
//   remove NAME, transfer NAME, backup FILE
//       the outcome and its text
//   compare
//       "agree", or the members that differ, those that have not answered, and the problem
//   run COUNT IN_FLIGHT [read | BYTES] [futures | actor]
//       makes that many reads, or writes with so many extra bytes, by default with callbacks; the failures,
//       the seconds, and the longest wait in seconds
//   load FILE
//       starts to write and read until `rest`, and records each call and each reply in the file
// callers COUNT
//       so many callers write, each again after its reply, until `rest`
//   burst COUNT BYTES
//       submits that many writes of that size at once, and does not wait for them
//   offer PER_SECOND BYTES
//       the same at a steady rate, until `rest`
//   outcomes
//       how many of those were ok, had no effect, and have an unknown outcome
//   flood COUNT [retry]
//       the same with slow reads. With `retry`, each is submitted again after its reply, until `rest`
//   pending
//       how many of those have no reply yet, how many have failed, and how many reads have been executed here
//   trouble NAME NUMBER
//       sets one of the `troubles` below. The variable TALLY_NAME sets it from the start
//   anything else
//       submits it as a command; the outcome, and the reply with ";" for a newline
//
// The variable TALLY_buffer sets `trace_buffer_bytes`, and TALLY_timeout the `timeout` in milliseconds.

#include "actors/node/node.hpp"
#include "test/node/tally.hpp"
#include "test/node/timed_run.hpp"

#include <dlfcn.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <iterator>
#include <sstream>
#include <thread>

namespace troupe::test {

namespace {

using namespace std::chrono_literals;

duration monotonic_time() { return std::chrono::steady_clock::now().time_since_epoch(); }

/// What goes wrong in this process, in milliseconds.
struct {
  std::atomic<std::int64_t> apply, read, load; ///< how long such a call takes; `read` is for those of `flood`
  std::atomic<std::int64_t> sync;              ///< likewise
  std::atomic<std::int64_t> lag_sync;          ///< likewise, but only of the file `clock-lag`
  std::atomic<std::int64_t> date;              ///< how far the wall clock is ahead

  void for_each(const auto& visit) {
    visit("apply", apply), visit("read", read), visit("load", load), visit("sync", sync), visit("date", date);
    visit("lag_sync", lag_sync);
  }
} troubles;
std::atomic<std::uint64_t> slow_reads = 0;

/// Returns early if the time is shortened meanwhile.
void take_time(const std::atomic<std::int64_t>& milliseconds) {
  if (milliseconds == 0)
    return;
  for (const auto began = monotonic_time(); monotonic_time() < began + milliseconds.load() * 1ms;)
    std::this_thread::sleep_for(std::min<duration>(milliseconds.load() * 1ms, 10ms));
}

struct troubled_tally : tally {
  std::string apply(const command& cmd, const apply_context& context) override {
    take_time(troubles.apply);
    return tally::apply(cmd, context);
  }
  std::string read(const command& cmd, wall_time now) override {
    if (cmd.size() > 1) {
      ++slow_reads;
      take_time(troubles.read);
    }
    return tally::read(cmd, now);
  }
  void load(snapshot_parser& in) override {
    take_time(troubles.load);
    tally::load(in);
  }
};

class driver {
 public:
  explicit driver(const node_options& options)
      : writer_(fmt::format("{}.{}", options.name, monotonic_time().count())), node_(options) {}

  std::string execute(const std::vector<std::string>& words) {
    if (words.at(0) == "status") {
      const auto status = node_.status();
      return fmt::format("{} {} {}", to_string(status.phase), status.leader.empty() ? "-" : status.leader,
                         status.problem);
    }
    if (words[0] == "members")
      return members();
    if (words[0] == "unreachable")
      return unreachable();
    if (words[0] == "compare")
      return compare();
    if (words[0] == "run")
      return run(words);
    if (words[0] == "pending")
      return fmt::format("{} {} {}", pending_.load(), outcomes_[1] + outcomes_[2], slow_reads.load());
    if (words[0] == "outcomes")
      return fmt::format("{} {} {}", outcomes_[0].load(), outcomes_[1].load(), outcomes_[2].load());
    if (words[0] == "offer") {
      load_ = std::jthread(
          std::bind_front(&driver::offer, this, std::stoll(words.at(1)), padded_write(words.at(2))));
      return "ok";
    }
    if (words[0] == "callers") {
      are_callers_on_ = true;
      for (auto count = std::stoull(words.at(1)); count > 0; --count)
        write_again();
      return "ok";
    }
    if (words[0] == "trouble" || words[0] == "burst" || words[0] == "flood") {
      cause_trouble(words);
      return "ok";
    }
    if (words[0] == "load" || words[0] == "rest") {
      is_retrying_ = are_callers_on_ = false;
      // Opens the file before it answers, because the next fault may take the descriptors away.
      load_ = words[0] == "load"
                  ? std::jthread(std::bind_front(&driver::load, this, open_history(words.at(1))))
                  : std::jthread();
      return "ok";
    }
    auto result = call(words).get();
    std::ranges::replace(result.value, '\n', ';');
    return fmt::format("{} {}", to_string(result.outcome), result.value);
  }

 private:
  std::future<reply> call(const std::vector<std::string>& words) {
    if (words[0] == "remove")
      return node_.remove_member(words.at(1));
    if (words[0] == "transfer")
      return node_.transfer_leadership(words.at(1));
    if (words[0] == "backup")
      return node_.backup(words.at(1));
    return node_.submit(command(std::vector<std::string_view>(words.begin(), words.end())));
  }
  std::string unreachable() const {
    std::string text;
    for (const auto& [name, member] : node_.status().members)
      text += member.is_reachable ? "" : name + ' ';
    return text;
  }
  std::string members() const {
    std::string text;
    for (const auto& [name, member] : node_.status().members)
      text += fmt::format("{}={} ", name, to_string(member.role));
    return text;
  }
  std::string compare() {
    const auto result = node_.compare_states().get();
    return result.all_agree() ? "agree"
                              : fmt::format("differing={} unanswered={} {}", fmt::join(result.differing, ","),
                                            fmt::join(result.unanswered, ","), result.problem);
  }

  void cause_trouble(const std::vector<std::string>& words) {
    if (words[0] == "trouble")
      return troubles.for_each([&](const char* name, auto& value) {
        if (name == words.at(1))
          value = std::stoll(words.at(2));
      });
    is_retrying_ = words[0] == "flood" && words.size() > 2;
    const auto cmd = words[0] == "flood" ? command{"TOTAL", "slowly"} : padded_write(words.at(2));
    for (auto count = std::stoull(words.at(1)); count > 0; --count)
      submit_in_background(cmd);
  }
  static command padded_write(const std::string& bytes) {
    return {"GROW", "0", std::string(std::stoull(bytes), 'x')};
  }
  void offer(std::int64_t per_second, const command& cmd, const std::stop_token& stop) {
    for (auto next = std::chrono::steady_clock::now(); !stop.stop_requested();
         std::this_thread::sleep_until(next)) {
      submit_in_background(cmd);
      next += duration(1s) / per_second;
    }
  }
  void submit_in_background(const command& cmd) {
    ++pending_;
    node_.submit(cmd, [this, cmd](const reply& result) {
      ++outcomes_.at(static_cast<std::size_t>(result.outcome));
      if (is_retrying_)
        submit_in_background(cmd);
      --pending_;
    });
  }

  void write_again() {
    node_.submit({"GROW", "0"}, [this](const reply& result) {
      ++outcomes_.at(static_cast<std::size_t>(result.outcome));
      if (are_callers_on_)
        write_again();
    });
  }

  std::string run(const std::vector<std::string>& words) {
    const auto kind = words.size() > 3 ? words[3] : "0";
    run_plan plan{std::stoull(words.at(1)), std::stoull(words.at(2)), [] { return command{"TOTAL"}; }};
    if (kind != "read")
      plan.next_command = [this, value = std::string(std::stoull(kind), 'x')] {
        return command{"ADD", writer_, std::to_string(++last_number_), value};
      };
    const auto measure = words.back() == "futures" ? run_with_futures
                         : words.back() == "actor" ? run_with_actor
                                                   : run_with_callbacks;
    const auto result = measure(node_, plan);
    return fmt::format("{} {} {}", result.failures, in_seconds(result.elapsed),
                       in_seconds(result.longest_wait));
  }

  static int open_history(const std::string& path) {
    return ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  }
  /// The lines are "call WRITER NUMBER COMMAND TIME" and "return WRITER NUMBER OUTCOME TIME VALUE". Each has
  /// a system call of its own, so that a kill loses none.
  void load(int file, const std::stop_token& stop) {
    const auto record = [file](const std::string& line) {
      if (::write(file, line.data(), line.size()) < 0)
        std::abort();
    };
    for (; !stop.stop_requested(); std::this_thread::sleep_for(20ms))
      for (const bool is_read : {false, false, true, false, false}) {
        const auto number = std::to_string(++last_number_);
        const auto cmd = is_read ? command{"TOTAL"} : command{"ADD", writer_, number};
        record(fmt::format("call {} {} {} {}\n", writer_, number, cmd[0], monotonic_time().count()));
        node_.submit(cmd, [this, record, number](const reply& result) {
          record(fmt::format("return {} {} {} {} {}\n", writer_, number, to_string(result.outcome),
                             monotonic_time().count(), result.value));
        });
      }
  }

  std::string writer_;
  std::uint64_t last_number_ = 0;
  std::atomic<std::uint64_t> pending_ = 0;
  std::array<std::atomic<std::uint64_t>, 3> outcomes_{};
  std::atomic<bool> is_retrying_ = false, are_callers_on_ = false;
  node node_;
  std::jthread load_;
};

int serve(const std::vector<std::string>& arguments) {
  node_options options{.application = "tally",
                       .make_state = [] { return std::make_unique<troubled_tally>(); },
                       .name = arguments.at(1),
                       .initial_cluster = {},
                       .data = arguments.at(2),
                       .peer_certs = arguments.size() > 5 ? arguments[5] : "",
                       .snapshot_after_bytes = std::stoull(arguments.at(4)),
                       .on_log =
                           [](std::string_view line) {
                             std::cerr << fmt::format("{:.3f} {}\n", in_seconds(monotonic_time()), line);
                           }};
  std::istringstream members(arguments.at(3));
  for (std::string name, address; std::getline(members, name, '=') && std::getline(members, address, ',');)
    options.initial_cluster[name] = address;
  troubles.for_each([](const char* name, auto& value) {
    if (const char* const given = std::getenv(fmt::format("TALLY_{}", name).c_str()))
      value = std::stoll(given);
  });
  if (const char* const bytes = std::getenv("TALLY_buffer"))
    options.trace_buffer_bytes = std::stoull(bytes);
  if (const char* const timeout = std::getenv("TALLY_timeout"))
    options.timeout = std::stoll(timeout) * 1ms;
  driver self(options);
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream in(line);
    std::cout << self.execute({std::istream_iterator<std::string>(in), {}}) << '\n' << std::flush;
  }
  return 0;
}

} // namespace

} // namespace troupe::test

// These two take the place of the C library's.

extern "C" int fdatasync(int descriptor) {
  static const auto original = reinterpret_cast<int (*)(int)>(::dlsym(RTLD_NEXT, "fdatasync"));
  troupe::test::take_time(troupe::test::troubles.sync);
  if (troupe::test::troubles.lag_sync != 0 &&
      std::filesystem::read_symlink(fmt::format("/proc/self/fd/{}", descriptor)).stem() == "clock-lag")
    troupe::test::take_time(troupe::test::troubles.lag_sync);
  return original(descriptor);
}

extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
  static const auto original =
      reinterpret_cast<int (*)(clockid_t, timespec*)>(::dlsym(RTLD_NEXT, "clock_gettime"));
  const int result = original(clock, time);
  if (clock == CLOCK_REALTIME)
    time->tv_sec += troupe::test::troubles.date / 1'000;
  return result;
}

int main(int argc, char** argv) try {
  return troupe::test::serve({argv, argv + argc});
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 2;
}
