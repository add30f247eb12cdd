#include "testkit/cluster/server/users.hpp"

#include "actors/network/redis/limits.hpp"
#include "testkit/cluster/command_maker.hpp"

#include <fmt/format.h>

#include <charconv>
#include <optional>
#include <utility>

namespace troupe::chaos {

using namespace std::chrono_literals;

std::int64_t leading_number(std::string_view text) {
  std::int64_t n = 0;
  std::from_chars(text.data(), text.data() + text.size(), n);
  return n;
}

namespace {

/// The length of the first RESP reply in `text`, or nullopt if it is incomplete.
std::optional<std::size_t> length_of_answer(std::string_view text) {
  const auto line = text.find("\r\n");
  if (line == text.npos)
    return std::nullopt;
  const auto number = leading_number(text.substr(1));
  auto end = line + 2;
  if (text[0] == '$' && number >= 0)
    end += static_cast<std::size_t>(number) + 2;
  for (std::int64_t n = 0; text[0] == '*' && n < number; ++n) {
    const auto next = length_of_answer(text.substr(end));
    if (!next)
      return std::nullopt;
    end += *next;
  }
  return end <= text.size() ? std::optional(end) : std::nullopt;
}

/// Without a quorum, the command was either rejected or has an unknown outcome.
bool is_without_majority(std::string_view answer) {
  return answer.starts_with("-CLUSTERDOWN") || answer.starts_with("-TIMEOUT");
}

std::string text_answer(std::string_view text) { return fmt::format("${}\r\n{}\r\n", text.size(), text); }

} // namespace

// ---- base class

void user::connect(replica_id to) {
  if (!std::exchange(expected_, {}).empty())
    lose_answers();
  input_.clear();
  at_ = to;
  number_ = server_.connect(to);
}

void user::turn(bool may_ask) {
  input_ += server_.read(number_);
  std::size_t begin = 0;
  while (const auto length = length_of_answer(std::string_view(input_).substr(begin))) {
    if (expected_.empty())
      return violate("no unsolicited replies");
    const auto then = std::move(expected_.front());
    expected_.pop_front();
    if (then)
      then(std::string_view(input_).substr(begin, *length));
    begin += *length;
  }
  input_.erase(0, begin);
  if (expected_.empty() && may_ask)
    ask();
  hand_over();
}

void user::hand_over() {
  if (!output_.empty())
    server_.send(number_, std::exchange(output_, {}));
}

void user::say(const words& command, answer_hook then) {
  auto bytes = fmt::format("*{}\r\n", command.size());
  for (const auto& word : command)
    bytes += text_answer(word);
  send(bytes, std::move(then));
}

void user::send(std::string_view bytes, answer_hook then) {
  output_ += bytes;
  expected_.push_back(std::move(then));
}

// ---- workloads

namespace {

class any : public user {
 public:
  explicit any(common& c) : user(c.server, c.broken), maker_(c.random.below(UINT64_MAX)) {}

 private:
  void ask() override {
    if (std::exchange(is_refused_, false))
      connect(server());
    if (maker_.chance().chance(0.02))
      return announce_too_much();
    const bool together = maker_.chance().chance(0.2);
    if (together)
      say({"MULTI"});
    for (auto n = maker_.chance().below(8); n > 0; --n)
      say(command());
    if (together)
      say({"EXEC"});
  }
  words command() {
    if (maker_.chance().chance(0.1))
      return {"PEXPIRE", fmt::format("{}{}", "slhtzx"[maker_.chance().below(6)], maker_.chance().below(3)),
              std::to_string(maker_.chance().below(500))};
    return maker_.make(*maker_.chance().pick(kv::judged_commands()));
  }
  /// The server must reject the command by its length header, because the body is never sent.
  void announce_too_much() {
    send(fmt::format("*2\r\n$3\r\nGET\r\n${}\r\n", redis::most_command_bytes),
         [this](std::string_view answer) {
           is_refused_ = answer.starts_with("-ERR Protocol error");
           if (!is_refused_)
             violate("an oversized command closes the connection");
         });
  }

  kv::command_maker maker_;
  bool is_refused_ = false; ///< the server has stopped reading from this connection
};

class counting : public user {
 public:
  explicit counting(common& c)
      : user(c.server, c.broken), transactions_(c.transactions), increments_(c.increments) {}

