#include "app/sim/runs/run_tracer.hpp"

#include "actors/json/writer.hpp"
#include "actors/trace/content.hpp"
#include "actors/trace/context.hpp"
#include "app/sim/runs/message_fields.hpp"
#include "protocol/utf8.hpp"
#include "testkit/course/client_pool.hpp"

#include <algorithm>
#include <chrono>
#include <deque>
#include <fmt/format.h>
#include <map>
#include <unordered_map>
#include <utility>
#include <vector>

namespace troupe::sim {

namespace {

constexpr std::size_t max_body_bytes = 2048;

std::string content_of(const observed_message& message, const message_fields& fields,
                       const std::vector<std::string_view>& carried) {
  std::string content;
  json::json_writer writer(content);
  const auto text_member = [&](std::string_view name, const std::string& text) {
    writer.key(name);
    trace::write_text(writer, text);
  };
  const bool has_client = course::is_client(message.from) || course::is_client(message.to);
  writer.object([&] {
    if (!fields.leader.empty() && !course::is_client(message.from))
      text_member("leader", fields.leader);
    if (const auto term = message.guesses_term ? fields.term : message.term)
      writer.member("term", *term);
    if (!message.role.empty())
      writer.member("role", message.role);
    if (fields.value && has_client)
      text_member("value", *fields.value);
    if (fields.expected && has_client)
      text_member("expected", *fields.expected);
    if (fields.error)
      writer.member("error", *fields.error);
    if (!carried.empty())
      writer.member("carries", carried);
    const auto& bytes = message.bytes;
    writer.member("body", bytes.size() <= max_body_bytes
                              ? std::string(bytes)
                              : std::string(bytes.substr(0, utf8_boundary(bytes, max_body_bytes))) + "...");
  });
  return content;
}

} // namespace

/// Follows the values of puts from replica to replica. A value is recognized as a whole word of letters and
/// digits, so the search takes one pass over a message, however many values there are.
class value_tracker {
 public:
  void add(const std::string& value) {
    if (value.size() >= min_value_bytes && !positions_.contains(value))
      positions_.emplace(values_.emplace_back(value), positions_.size());
  }

  /// The values in a message that are new to its receiver, or that overtake an earlier copy. Of the attempts
  /// that fail, only the first counts, because a leader may send its whole log to a dead peer thousands of
  /// times.
  std::vector<std::string_view> carried_by(const observed_message& message) {
    const bool arrives = message.outcome == "sent" || message.outcome == "duplicated";
    const auto reached = !arrives ? attempted : message.arrival == never ? message.sent : message.arrival;
    auto& receiver = arrivals_[message.to];
    receiver.resize(values_.size(), never);
    std::vector<std::string_view> carried;
    std::string_view previous;
    for (auto rest = message.bytes; !rest.empty();) {
      const auto word = take_word(rest);
      // A cas only compares with the value in `from`.
      if (word.empty() || std::exchange(previous, word) == "from" || word.size() < min_value_bytes)
        continue;
      const auto found = positions_.find(word);
      if (found != positions_.end() && reached < receiver[found->second]) {
        receiver[found->second] = reached;
        carried.push_back(found->first);
      }
    }
    return carried;
  }

  void forget(replica_id receiver) { arrivals_.erase(receiver); }

 private:
  /// Stands for the arrival of a message that was dropped.
  static constexpr instant attempted = never - duration(1);
  /// A shorter value could be mistaken for an index or a term.
  static constexpr std::size_t min_value_bytes = 6;

  static std::string_view take_word(std::string_view& text) {
    const auto is_part = [](char ch) {
      return (ch >= '0' && ch <= '9') || (ch >= 'A' && ch <= 'Z') || (ch >= 'a' && ch <= 'z');
    };
    std::size_t size = 0;
    while (size < text.size() && is_part(text[size]))
      ++size;
    const auto word = text.substr(0, size);
    const bool is_escape = size < text.size() && text[size] == '\\'; // the n of \n is not part of a word
    text.remove_prefix(std::min(text.size(), size + (is_escape ? 2 : 1)));
    return word;
  }

