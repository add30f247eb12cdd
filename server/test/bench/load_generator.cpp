// Sends requests to a Redis-protocol server on 127.0.0.1, and measures them.
//
//   load_generator PORT[/FIRST_SLOT-LAST_SLOT] COMMAND CLIENTS PIPELINE VALUE_BYTES FIRST_KEY END_KEY
//                  [SECONDS]
//
// COMMAND is set, get, ping, or readonly-get for GET after READONLY. The keys are numbered from FIRST_KEY to
// before END_KEY, and named as by redis-benchmark. With SECONDS they are chosen at random for that long;
// otherwise each is used once. A client sends PIPELINE requests, and waits for all their replies. With slots,
// the keys of all other slots are left out.
//
// Prints: requests,requests per second,p50,p99. Latencies are in milliseconds, until each request's own
// reply. Any unexpected reply, such as that for a missing key, ends the run with exit code 1.
// redis-benchmark cannot send READONLY, does not notice missing keys, and has no time limit in Redis 7.

#include "server/cluster/shards/slot_table.hpp"
#include "server/test/bench/support.hpp"

#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <optional>
#include <random>
#include <span>
#include <vector>

namespace troupe::bench {
namespace {

using clock = std::chrono::steady_clock;
using milliseconds = std::chrono::duration<float, std::milli>;

constexpr int reply_timeout_ms = 60'000;
constexpr std::size_t key_digits = 12;
constexpr std::size_t distinct_values = std::size_t{1} << 20;

enum class command { set, get, readonly_get, ping };

struct options {
  std::uint16_t port = 0;
  std::optional<cluster::slot_range> slots;
  command sent = command::ping;
  std::size_t clients = 0;
  std::size_t pipeline = 0;
  std::size_t value_bytes = 0;
  std::uint64_t first_key = 0;
  std::uint64_t end_key = 0;
  std::optional<std::chrono::duration<double>> duration;
};

command parse_command(std::string_view name) {
  if (name == "set")
    return command::set;
  if (name == "get")
    return command::get;
  if (name == "readonly-get")
    return command::readonly_get;
  if (name == "ping")
    return command::ping;
  throw std::invalid_argument("unknown command: " + std::string(name));
}

options parse_options(std::span<char*> arguments) {
  if (arguments.size() != 8 && arguments.size() != 9)
    throw std::invalid_argument(
        "usage: load_generator PORT COMMAND CLIENTS PIPELINE VALUE_BYTES FIRST_KEY END_KEY [SECONDS]");
  options result;
  const std::string_view target = arguments[1];
  const auto slash = target.find('/'), dash = target.find('-');
  result.port = parse_number<std::uint16_t>(target.substr(0, slash));
  if (slash != std::string_view::npos)
    result.slots = {parse_number<std::uint16_t>(target.substr(slash + 1, dash - slash - 1)),
                    parse_number<std::uint16_t>(target.substr(dash + 1))};
  result.sent = parse_command(arguments[2]);
  result.clients = parse_number<std::uint16_t>(arguments[3]);
  result.pipeline = parse_number<std::uint16_t>(arguments[4]);
  result.value_bytes = parse_number<std::uint16_t>(arguments[5]);
  result.first_key = parse_number<std::uint32_t>(arguments[6]);
  result.end_key = parse_number<std::uint32_t>(arguments[7]);
  if (arguments.size() == 9)
    result.duration.emplace(parse_number<double>(arguments[8]));
  if (result.clients == 0 || result.pipeline == 0 || result.first_key >= result.end_key)
    throw std::invalid_argument("expected at least one client, one request in the pipeline, and one key");
  return result;
}

void append_key(std::string& out, std::uint64_t number) {
  const auto digits = std::to_string(number);
  out.append("key:").append(key_digits - digits.size(), '0').append(digits);
}

/// The numbers of the keys in the chosen slots; empty if all slots count.
std::vector<std::uint64_t> keys_in_slots(const options& chosen) {
  std::vector<std::uint64_t> numbers;
  if (!chosen.slots)
    return numbers;
  std::string key;
  for (auto number = chosen.first_key; number < chosen.end_key; ++number, key.clear()) {
    append_key(key, number);
    if (const auto slot = cluster::slot_of(key); slot >= chosen.slots->first && slot <= chosen.slots->last)
      numbers.push_back(number);
  }
  if (numbers.empty())
    throw std::invalid_argument("no key is in these slots");
  return numbers;
}

/// The shape of a correct reply: its first line, and the number of bytes after that.
struct expected_reply {
  std::string line;
  std::size_t body_bytes = 0;
};

/// Makes the requests.
class workload {
 public:
  explicit workload(const options& chosen)
      : options_(chosen), value_header_("$" + std::to_string(chosen.value_bytes) + "\r\n"),
        letters_(distinct_values + chosen.value_bytes, ' '), keys_(keys_in_slots(chosen)),
        key_count_(keys_.empty() ? chosen.end_key - chosen.first_key : keys_.size()) {
    // Equal values would flatter a server that compresses its log or its snapshots.
    std::ranges::generate(letters_, [this] { return static_cast<char>('a' + random_() % 26); });
  }