 private:
  void ask() override {
    if (!value_) {
      say({"SELECT", own_database});
      say({"GET", "increments"}, [this, known = increments_.known](std::string_view answer) {
        if (!is_without_majority(answer) && leading_number(answer.substr(answer.find('\n') + 1)) < known)
          violate("a read sees all previously acknowledged writes");
      });
      is_incrementing_ = true;
      say({"INCR", "increments"}, [this](std::string_view answer) {
        is_incrementing_ = false;
        increments_.known += answer.starts_with(':') ? 1 : 0;
        increments_.perhaps += answer.starts_with("-TIMEOUT") ? 1 : 0;
      });
      say({"WATCH", "counter"}, [this](std::string_view answer) { watches_ = answer == "+OK\r\n"; });
      say({"GET", "counter"}, [this](std::string_view answer) {
        if (watches_ && answer[0] == '$')
          value_ = answer == "$-1\r\n" ? 0 : leading_number(answer.substr(answer.find('\n') + 1));
      });
      return;
    }
    say({"MULTI"});
    say({"SET", "counter", std::to_string(*value_ + 1)});
    say({"EXEC"}, [this](std::string_view answer) {
      transactions_.known += answer.starts_with("*1") ? 1 : 0; // otherwise a WATCH conflict or OOM
      transactions_.perhaps += answer.starts_with("-TIMEOUT") ? 1 : 0;
      value_.reset();
    });
  }
  void lose_answers() override {
    transactions_.perhaps += std::exchange(value_, std::nullopt) ? 1 : 0;
    increments_.perhaps += std::exchange(is_incrementing_, false) ? 1 : 0;
  }

  count& transactions_;
  count& increments_;
  bool is_incrementing_ = false;
  bool watches_ = false;
  std::optional<std::int64_t> value_;
};

class locking : public user {
 public:
  explicit locking(common& c) : user(c.server, c.broken), lock_(c.lock), random_(c.random) {}

 private:
  void ask() override {
    const auto asked_at = server_.now();
    const auto lasts = std::chrono::milliseconds(20 + random_.below(300));
    lock_.is_contended |= lock_.waiting++ > 0;
    say({"SELECT", own_database});
    say({"SET", "lock", "mine", "NX", "PX", std::to_string(lasts / 1ms)},
        [this, asked_at, lasts, era = server_.era()](std::string_view answer) {
          take(answer, asked_at, lasts, era);
        });
  }
  /// The margins allow for log time drifting 1 % from true time.
  void take(std::string_view answer, instant asked_at, duration lasts, std::size_t era) {
    const bool is_alone = !lock_.is_contended;
    stop_waiting();
    const bool is_known = is_alone && lock_.life == server_.lives() && lock_.era == server_.era();
    if (answer == "+OK\r\n") {
      if (is_known && server_.now() < lock_.asked_at + lock_.lasts * 98 / 100 - 2ms)
        violate(fmt::format("a lock does not expire early: reacquired after {} ms",
                            (server_.now() - lock_.asked_at) / 1ms));
      lock_.asked_at = asked_at;
      lock_.era = era;
      lock_.answered_at = server_.now();
      lock_.lasts = lasts;
      lock_.life = is_alone ? server_.lives() : 0;
    } else if (is_without_majority(answer)) {
      lock_.life = 0;
    } else if (answer[0] != '-' && is_known && server_.keeps_time() &&
               asked_at > lock_.answered_at + lock_.lasts * 102 / 100 + 2ms) {
      violate("a lock expires after its TTL");
    }
  }
  void lose_answers() override {
    stop_waiting();
    lock_.life = 0;
  }
  void stop_waiting() {
    if (--lock_.waiting == 0)
      lock_.is_contended = false;
  }

  lock& lock_;
  random_source& random_;
};

class noting : public user {
 public:
  noting(common& c, const std::string& name)
      : user(c.server, c.broken), random_(c.random), name_("note " + name), note_(name_),
        left_("left " + name), right_("right " + name) {}

 private:
  enum class step { write, queue, exec };

  void ask() override {
    switch (next_) {
    case step::write:
      return write();
    case step::queue:
      return queue();
    case step::exec:
      return exec();
    }
  }

