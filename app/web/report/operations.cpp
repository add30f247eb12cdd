#include "app/web/report/tables.hpp"
#include "testkit/check/history/maelstrom_errors.hpp"
#include "testkit/check/trace/client_attempts.hpp"
#include "testkit/check/trace/delays.hpp"

#include <algorithm>
#include <map>

namespace troupe::web {

namespace {

using trace::event_kind;
using trace::is_delivered;
using trace::trace_record;

enum class outcome { unanswered, ok, failed };
enum class step { requested, ok, redirected, failed };

/// A client operation, from its first attempt to its successful reply.
struct operation {
  std::string client;
  std::vector<std::string> mids; ///< in order; several if each retry has its own MID
  std::string kind;
  std::string key;
  std::string value;
  std::string expected; ///< of a compare-and-set
  std::string result;
  std::int64_t call_time = 0;
  std::int64_t return_time = 0;
  bool is_done = false;
  web::outcome outcome = web::outcome::unanswered;
  std::int64_t linearization_time = 0;
  std::int64_t linearization_row = -1;
  std::uint64_t index = 0; ///< log index, or 0 if it has no entry
  std::vector<std::pair<std::int64_t, step>> attempts;
  trace::delay longest_delay{}; ///< of its last attempt
};

std::string arg_at(const trace::value& command, std::size_t index) {
  return index < command.items.size() ? command.items[index].text : "";
}

/// The meaning of Maelstrom's error codes that answer a request, as opposed to refusing it. Empty for others.
std::string_view answer_of(const trace::value& error) {
  if (error.number() == history::key_does_not_exist)
    return "no such key";
  return error.number() == history::precondition_failed ? "not the expected value" : "";
}

class collector {
 public:
  collector(const trace::timeline& timeline, const tables& data) : timeline_(timeline), tables_(data) {
    has_client_events_ =
        std::any_of(timeline.records().begin(), timeline.records().end(), [](const trace_record& record) {
          return record.kind == event_kind::network && !record.mid.empty();
        });
    has_nodes_ = std::ranges::count(timeline.records(), "submitted", &trace_record::type) > 0;
  }

  std::vector<operation> collect() {
    for (const auto& record : timeline_.records()) {
      if (record.kind == event_kind::network && !record.mid.empty())
        on_network_event(record);
      if (record.kind != event_kind::message)
        continue;
      for (const auto& request : record.type == "submitted" ? trace::parse(record.content)["list"].items
                                                            : trace::requests_in(record))
        if (record.type != "submitted" || !request["command"].items.empty()) // or it is administration
          on_request(record, request);
      for (const auto& reply : trace::replies_in(record))
        on_reply(record, reply);
      if (record.type == "committed" && record.to == "router")
        on_commit(record);
    }
    if (tables_.is_foreign)
      return fold_retry_loops();
    add_delays();
    return merge_retries();
  }

 private:
  void add_delays() {
    const trace::delay_finder finder(timeline_);
    for (const auto& request : trace::answered_requests(timeline_)) {
      auto& op = find_or_add(request.client, request.mid, request.began_at());
      if (has_nodes_)
        std::tie(op.call_time, op.return_time) = std::pair(request.began_at(), request.ended_at());
      if (auto delays = finder.explain(request); !delays.empty())
        op.longest_delay = std::move(delays.front());
    }
  }

  /// It is not known whether an attempt at a foreign replica took effect, so each stands alone. Only a long
  /// chain of immediate retries becomes one operation.
  std::vector<operation> fold_retry_loops() {
    constexpr std::size_t min_loop = 10;
    std::vector<std::vector<operation>> chains;
    std::multimap<std::int64_t, std::size_t> rejected; // the chains, by the time of their last rejection
    for (auto& op : operations_) {
      const auto [first, end] = rejected.equal_range(op.call_time);
      const auto before = std::find_if(first, end, [&](const auto& item) {
        return chains[item.second].back().client == op.client && is_retry(chains[item.second].back(), op);
      });
      const auto position = before == end ? chains.size() : rejected.extract(before).mapped();
      chains.resize(std::max(chains.size(), position + 1));
      if (op.outcome == outcome::failed)
        rejected.emplace(op.return_time, position);
      chains[position].push_back(std::move(op));
    }
    std::vector<operation> folded;
    for (auto& chain : chains)
      for (auto& op : chain)
        if (chain.size() >= min_loop && &op != chain.data())
          merge_retry(folded.back(), std::move(op));
        else
          folded.push_back(std::move(op));
    return folded;
  }

