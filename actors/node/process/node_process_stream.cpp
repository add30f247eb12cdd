// How `submit_stream` keeps to the cluster's pace.

#include "actors/node/process/node_process.hpp"
#include "actors/node/process/stream_window.hpp"

namespace troupe {

namespace {

/// The writes of a stream that have not been answered.
class pending_writes {
 public:
  pending_writes(duration timeout, const std::function<void(reply)>& on_reply)
      : window_(timeout), on_reply_(on_reply) {}

  const stream_result& result() const { return result_; }
  bool has_failed() const { return !result_.problem.empty(); }
  bool is_empty() const { return replies_.empty(); }
  bool is_full() const { return replies_.size() >= window_.limit(); }
  bool is_first_ready() const { return !is_empty() && is_ready(replies_.front().answer); }

  /// The router cannot know of a write that the node has refused at once, so no later one may be submitted.
  /// After an unknown outcome, the later replies show whether the stream can go on.
  void add(std::future<reply> answer) {
    const bool may_be_refused = is_ready(answer);
    replies_.push_back({std::move(answer), std::chrono::steady_clock::now(), replies_.size() + 1});
    if (may_be_refused || has_failed())
      finish();
  }
  void finish() {
    while (!is_empty())
      await_first();
  }
  void await_first() {
    auto& first = replies_.front();
    auto answer = first.answer.get();
    window_.on_answer(first.position, std::chrono::steady_clock::now() - first.submitted_at);
    replies_.pop_front();
    count(answer);
    if (on_reply_)
      on_reply_(std::move(answer));
  }

 private:
  struct pending_write {
    std::future<reply> answer;
    std::chrono::steady_clock::time_point submitted_at;
    std::size_t position; ///< among the pending ones at that time, from 1
  };

  static bool is_ready(const std::future<reply>& answer) {
    return answer.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
  }
  /// A write that is `ok` shows that the unknown ones before it were executed too.
  void count(const reply& answer) {
    if (answer.outcome == outcome::ok) {
      result_ = {result_.executed + result_.unknown + 1};
      return;
    }
    result_.unknown += answer.outcome == outcome::unknown ? 1 : 0;
    if (!has_failed())
      result_.problem = answer.value;
  }

  actors::stream_window window_;
  const std::function<void(reply)>& on_reply_;
  std::deque<pending_write> replies_;
  stream_result result_;
};

} // namespace

/// Half of `max_pending_bytes` is left to the other callers.
stream_result node::process::run_stream(command_source& next, const std::function<void(reply)>& on_reply,
                                        const stream_check& check) {
  const auto stream = std::make_shared<actors::write_stream>();
  pending_writes pending(options_.timeout, on_reply);
  while (auto cmd = next()) {
    const auto bytes = actors::pending_bytes_of(&*cmd);
    while (pending.is_first_ready() || pending.is_full() ||
           (!pending.is_empty() && pending_bytes_ + bytes > options_.max_pending_bytes / 2))
      pending.await_first();
    pending.add(submit_in_stream({std::move(*cmd), stream}, check));
    if (pending.has_failed())
      break;
  }
  pending.finish();
  return pending.result();
}

} // namespace troupe