  void write() {
    text_ = std::to_string(++written_);
    say({"SELECT", own_database});
    say({"MGET", left_, right_}, [this](std::string_view answer) {
      const auto left = answer.substr(answer.find('\n') + 1);
      if (!is_without_majority(answer) && left.substr(0, left.size() / 2) != left.substr(left.size() / 2))
        violate("transactions are atomic");
    });
    say({"MULTI"});
    say({"SET", left_, text_});
    say({"SET", right_, text_});
    say({"EXEC"});
    say({"GET", note_}, [this](std::string_view answer) {
      if (answer == text_answer(text_))
        violate("a read does not see a later pipelined write");
    });
    const auto lasts = 20 + random_.below(40);
    say({"SET", note_, text_, "PX", std::to_string(lasts)},
        [this, was_full = server_.is_full(number()), era = server_.era()](std::string_view answer) {
          is_written_ = answer == "+OK\r\n";
          is_sure_ = !is_without_majority(answer);
          era_ = era;
          if (is_sure_ && is_written_ == was_full)
            violate("writes are rejected exactly when maxmemory is exceeded");
        });
    const auto ends_at = server_.now() + std::chrono::milliseconds(lasts) * 98 / 100;
    say({"GET", note_}, [this, ends_at](std::string_view answer) {
      const bool is_judged = is_sure_ && !is_without_majority(answer) && lasts_until(ends_at);
      if (is_judged && (answer == text_answer(text_)) != is_written_)
        violate("a client reads its own successful writes, and no rejected ones");
    });
    say({"WATCH", note_}, [this, ends_at](std::string_view answer) {
      const bool is_watched = is_written_ && answer == "+OK\r\n" && lasts_until(ends_at);
      next_ = is_watched ? step::queue : step::write;
      if (!is_sure_)
        take_other_note();
    });
  }

  /// Whether the last value written cannot have expired yet.
  bool lasts_until(instant end) const { return server_.now() < end && server_.era() == era_; }

  void queue() {
    say({"MULTI"});
    say({"GET", note_});
    say({"SET", note_, text_}, [this](std::string_view) { next_ = step::exec; });
  }

  void exec() {
    say({"EXEC"}, [this, was_full = server_.is_full(number())](std::string_view answer) {
      next_ = step::write;
      if (!answer.starts_with("*2"))
        return;
      if (was_full)
        violate("writes are rejected exactly when maxmemory is exceeded");
      if (answer.find(text_answer(text_)) == answer.npos)
        violate("a successful transaction sees its watched key unchanged");
    });
  }

  void lose_answers() override {
    next_ = step::write;
    take_other_note();
  }
  /// A write with an unknown outcome may still apply at any time, so its key cannot be reused.
  void take_other_note() { note_ = fmt::format("{} after {}", name_, written_); }

  random_source& random_;
  std::string name_;
  std::string note_, left_, right_; ///< the last two keys are always written together
  std::uint64_t written_ = 0;
  std::string text_; ///< the last value written
  bool is_written_ = false;
  bool is_sure_ = false; ///< whether is_written_ is reliable
  std::size_t era_ = 0;  ///< clock_epoch() at the last write
  step next_ = step::write;
};

class deaf : public user {
 public:
  explicit deaf(common& c) : user(c.server, c.broken) {}

  void turn(bool may_ask) override {
    if (!may_ask)
      return user::turn(false);
    if (server_.wants_input(number())) {
      ask();
      hand_over();
    }
    // The last reply may exceed the limit.
    if (server_.held_bytes(number()) > 2 * redis::most_unread_bytes)
      violate("client output buffers are bounded");
  }

 private:
  void ask() override {
    for (int n = 0; n < 10; ++n)
      say({"COMMAND"}); // a short request with a large reply
  }
};

} // namespace

std::unique_ptr<user> any_user(common& c) { return std::make_unique<any>(c); }
std::unique_ptr<user> counting_user(common& c) { return std::make_unique<counting>(c); }
std::unique_ptr<user> locking_user(common& c) { return std::make_unique<locking>(c); }
std::unique_ptr<user> noting_user(common& c, const std::string& name) {
  return std::make_unique<noting>(c, name);
}
std::unique_ptr<user> deaf_user(common& c) { return std::make_unique<deaf>(c); }

} // namespace troupe::chaos