  std::vector<operation> merge_retries() {
    std::map<std::string, std::string> earlier; // MID -> MID of the previous attempt
    for (auto& [old, next] : trace::retried_requests(timeline_))
      earlier.emplace(std::move(next), std::move(old));
    std::vector<operation> merged;
    std::map<std::string, std::size_t> positions; // MID -> index in the result
    for (auto& op : operations_) {
      const auto mid = op.mids.front();
      const auto it = earlier.find(mid);
      const auto before = it == earlier.end() ? positions.end() : positions.find(it->second);
      const auto position = before == positions.end() ? merged.size() : before->second;
      if (position == merged.size())
        merged.push_back(std::move(op));
      else
        merge_retry(merged[position], std::move(op));
      positions.emplace(mid, position);
    }
    return merged;
  }

  static bool is_retry(const operation& before, const operation& after) {
    return before.kind == after.kind && before.key == after.key && before.value == after.value;
  }

  static void merge_retry(operation& before, operation after) {
    after.call_time = before.call_time;
    if (after.key.empty()) {
      after.key = before.key;
      after.value = before.value;
    }
    before.mids.insert(before.mids.end(), after.mids.begin(), after.mids.end());
    before.attempts.insert(before.attempts.end(), after.attempts.begin(), after.attempts.end());
    after.mids.swap(before.mids);
    after.attempts.swap(before.attempts);
    if (after.linearization_row < 0) {
      after.linearization_time = before.linearization_time;
      after.linearization_row = before.linearization_row;
      after.index = before.index;
    }
    before = std::move(after);
  }

  operation& find_or_add(const std::string& client, const std::string& mid, std::int64_t first_seen) {
    const auto [position, is_new] = positions_.try_emplace({client, mid}, operations_.size());
    if (is_new) {
      operations_.emplace_back();
      operations_.back().client = client;
      operations_.back().mids.push_back(mid);
      operations_.back().call_time = first_seen;
    }
    return operations_[position->second];
  }

  /// Network records show an operation as the client observed it.
  void on_network_event(const trace_record& record) {
    const bool is_reply = trace::is_client_id(record.to);
    if (!is_reply && !trace::is_client_id(record.from))
      return; // replicas may use MIDs among themselves
    // In the id of a node's request, the client is that node.
    auto& op = find_or_add(is_reply != has_nodes_ ? record.to : record.from, record.mid, record.begin);
    if (tables_.is_foreign)
      return is_reply ? on_foreign_reply(op, record) : on_foreign_request(op, record);
    if (op.kind.empty() && !is_reply) { // a replica's record may add details later
      op.kind = record.type == "get" ? "GET" : record.type == "put" ? "SET" : record.type;
      op.key = record.key;
    }
    if (record.type != "ok" || op.is_done || !is_delivered(record))
      return;
    op.is_done = true;
    op.return_time = record.begin;
    op.outcome = outcome::ok;
  }

  void on_foreign_request(operation& op, const trace_record& request) {
    const auto content = trace::parse(request.content);
    op.kind = request.type;
    op.key = request.key;
    op.value = content["value"].text;
    op.expected = content["expected"].text;
    op.attempts.emplace_back(row_of(timeline_, request), step::requested);
  }

  void on_foreign_reply(operation& op, const trace_record& reply) {
    const auto content = trace::parse(reply.content);
    const auto answer = answer_of(content["error"]);
    const bool is_ok = reply.type == "ok" || reply.type.ends_with("_ok") || !answer.empty();
    const auto refusal = reply.type == "redirect" ? step::redirected : step::failed;
    op.attempts.emplace_back(row_of(timeline_, reply), is_ok ? step::ok : refusal);
    if (op.outcome == outcome::ok || !is_delivered(reply))
      return;
    op.outcome = is_ok ? outcome::ok : outcome::failed;
    op.return_time = reply.end;
    if (content.has("error"))
      op.result = answer.empty() ? "error " + content["error"].text : std::string(answer);
    else if (is_ok)
      op.result = op.value.empty() ? content["value"].text : ""; // a write's reply may repeat its value
    else
      op.result = refusal == step::redirected ? "redirect to " + content["leader"].text : reply.type;
  }

  void on_request(const trace_record& record, const trace::value& request) {
    auto& op = find_or_add(request["id"]["client"].text, request["id"]["MID"].text, record.sent);
    op.kind = arg_at(request["command"], 0);
    op.key = arg_at(request["command"], 1);
    op.value = arg_at(request["command"], 2);
    for (std::size_t i = 3; i < request["command"].items.size(); ++i)
      op.value += ' ' + arg_at(request["command"], i);
    op.attempts.emplace_back(row_of(timeline_, record), step::requested);
  }