  expected_reply reply() const {
    if (options_.sent == command::set)
      return {"+OK\r\n"};
    if (options_.sent == command::ping)
      return {"+PONG\r\n"};
    return {value_header_, options_.value_bytes + 2};
  }

  /// Appends the requests of one pipeline, and returns their number: 0 if all keys have been used.
  std::size_t append_batch(std::string& out) {
    std::size_t count = 0;
    for (; count < options_.pipeline && next_key_ < key_count_; ++count)
      append_request(out, key_at(options_.duration ? random_() % key_count_ : next_key_++));
    return count;
  }

 private:
  std::uint64_t key_at(std::uint64_t position) const {
    return keys_.empty() ? options_.first_key + position : keys_[position];
  }

  void append_request(std::string& out, std::uint64_t key) {
    if (options_.sent == command::ping) {
      out += "*1\r\n$4\r\nPING\r\n";
      return;
    }
    const bool is_set = options_.sent == command::set;
    out += is_set ? "*3\r\n$3\r\nSET\r\n" : "*2\r\n$3\r\nGET\r\n";
    append_key(out += "$16\r\n", key);
    out += "\r\n";
    if (is_set)
      out.append(value_header_).append(letters_, random_() % distinct_values, options_.value_bytes) += "\r\n";
  }

  options options_;
  std::mt19937_64 random_{std::random_device{}()};
  std::string value_header_;
  std::string letters_;
  std::vector<std::uint64_t> keys_;
  std::uint64_t key_count_;
  std::uint64_t next_key_ = 0; ///< a position for `key_at`
};

class client {
 public:
  /// Returns once the server has replied on the connection, so that accepting it is not measured.
  explicit client(const options& chosen) {
    checked(socket_.connect(chosen.port) ? 0 : -1, "connect");
    const timeval timeout{reply_timeout_ms / 1000, 0};
    for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO})
      ::setsockopt(descriptor(), SOL_SOCKET, option, &timeout, sizeof timeout);
    const bool is_readonly = chosen.sent == command::readonly_get;
    send(is_readonly ? "READONLY\r\n" : "PING\r\n", 1);
    while (is_waiting())
      receive({is_readonly ? "+OK\r\n" : "+PONG\r\n"});
  }

  int descriptor() const { return socket_.descriptor(); }
  bool is_waiting() const { return unanswered_ > 0; }
  clock::time_point sent_at() const { return sent_at_; }

  void send(std::string_view requests, std::size_t count) {
    unanswered_ = count;
    sent_at_ = clock::now();
    while (!requests.empty()) {
      const auto sent = checked(::send(descriptor(), requests.data(), requests.size(), MSG_NOSIGNAL), "send");
      requests.remove_prefix(static_cast<std::size_t>(sent));
    }
  }

