#include "testkit/cluster/server/run.hpp"

#include "testkit/cluster/server/users.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::chaos {

namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t for_world = 301;

/// Runs the workloads under faults, then heals the cluster and requires a reply to every command.
class run {
 public:
  explicit run(std::uint64_t seed)
      : random_(seed, for_world), is_alone_(random_.chance(0.3)),
        servers_({.seed = seed,
                  .servers = static_cast<std::uint16_t>(is_alone_             ? 1
                                                        : random_.chance(0.8) ? 3
                                                                              : 5),
                  .sync_takes = 50us * (1 + random_.below(100)),
                  .longest_way = 20us * (1 + random_.below(200)),
                  .snapshot_after_bytes = std::size_t{1'000} << random_.below(8),
                  .max_memory = random_.chance(0.3) ? random_.below(10'000) : 0,
                  .version = random_.chance(0.5) ? kv::newest_version : 1}) {
    for (auto n = 1 + random_.below(4); n > 0; --n)
      users_.push_back(any_user(common_));
    for (int n = 0; n < 2; ++n) {
      users_.push_back(counting_user(common_));
      users_.push_back(locking_user(common_));
      users_.push_back(noting_user(common_, std::to_string(n)));
    }
    if (random_.chance(0.2))
      users_.push_back(deaf_user(common_));
  }

  server_outcome play() {
    constexpr int turns = 600;
    servers_.start();
    size_ = servers_.running().size();
    for (const auto& u : users_)
      connect(*u);
    for (int n = 0; n < turns; ++n) {
      servers_.run_for(1us * random_.below(is_alone_ || random_.chance(0.5) ? 4'000 : 60'000));
      let_one_ask();
      if (random_.chance(0.02))
        servers_.turn_calendar(std::chrono::seconds(random_.below(20'000)) - 10'000s);
      if (random_.chance(0.005))
        kill();
      if (random_.chance(0.01))
        servers_.start();
      if (!is_alone_ && random_.chance(0.01))
        cut();
      if (!is_alone_ && random_.chance(0.0005))
        stand_still();
      if (!is_alone_ && random_.chance(0.0005))
        deafen_one();
      if (random_.chance(0.02))
        servers_.mend();
      if (!is_alone_ && random_.chance(0.01))
        change_members();
      replace_removed();
    }
    calm();
    check_count("counter", common_.transactions);
    check_count("increments", common_.increments);
    check_end_of_key();
    for (auto& problem : servers_.verify())
      broken_.push_back(std::move(problem));
    return {std::move(broken_), servers_.requests(), servers_.committed(),
            servers_.lives() - servers_.running().size(), servers_.leaders()};
  }

 private:
  void connect(user& u) { u.connect(any_server()); }
  void let_one_ask() {
    if (const auto& u = random_.pick(users_); servers_.runs(u->server()))
      u->turn(true);
  }

  replica_id any_server() {
    if (servers_.running().empty())
      servers_.start();
    return random_.pick(servers_.running());
  }

  void kill() {
    const auto id = any_server();
    servers_.kill(id, random_.below(10));
    if (random_.chance(0.5))
      servers_.update(id);
    if (servers_.running().empty()) {
      servers_.run_for(1ms * random_.below(2'000));
      servers_.start();
    }
    leave(id);
  }
  /// Reconnects the clients of a stopped node to random running nodes.
  void leave(replica_id id) {
    for (const auto& u : users_)
      if (u->server() == id)
        connect(*u);
  }

  /// Either a node loses its disk and rejoins under the same name, or it is removed and replaced.
  void change_members() {
    if (is_removing_ || !newcomers_.empty() || !servers_.is_complete(size_))
      return;
    const auto id = any_server();
    if (random_.chance(0.5)) {
      newcomers_.push_back(servers_.name_of(id));
      servers_.lose(id);
      return leave(id);
    }
    is_removing_ = true; // losing a disk during the removal could cost the quorum
    const auto c = servers_.connect(any_server());
    servers_.send(c, fmt::format("TROUPE REMOVE {}\r\n", servers_.name_of(id)));
  }
  void replace_removed() {
    for (const auto id : servers_.take_removed()) {
      leave(id);
      is_removing_ = false;
      newcomers_.push_back(fmt::format("after-{}", id.value));
    }
    if (!newcomers_.empty())
      let_in();
  }
  /// Sends TROUPE JOIN or polls for its reply. Called repeatedly until the join succeeds.
  void let_in() {
    if (!servers_.is_connected(asked_)) {
      asked_ = servers_.connect(any_server());
      servers_.send(asked_, fmt::format("TROUPE JOIN {} 1 {}\r\n", newcomers_.back(), kv::newest_version));
    }
    const auto answer = servers_.read(asked_);
    constexpr std::string_view head = "*2\r\n:";
    if (answer.starts_with(head)) {
      servers_.add({static_cast<std::uint16_t>(leading_number(std::string_view(answer).substr(head.size())))},
                   newcomers_.back());
      newcomers_.pop_back();
    }
    if (!answer.empty())
      asked_ = 0;
  }
  /// Cuts a random link in one or both directions.
  void cut() {
    const auto one = any_server();
    const auto other = any_server();
    servers_.cut(one, other);
    if (random_.chance(0.5))
      servers_.cut(other, one);
  }

  /// Isolates every node for longer than the request timeout.
  void stand_still() {
    for (const auto one : servers_.running())
      for (const auto other : servers_.running())
        if (one != other)
          servers_.cut(one, other);
    servers_.run_for(6s);
  }

  /// Drops all messages to one node for longer than the request timeout, so that it times out writes that
  /// have committed.
  void deafen_one() {
    const auto deaf = any_server();
    for (const auto other : servers_.running())
      if (other != deaf)
        servers_.cut(other, deaf);
    for (int n = 0; n < 100; ++n) {
      servers_.run_for(60ms);
      let_one_ask();
    }
    servers_.mend();
  }

  void calm() {
    servers_.mend();
    servers_.start();
    constexpr int enough = 2'000;
    const auto is_waiting = [](const auto& u) { return u->is_waiting(); };
    const auto is_done = [&] {
      return newcomers_.empty() && servers_.is_complete(size_) &&
             std::none_of(users_.begin(), users_.end(), is_waiting);
    };
    constexpr int lasting = 100; // a membership change may still be pending
    for (int n = 0, done = 0; n < enough && done < lasting; ++n) {
      servers_.run_for(10ms);
      replace_removed();
      for (const auto& u : users_)
        if (servers_.runs(u->server()))
          u->turn(false);
      done = is_done() ? done + 1 : 0;
    }
    if (std::any_of(users_.begin(), users_.end(), is_waiting))
      broken_.emplace_back("every command gets a reply");
    if (!servers_.is_complete(size_))
      broken_.emplace_back("all joined nodes, and no others, eventually become voters");
  }

  /// A multi-node cluster may have to elect a leader first.
  duration answer_comes_within() const { return is_alone_ ? 50ms : 3s; }

  /// Returns the concatenated replies to `SELECT` and `command`.
  std::string ask(std::string_view command) {
    const auto c = servers_.connect(any_server());
    servers_.send(c, fmt::format("SELECT {}\r\n{}\r\n", own_database, command));
    servers_.run_for(answer_comes_within());
    return servers_.read(c);
  }

  void check_count(std::string_view key, const count& c) {
    const auto& [known, perhaps] = c;
    const auto answer = ask(fmt::format("GET {}", key));
    const auto value =
        leading_number(std::string_view(answer).substr(answer.rfind('\n', answer.size() - 2) + 1));
    if (value < known || value > known + perhaps)
      broken_.push_back(fmt::format("increments apply exactly once: {} is {}, expected {} to {}", key, value,
                                    known, known + perhaps));
  }

  /// The clients are idle now, so only active expiry can delete the key.
  void check_end_of_key() {
    const auto lasts = (answer_comes_within() + 500ms) / 1ms;
    const bool will_end =
        ask(fmt::format("PEXPIRE counter {}", lasts)).ends_with(":1\r\n"); // false if the key does not exist
    const auto before = servers_.committed();
    servers_.run_for(2s);
    if (will_end && servers_.committed() == before)
      broken_.emplace_back("keys expire without being accessed");
  }

  random_source random_;
  bool is_alone_;
  std::size_t size_ = 0;
  bool is_removing_ = false;
  std::vector<std::string> newcomers_;       ///< node names; they join one at a time
  virtual_servers::client_number asked_ = 0; ///< connection with a pending JOIN; 0 if none
  virtual_servers servers_;
  std::vector<std::string> broken_;
  common common_{servers_, broken_, random_, {}, {}, {}};
  std::vector<std::unique_ptr<user>> users_;
};

} // namespace

server_outcome play_server(std::uint64_t seed) { return run(seed).play(); }

} // namespace troupe::chaos