  void on_reply(const trace_record& record, const trace::value& reply) {
    auto& op = find_or_add(reply["id"]["client"].text, reply["id"]["MID"].text, record.sent);
    const auto& type = reply["type"].text;
    const auto attempt = type == "client_ok"     ? step::ok
                         : type == "client_fail" ? step::failed
                                                 : step::redirected;
    op.attempts.emplace_back(row_of(timeline_, record), attempt);
    if (attempt == step::failed && op.outcome == outcome::unanswered) {
      op.outcome = outcome::failed;
      op.return_time = record.begin;
    }
    if (attempt != step::ok || !replied_.emplace(op.client, op.mids.front()).second)
      return;
    op.result = reply["result"].text;
    if (!has_client_events_) {
      op.is_done = true;
      op.return_time = record.begin;
    }
    if (op.is_done)
      op.outcome = outcome::ok;
    // A read is linearized when the router executes it, a write when it commits.
    if (op.linearization_row < 0) {
      const auto* read_record = timeline_.cause_of(record);
      op.linearization_time = record.sent;
      op.linearization_row = read_record ? row_of(timeline_, *read_record) : row_of(timeline_, record);
    }
  }

  void on_commit(const trace_record& record) {
    const auto content = trace::parse(record.content);
    for (const auto& entry : content["entries"].items) {
      const auto index = entry["index"].number();
      if (index <= committed_)
        continue; // already seen on another replica
      committed_ = index;
      for (const auto& request : trace::logged_requests(entry["payload"])) {
        const auto found = positions_.find({request["id"]["client"].text, request["id"]["MID"].text});
        if (found == positions_.end() || operations_[found->second].index != 0)
          continue;
        auto& op = operations_[found->second];
        op.index = index;
        op.linearization_time = record.begin;
        op.linearization_row = row_of(timeline_, record);
      }
    }
  }

  const trace::timeline& timeline_;
  const tables& tables_;
  bool has_client_events_ = false;
  bool has_nodes_ = false;
  std::vector<operation> operations_;
  std::map<std::pair<std::string, std::string>, std::size_t> positions_;
  operation_ids replied_;
  std::uint64_t committed_ = 0;
};

/// Returns 2 for the non-linearizable operation, 1 for the rest of the counterexample, and 0 otherwise.
int highlight_level(const operation& op, const operation_ids& culprits, const operation_ids& counterexample) {
  const auto is_among = [&op](const operation_ids& names) {
    return std::any_of(op.mids.begin(), op.mids.end(), [&](const auto& mid) {
      return names.contains({op.client, mid});
    });
  };
  return is_among(culprits) ? 2 : is_among(counterexample) ? 1 : 0;
}

} // namespace

void add_operations(tables& out, const trace::timeline& timeline, const operation_ids& culprits,
                    const operation_ids& counterexample) {
  column client{"op_client"}, kind{"op_kind"}, key{"op_key"}, written{"op_value"}, expected{"op_expected"},
      result{"op_result"}, call{"op_call", true}, done{"op_done", true},
      linearization_time{"op_linearization_time", true}, linearization_row{"op_linearization_row"},
      index{"op_index"}, outcome_column{"op_outcome"}, highlight{"op_highlight"},
      attempt_operation{"attempt_operation"}, attempt_row{"attempt_row"}, attempt_step{"attempt_step"},
      mid_operation{"mid_operation"}, mid_text{"mid_text"}, delay{"op_delay", true},
      delay_text{"op_delay_text"};
  const auto operations = collector(timeline, out).collect();
  for (std::size_t i = 0; i < operations.size(); ++i) {
    const auto& op = operations[i];
    client.add(out.strings.intern(op.client));
    kind.add(out.strings.intern(op.kind));
    key.add(out.strings.intern(op.key));
    written.add(out.strings.intern(op.value));
    expected.add(out.strings.intern(op.expected));
    result.add(out.strings.intern(op.result));
    call.add(op.call_time - out.zero_ns);
    done.add(op.outcome == outcome::unanswered ? 0 : op.return_time - out.zero_ns);
    linearization_time.add(op.linearization_row < 0 ? 0 : op.linearization_time - out.zero_ns);
    linearization_row.add(op.linearization_row);
    delay.add(op.longest_delay.ns);
    delay_text.add(out.strings.intern(op.longest_delay.text));
    index.add(static_cast<std::int64_t>(op.index));
    outcome_column.add(static_cast<std::int64_t>(op.outcome));
    highlight.add(highlight_level(op, culprits, counterexample));
    for (const auto& mid : op.mids) {
      mid_operation.add(static_cast<std::int64_t>(i));
      mid_text.add(out.strings.intern(mid));
    }
    for (const auto& [row, attempt] : op.attempts) {
      attempt_operation.add(static_cast<std::int64_t>(i));
      attempt_row.add(row);
      attempt_step.add(static_cast<std::int64_t>(attempt));
    }
  }
  for (auto* col : {&client,
                    &kind,
                    &key,
                    &written,
                    &expected,
                    &result,
                    &call,
                    &done,
                    &linearization_time,
                    &linearization_row,
                    &index,
                    &outcome_column,
                    &highlight,
                    &attempt_operation,
                    &attempt_row,
                    &attempt_step,
                    &mid_operation,
                    &mid_text,
                    &delay,
                    &delay_text})
    out.columns.push_back(std::move(*col));
}

} // namespace troupe::web
