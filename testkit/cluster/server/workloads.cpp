#include "testkit/cluster/server/workloads.hpp"

#include "actors/network/redis/limits.hpp"
#include "testkit/cluster/command_generator.hpp"

#include <fmt/format.h>

#include <charconv>
#include <optional>
#include <utility>

namespace troupe::testkit::chaos {

using namespace std::chrono_literals;

std::int64_t leading_number(std::string_view text) {
  std::int64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

namespace {

/// The length of the first RESP reply in `text`, or nullopt if it is incomplete.
std::optional<std::size_t> reply_length(std::string_view text) {
  const auto line_end = text.find("\r\n");
  if (line_end == text.npos)
    return std::nullopt;
  const auto number = leading_number(text.substr(1));
  auto end = line_end + 2;
  if (text[0] == '$' && number >= 0)
    end += static_cast<std::size_t>(number) + 2;
  for (std::int64_t n = 0; text[0] == '*' && n < number; ++n) {
    const auto next = reply_length(text.substr(end));
    if (!next)
      return std::nullopt;
    end += *next;
  }
  return end <= text.size() ? std::optional(end) : std::nullopt;
}

/// Without a quorum, the command was either rejected or has an unknown outcome.
bool is_unavailable(std::string_view reply) {
  return reply.starts_with("-CLUSTERDOWN") || reply.starts_with("-TIMEOUT");
}

std::string bulk_string(std::string_view text) { return fmt::format("${}\r\n{}\r\n", text.size(), text); }

} // namespace

// ---- base class

void workload::connect(replica_id to) {
  if (!std::exchange(pending_, {}).empty())
    on_replies_lost();
  input_.clear();
  node_ = to;
  client_id_ = servers_.connect(to);
}

void workload::poll(bool may_send) {
  input_ += servers_.read(client_id_);
  std::size_t begin = 0;
  while (const auto length = reply_length(std::string_view(input_).substr(begin))) {
    if (pending_.empty())
      return add_violation("no unsolicited replies");
    const auto on_reply = std::move(pending_.front());
    pending_.pop_front();
    if (on_reply)
      on_reply(std::string_view(input_).substr(begin, *length));
    begin += *length;
  }
  input_.erase(0, begin);
  if (pending_.empty() && may_send)
    send_next();
  flush();
}

void workload::flush() {
  if (!output_.empty())
    servers_.send(client_id_, std::exchange(output_, {}));
}

void workload::send_command(const arg_list& command, reply_callback on_reply) {
  auto bytes = fmt::format("*{}\r\n", command.size());
  for (const auto& arg : command)
    bytes += bulk_string(arg);
  send(bytes, std::move(on_reply));
}

void workload::send(std::string_view bytes, reply_callback on_reply) {
  output_ += bytes;
  pending_.push_back(std::move(on_reply));
}

// ---- workloads

namespace {

class random_workload : public workload {
 public:
  explicit random_workload(shared_state& shared)
      : workload(shared.servers, shared.violations), generator_(shared.rng.below(UINT64_MAX)) {}

 private:
  void send_next() override {
    if (std::exchange(is_rejected_, false))
      connect(node());
    if (generator_.rng().bernoulli(0.02))
      return send_oversized();
    const bool in_transaction = generator_.rng().bernoulli(0.2);
    if (in_transaction)
      send_command({"MULTI"});
    for (auto n = generator_.rng().below(8); n > 0; --n)
      send_command(command());
    if (in_transaction)
      send_command({"EXEC"});
  }
  arg_list command() {
    if (generator_.rng().bernoulli(0.1)) {
      const char type = "slhtzx"[generator_.rng().below(6)];
      return {"PEXPIRE", fmt::format("{}{}", type, generator_.rng().below(3)),
              std::to_string(generator_.rng().below(500))};
    }
    return generator_.generate(*generator_.rng().pick(replayable_commands()));
  }
  /// The server must reject the command by its length header, because the body is never sent.
  void send_oversized() {
    send(fmt::format("*2\r\n$3\r\nGET\r\n${}\r\n", redis::max_command_bytes), [this](std::string_view reply) {
      is_rejected_ = reply.starts_with("-ERR Protocol error");
      if (!is_rejected_)
        add_violation("an oversized command closes the connection");
    });
  }

  command_generator generator_;
  bool is_rejected_ = false; ///< the server has stopped reading from this connection
};

class counter_workload : public workload {
 public:
  explicit counter_workload(shared_state& shared)
      : workload(shared.servers, shared.violations), transactions_(shared.transactions),
        increments_(shared.increments) {}

 private:
  void send_next() override {
    if (!value_) {
      send_command({"SELECT", reserved_database});
      send_command(
          {"GET", "increments"}, [this, acknowledged = increments_.acknowledged](std::string_view reply) {
            if (!is_unavailable(reply) && leading_number(reply.substr(reply.find('\n') + 1)) < acknowledged)
              add_violation("a read sees all previously acknowledged writes");
          });
      is_incrementing_ = true;
      send_command({"INCR", "increments"}, [this](std::string_view reply) {
        is_incrementing_ = false;
        increments_.acknowledged += reply.starts_with(':') ? 1 : 0;
        increments_.indeterminate += reply.starts_with("-TIMEOUT") ? 1 : 0;
      });
      send_command({"WATCH", "counter"},
                   [this](std::string_view reply) { is_watching_ = reply == "+OK\r\n"; });
      send_command({"GET", "counter"}, [this](std::string_view reply) {
        if (is_watching_ && reply[0] == '$')
          value_ = reply == "$-1\r\n" ? 0 : leading_number(reply.substr(reply.find('\n') + 1));
      });
      return;
    }
    send_command({"MULTI"});
    send_command({"SET", "counter", std::to_string(*value_ + 1)});
    send_command({"EXEC"}, [this](std::string_view reply) {
      transactions_.acknowledged += reply.starts_with("*1") ? 1 : 0; // otherwise a WATCH conflict or OOM
      transactions_.indeterminate += reply.starts_with("-TIMEOUT") ? 1 : 0;
      value_.reset();
    });
  }
  void on_replies_lost() override {
    transactions_.indeterminate += std::exchange(value_, std::nullopt) ? 1 : 0;
    increments_.indeterminate += std::exchange(is_incrementing_, false) ? 1 : 0;
  }

  counter_bounds& transactions_;
  counter_bounds& increments_;
  bool is_incrementing_ = false;
  bool is_watching_ = false;
  std::optional<std::int64_t> value_;
};

class lock_workload : public workload {
 public:
  explicit lock_workload(shared_state& shared)
      : workload(shared.servers, shared.violations), lock_(shared.lock), rng_(shared.rng) {}

 private:
  void send_next() override {
    const auto sent_at = servers_.now();
    const auto ttl = std::chrono::milliseconds(20 + rng_.below(300));
    lock_.is_contended |= lock_.waiting++ > 0;
    send_command({"SELECT", reserved_database});
    send_command({"SET", "lock", "mine", "NX", "PX", std::to_string(ttl / 1ms)},
                 [this, sent_at, ttl, clock_epoch = servers_.clock_epoch()](std::string_view reply) {
                   on_lock_reply(reply, sent_at, ttl, clock_epoch);
                 });
  }
  /// The margins allow for log time drifting 1 % from true time.
  void on_lock_reply(std::string_view reply, instant sent_at, duration ttl, std::size_t clock_epoch) {
    const bool uncontended = !lock_.is_contended;
    stop_waiting();
    const bool is_holder_known = uncontended && lock_.start_count == servers_.start_count() &&
                                 lock_.clock_epoch == servers_.clock_epoch();
    if (reply == "+OK\r\n") {
      if (is_holder_known && servers_.now() < lock_.sent_at + lock_.ttl * 98 / 100 - 2ms)
        add_violation(fmt::format("a lock does not expire early: reacquired after {} ms",
                                  (servers_.now() - lock_.sent_at) / 1ms));
      lock_.sent_at = sent_at;
      lock_.clock_epoch = clock_epoch;
      lock_.replied_at = servers_.now();
      lock_.ttl = ttl;
      lock_.start_count = uncontended ? servers_.start_count() : 0;
    } else if (is_unavailable(reply)) {
      lock_.start_count = 0;
    } else if (reply[0] != '-' && is_holder_known && servers_.is_log_time_accurate() &&
               sent_at > lock_.replied_at + lock_.ttl * 102 / 100 + 2ms) {
      add_violation("a lock expires after its TTL");
    }
  }
  void on_replies_lost() override {
    stop_waiting();
    lock_.start_count = 0;
  }
  void stop_waiting() {
    if (--lock_.waiting == 0)
      lock_.is_contended = false;
  }

  lock_model& lock_;
  store::random_source& rng_;
};

class read_write_workload : public workload {
 public:
  read_write_workload(shared_state& shared, const std::string& name)
      : workload(shared.servers, shared.violations), rng_(shared.rng), key_prefix_("note " + name),
        key_(key_prefix_), left_("left " + name), right_("right " + name) {}

 private:
  enum class step { write, queue, exec };

  void send_next() override {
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
    value_ = std::to_string(++written_);
    send_command({"SELECT", reserved_database});
    send_command({"MGET", left_, right_}, [this](std::string_view reply) {
      const auto left = reply.substr(reply.find('\n') + 1);
      if (!is_unavailable(reply) && left.substr(0, left.size() / 2) != left.substr(left.size() / 2))
        add_violation("transactions are atomic");
    });
    send_command({"MULTI"});
    send_command({"SET", left_, value_});
    send_command({"SET", right_, value_});
    send_command({"EXEC"});
    send_command({"GET", key_}, [this](std::string_view reply) {
      if (reply == bulk_string(value_))
        add_violation("a read does not see a later pipelined write");
    });
    const auto ttl = 20 + rng_.below(40);
    send_command({"SET", key_, value_, "PX", std::to_string(ttl)},
                 [this, was_over_maxmemory = servers_.is_over_maxmemory(client_id()),
                  clock_epoch = servers_.clock_epoch()](std::string_view reply) {
                   is_written_ = reply == "+OK\r\n";
                   is_outcome_known_ = !is_unavailable(reply);
                   clock_epoch_ = clock_epoch;
                   if (is_outcome_known_ && is_written_ == was_over_maxmemory)
                     add_violation("writes are rejected exactly when maxmemory is exceeded");
                 });
    const auto expires_at = servers_.now() + std::chrono::milliseconds(ttl) * 98 / 100;
    send_command({"GET", key_}, [this, expires_at](std::string_view reply) {
      const bool is_checkable = is_outcome_known_ && !is_unavailable(reply) && is_unexpired(expires_at);
      if (is_checkable && (reply == bulk_string(value_)) != is_written_)
        add_violation("a client reads its own successful writes, and no rejected ones");
    });
    send_command({"WATCH", key_}, [this, expires_at](std::string_view reply) {
      const bool is_watched = is_written_ && reply == "+OK\r\n" && is_unexpired(expires_at);
      next_ = is_watched ? step::queue : step::write;
      if (!is_outcome_known_)
        switch_key();
    });
  }

  /// Whether the last value written cannot have expired yet.
  bool is_unexpired(instant expires_at) const {
    return servers_.now() < expires_at && servers_.clock_epoch() == clock_epoch_;
  }

  void queue() {
    send_command({"MULTI"});
    send_command({"GET", key_});
    send_command({"SET", key_, value_}, [this](std::string_view) { next_ = step::exec; });
  }

  void exec() {
    send_command({"EXEC"}, [this, was_over_maxmemory =
                                      servers_.is_over_maxmemory(client_id())](std::string_view reply) {
      next_ = step::write;
      if (!reply.starts_with("*2"))
        return;
      if (was_over_maxmemory)
        add_violation("writes are rejected exactly when maxmemory is exceeded");
      if (reply.find(bulk_string(value_)) == reply.npos)
        add_violation("a successful transaction sees its watched key unchanged");
    });
  }

  void on_replies_lost() override {
    next_ = step::write;
    switch_key();
  }
  /// A write with an unknown outcome may still apply at any time, so its key cannot be reused.
  void switch_key() { key_ = fmt::format("{} after {}", key_prefix_, written_); }

  store::random_source& rng_;
  std::string key_prefix_;
  std::string key_, left_, right_; ///< the last two keys are always written together
  std::uint64_t written_ = 0;
  std::string value_; ///< the last value written
  bool is_written_ = false;
  bool is_outcome_known_ = false; ///< whether is_written_ is reliable
  std::size_t clock_epoch_ = 0;   ///< clock_epoch() at the last write
  step next_ = step::write;
};

class slow_reader_workload : public workload {
 public:
  explicit slow_reader_workload(shared_state& shared) : workload(shared.servers, shared.violations) {}

  void poll(bool may_send) override {
    if (!may_send)
      return workload::poll(false);
    if (servers_.wants_input(client_id())) {
      send_next();
      flush();
    }
    // The last reply may exceed the limit.
    if (servers_.client_memory(client_id()) > 2 * redis::output_soft_limit)
      add_violation("client output buffers are bounded");
  }

 private:
  void send_next() override {
    for (int n = 0; n < 10; ++n)
      send_command({"COMMAND"}); // a short request with a large reply
  }
};

} // namespace

std::unique_ptr<workload> make_random_workload(shared_state& shared) {
  return std::make_unique<random_workload>(shared);
}
std::unique_ptr<workload> make_counter_workload(shared_state& shared) {
  return std::make_unique<counter_workload>(shared);
}
std::unique_ptr<workload> make_lock_workload(shared_state& shared) {
  return std::make_unique<lock_workload>(shared);
}
std::unique_ptr<workload> make_read_write_workload(shared_state& shared, const std::string& name) {
  return std::make_unique<read_write_workload>(shared, name);
}
std::unique_ptr<workload> make_slow_reader_workload(shared_state& shared) {
  return std::make_unique<slow_reader_workload>(shared);
}

} // namespace troupe::testkit::chaos