  std::deque<std::string> values_; ///< owns the keys of `positions_`
  std::unordered_map<std::string_view, std::size_t> positions_;
  std::map<replica_id, std::vector<instant>> arrivals_; ///< by receiver and position
};

/// Bounds one replica's share of the trace. Of each second's output it keeps the first lines, and the last
/// ones, where an exception would be.
class output_limiter {
 public:
  output_limiter(trace::recorder& recorder, replica_id replica)
      : recorder_(recorder), replica_(to_string(replica)) {}

  void add(std::string_view line, instant at) {
    if (at >= period_end_) {
      flush();
      period_end_ = at + std::chrono::seconds(1);
      lines_ = 0;
    }
    if (++lines_ <= first_lines)
      return recorder_.record_event("output", replica_, line, at);
    held_.emplace_back(at, line);
    if (held_.size() > last_lines) {
      held_.pop_front();
      ++omitted_;
    }
  }

  void flush() {
    if (omitted_ > 0)
      recorder_.record_event("output", replica_,
                             fmt::format("({} lines omitted)", std::exchange(omitted_, 0)),
                             held_.front().first);
    for (const auto& [at, line] : std::exchange(held_, {}))
      recorder_.record_event("output", replica_, line, at);
  }

 private:
  static constexpr std::size_t first_lines = 300;
  static constexpr std::size_t last_lines = 50;

  trace::recorder& recorder_;
  std::string replica_;
  instant period_end_;
  std::size_t lines_ = 0; ///< in this period
  std::size_t omitted_ = 0;
  std::deque<std::pair<instant, std::string>> held_;
};

struct run_tracer::state {
  struct reply {
    instant sent;
    trace::context record;
  };

  trace::recorder& recorder;
  bool has_bodies;
  value_tracker values{};
  std::map<replica_id, output_limiter> output{};
  std::unordered_map<std::string, std::vector<reply>> replies{}; ///< by MID
};

run_tracer::run_tracer(trace::recorder* recorder, bool has_bodies)
    : state_(recorder ? std::make_unique<state>(state{*recorder, has_bodies}) : nullptr) {}

run_tracer::~run_tracer() = default;

void run_tracer::record_message(const observed_message& message) {
  if (!state_)
    return;
  message_fields fields;
  std::string content;
  if (state_->has_bodies) {
    fields = read_fields(message.bytes);
    if (course::is_client(message.from) && fields.value)
      state_->values.add(*fields.value);
    // A proxy that relays a result does not store the value.
    const bool may_replicate = !course::is_client(message.from) && !course::is_client(message.to) &&
                               fields.type != "read_ok" && fields.type != "error";
    content =
        content_of(message, fields,
                   may_replicate ? state_->values.carried_by(message) : std::vector<std::string_view>());
  } else {
    fields.type = trace::peek_member(message.bytes, "type");
    fields.mid = trace::peek_member(message.bytes, "MID");
    fields.key = fields.mid.empty() ? std::string_view() : trace::peek_member(message.bytes, "key");
  }
  state_->recorder.record_event({to_string(message.from), to_string(message.to), message.outcome, fields.type,
                                 fields.mid, message.bytes.size(), fields.key, message.arrival, content},
                                message.sent);
  if (course::is_client(message.to) && !fields.mid.empty())
    state_->replies[fields.mid].push_back({message.sent, trace::current});
}

void run_tracer::record_note(std::string_view event, replica_id replica, std::string_view text, instant at) {
  if (!state_)
    return;
  auto& output = state_->output.try_emplace(replica, state_->recorder, replica).first->second;
  if (event == "output")
    return output.add(text, at);
  output.flush();
  if (event == "start")
    state_->values.forget(replica); // the new process may have lost them
  state_->recorder.record_event(event, replica == no_replica ? "" : to_string(replica), text, at);
}

void run_tracer::record_violation(replica_id replica, std::string_view text, instant at,
                                  const std::string& mid) {
  if (!state_)
    return;
  for (auto& [id, output] : state_->output)
    output.flush();
  trace::context cause;
  if (const auto found = state_->replies.find(mid); found != state_->replies.end())
    for (const auto& reply : found->second)
      if (cause.cause == 0 || reply.sent <= at)
        cause = reply.record;
  const trace::context_scope scope(cause.cause == 0 ? trace::current : cause);
  state_->recorder.record_violation(replica == no_replica ? "" : to_string(replica), text, at);
}

} // namespace troupe::sim