  /// Reads once, and returns the number of replies that this completed.
  std::size_t receive(const expected_reply& expected) {
    static std::array<char, std::size_t{64} << 10> buffer;
    const auto size = checked(::recv(descriptor(), buffer.data(), buffer.size(), 0), "recv");
    if (size == 0)
      throw std::runtime_error("the server closed the connection");
    input_.append(buffer.data(), static_cast<std::size_t>(size));

    const auto reply_bytes = expected.line.size() + expected.body_bytes;
    std::size_t count = 0;
    for (std::string_view rest = input_;; rest.remove_prefix(reply_bytes), ++count) {
      if (!rest.starts_with(expected.line) && rest.find('\n') != std::string_view::npos)
        throw std::runtime_error("unexpected reply: " + std::string(rest.substr(0, rest.find('\r'))));
      if (rest.size() < reply_bytes)
        break;
    }
    if (count > unanswered_)
      throw std::runtime_error("more replies than requests");
    input_.erase(0, count * reply_bytes);
    unanswered_ -= count;
    return count;
  }

 private:
  loopback_socket socket_;
  std::string input_;
  std::size_t unanswered_ = 0;
  clock::time_point sent_at_;
};

class load {
 public:
  explicit load(const options& chosen) : duration_(chosen.duration), workload_(chosen) {
    clients_.reserve(chosen.clients); // epoll keeps their addresses
    while (clients_.size() < chosen.clients) {
      auto& added = clients_.emplace_back(chosen);
      epoll_event event{EPOLLIN, {&added}};
      checked(::epoll_ctl(epoll_, EPOLL_CTL_ADD, added.descriptor(), &event), "epoll_ctl");
    }
  }

  void run() {
    const auto expected = workload_.reply();
    std::vector<epoll_event> events(clients_.size());
    began_ = last_reply_ = clock::now();
    for (auto& each : clients_)
      send_batch(each);
    while (waiting_clients_ > 0) {
      const int ready =
          ::epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), reply_timeout_ms);
      if (checked(ready, "epoll_wait") == 0)
        throw std::runtime_error("the server does not reply");
      for (const auto& event : std::span(events).first(static_cast<std::size_t>(ready)))
        receive(*static_cast<client*>(event.data.ptr), expected);
    }
  }

  void print_result() {
    const std::chrono::duration<double> elapsed = last_reply_ - began_;
    std::printf("%zu,%.0f,%.3f,%.3f\n", latencies_.size(),
                static_cast<double>(latencies_.size()) / elapsed.count(), percentile(50), percentile(99));
  }

 private:
  void send_batch(client& sender) {
    output_.clear();
    if (const auto count = workload_.append_batch(output_); count > 0) {
      sender.send(output_, count);
      ++waiting_clients_;
    }
  }

  void receive(client& receiver, const expected_reply& expected) {
    const auto count = receiver.receive(expected);
    last_reply_ = clock::now();
    latencies_.insert(latencies_.end(), count, last_reply_ - receiver.sent_at());
    if (receiver.is_waiting())
      return;
    --waiting_clients_;
    if (!duration_ || last_reply_ - began_ < *duration_)
      send_batch(receiver);
  }

  float percentile(std::size_t percent) {
    const auto at = latencies_.begin() + static_cast<std::ptrdiff_t>(latencies_.size() * percent / 100);
    std::nth_element(latencies_.begin(), at, latencies_.end());
    return at->count();
  }

  std::optional<std::chrono::duration<double>> duration_;
  workload workload_;
  int epoll_ = checked(::epoll_create1(0), "epoll_create1");
  std::vector<client> clients_;
  std::size_t waiting_clients_ = 0;
  std::string output_;
  std::vector<milliseconds> latencies_;
  clock::time_point began_;
  clock::time_point last_reply_;
};

} // namespace
} // namespace troupe::bench

int main(int argc, char** argv) try {
  using namespace troupe::bench;
  load measured(parse_options({argv, argv + argc}));
  measured.run();
  measured.print_result();
} catch (const std::exception& error) {
  std::fprintf(stderr, "load_generator: %s\n", error.what());
  return 1;
}
