// A node with the state machine of tally.hpp, for faults.py and bench.py:
//
//   tally_node NAME DIRECTORY NAME=HOST:PORT,... SNAPSHOT_BYTES [CERTIFICATES]
//
// It answers each line of its standard input with one line:
//
//   status
//       the phase, the leader or "-", and the problem
//   members
//       NAME=ROLE for each
//   remove NAME
//       the outcome and its text
//   compare
//       "agree", or the members that differ, those that have not answered, and the problem
//   run COUNT IN_FLIGHT
//       makes that many writes; the failures, the seconds, and the longest wait in seconds
//   load FILE
//       starts to write and read until `rest`, and records each call and each reply in the file
//   anything else
//       submits it as a command; the outcome, and the reply with ";" for a newline

#include "actors/node/node.hpp"
#include "test/node/tally.hpp"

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
    if (words[0] == "compare")
      return compare();
    if (words[0] == "run")
      return run(std::stoull(words.at(1)), std::stoull(words.at(2)));
    if (words[0] == "load" || words[0] == "rest") {
      load_ = words[0] == "load" ? std::jthread(std::bind_front(&driver::load, this, words.at(1)))
                                 : std::jthread();
      return "ok";
    }
    auto result =
        words[0] == "remove"
            ? node_.remove_member(words.at(1)).get()
            : node_.submit(command(std::vector<std::string_view>(words.begin(), words.end()))).get();
    std::ranges::replace(result.value, '\n', ';');
    return fmt::format("{} {}", to_string(result.outcome), result.value);
  }

 private:
  struct run_state {
    std::uint64_t unsent = 0, unanswered = 0, failures = 0;
    duration longest{0};
    std::promise<void> done{};
  };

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

  /// After the first, all writes are submitted by callbacks, which run one at a time.
  std::string run(std::uint64_t count, std::uint64_t in_flight) {
    run_ = {count, count};
    const auto started = monotonic_time();
    node_.submit({"TOTAL"}, [this, in_flight](const reply&) {
      for (std::uint64_t i = 0; i < in_flight; ++i)
        submit_next();
    });
    run_.done.get_future().wait();
    return fmt::format("{} {} {}", run_.failures, in_seconds(monotonic_time() - started),
                       in_seconds(run_.longest));
  }
  void submit_next() {
    if (run_.unsent == 0)
      return;
    --run_.unsent;
    node_.submit({"ADD", writer_, std::to_string(++last_number_)},
                 [this, sent = monotonic_time()](const reply& result) {
                   run_.failures += result.outcome == outcome::ok ? 0 : 1;
                   run_.longest = std::max(run_.longest, monotonic_time() - sent);
                   --run_.unanswered == 0 ? run_.done.set_value() : submit_next();
                 });
  }

  /// The lines are "call WRITER NUMBER COMMAND TIME" and "return WRITER NUMBER OUTCOME TIME VALUE". Each has
  /// a system call of its own, so that a kill loses none.
  void load(const std::string& path, const std::stop_token& stop) {
    const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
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
  run_state run_;
  node node_;
  std::jthread load_;
};

int serve(const std::vector<std::string>& arguments) {
  node_options options{.application = "tally",
                       .make_state = [] { return std::make_unique<tally>(); },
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
  driver self(options);
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream in(line);
    std::cout << self.execute({std::istream_iterator<std::string>(in), {}}) << '\n' << std::flush;
  }
  return 0;
}

} // namespace

} // namespace troupe::test

int main(int argc, char** argv) try {
  return troupe::test::serve({argv, argv + argc});
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 2;
}
