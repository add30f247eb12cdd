#include "testkit/check/replay/replay.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace troupe::replay {

namespace {

/// Further violations are usually consequences of the first.
constexpr std::size_t most_problems = 10;

std::string shortened(std::string_view text) {
  constexpr std::size_t enough = 60;
  return to_string(command{text.substr(0, enough)}) + (text.size() > enough ? "..." : "");
}

/// Makes one pass over the log. A read becomes ready once all operations that returned before its call are
/// linearized, and is linearized at the first state that matches its reply.
class player {
 public:
  player(const std::vector<observation>& seen, state_machine& state) : seen_(seen), state_(state) {
    for (std::size_t i = 0; i < seen.size(); ++i) {
      places_.emplace(seen[i].id, i);
      if (seen[i].answered != observation::never_answered)
        by_answer_.push_back(i);
      if (state.is_read(seen[i].command) && seen[i].answered != observation::never_answered)
        reads_.push_back(i);
    }
    std::sort(by_answer_.begin(), by_answer_.end(),
              [&](auto a, auto b) { return seen[a].answered < seen[b].answered; });
    std::sort(reads_.begin(), reads_.end(), [&](auto a, auto b) { return seen[a].called < seen[b].called; });
    placed_.resize(seen.size());
  }

  std::vector<std::string> play(std::span<const raft::entry_ptr> log) {
    place_reads();
    for (const auto& e : log) {
      apply(*e);
      place_reads();
      if (problems_.size() >= most_problems)
        return std::move(problems_);
    }
    for (const auto i : by_answer_)
      if (!placed_[i] && problems_.size() < most_problems)
        complain(i);
    return std::move(problems_);
  }

 private:
  void apply(const raft::entry& e) {
    const auto* request = std::get_if<client_request>(&e.payload);
    if (!request)
      return state_.pass_time(e.time);
    const auto found = places_.find(request->id);
    if (found != places_.end() && placed_[found->second]) // duplicate from a retry
      return state_.pass_time(e.time);
    const auto answer = state_.apply(request->command, {e.index, e.term, e.time, request->id});
    if (found == places_.end() || answer.empty()) // an empty reply means no effect
      return;
    const auto& o = seen_[found->second];
    if (o.has_no_effect)
      problems_.push_back(fmt::format("rejected requests have no effect: {} of {} is entry {}", o.id.mid,
                                      o.id.client, e.index.value));
    if (!is_ready(o))
      too_late(o, e.index);
    place(found->second);
    if (o.answered != observation::never_answered && !o.answer.empty() && o.answer != answer)
      problems_.push_back(fmt::format(
          "replies match the log: {} of {} ({}) returned {}, but entry {} produces {}", o.id.mid, o.id.client,
          shortened(to_string(o.command)), shortened(o.answer), e.index.value, shortened(answer)));
  }

  /// Whether all operations that returned before this one was called are linearized.
  bool is_ready(const observation& o) const {
    return first_open_ == by_answer_.size() || seen_[by_answer_[first_open_]].answered >= o.called;
  }

  void place(std::size_t i) {
    placed_[i] = true;
    while (first_open_ < by_answer_.size() && placed_[by_answer_[first_open_]])
      ++first_open_;
  }

  void place_reads() {
    for (bool any = true; any;) {
      any = false;
      for (; next_read_ < reads_.size() && is_ready(seen_[reads_[next_read_]]); ++next_read_)
        waiting_.push_back(reads_[next_read_]);
      std::erase_if(waiting_, [&](std::size_t i) {
        const auto& o = seen_[i];
        if (!o.answer.empty() && state_.read(o.command, {}) != o.answer)
          return false;
        place(i);
        return any = true;
      });
    }
  }

  void too_late(const observation& o, log_index index) {
    const auto& before = seen_[by_answer_[first_open_]];
    problems_.push_back(fmt::format(
        "log order respects real time: {} of {} is entry {}, but was called after {} of {} ({}) returned {}",
        o.id.mid, o.id.client, index.value, before.id.mid, before.id.client,
        shortened(to_string(before.command)), shortened(before.answer)));
  }

  void complain(std::size_t i) {
    const auto& o = seen_[i];
    if (state_.is_read(o.command))
      problems_.push_back(
          fmt::format("linearizable reads: {} of {} ({}) returned {}, which matches no state since its call",
                      o.id.mid, o.id.client, shortened(to_string(o.command)), shortened(o.answer)));
    else
      problems_.push_back(fmt::format("acknowledged writes are committed: {} of {} is not in the log",
                                      o.id.mid, o.id.client));
  }

  const std::vector<observation>& seen_;
  state_machine& state_;
  std::map<request_id, std::size_t> places_;
  std::vector<std::size_t> by_answer_; ///< completed operations, sorted by return time
  std::size_t first_open_ = 0;         ///< index in by_return_
  std::vector<std::size_t> reads_;     ///< completed reads, sorted by call time
  std::size_t next_read_ = 0;
  std::vector<std::size_t> waiting_; ///< ready reads that no state has matched yet
  std::vector<bool> placed_;
  std::vector<std::string> problems_;
};

} // namespace

std::vector<std::string> judge(const std::vector<observation>& seen, std::span<const raft::entry_ptr> log,
                               state_machine& state) {
  return player(seen, state).play(log);
}

} // namespace troupe::replay
