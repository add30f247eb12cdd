#include "testkit/check/trace/requests.hpp"

#include "testkit/check/history/maelstrom_errors.hpp"
#include "testkit/check/trace/retries.hpp"

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

namespace troupe::trace {

namespace {

/// The answer in a replica's message to a client, and the `text` of its attempt.
std::pair<answer, std::string> read_network_reply(const trace_record& record, const request& asked) {
  const auto content = parse(record.content);
  if (content.has("error")) { // some of Maelstrom's errors answer a request, and do not refuse it
    const auto code = content["error"].number();
    if (code == history::key_does_not_exist || code == history::precondition_failed)
      return {answer::ok, code == history::key_does_not_exist ? "no such key" : "not the expected value"};
    return {answer::failed, "error " + content["error"].text};
  }
  if (record.type == "ok" || record.type.ends_with("_ok")) // a write's reply may repeat its value
    return {answer::ok, asked.command.size() > 2 ? "" : content["value"].text};
  if (record.type == "redirect")
    return {answer::redirected, content["leader"].text};
  return {answer::failed, record.type.str()};
}

answer answer_in(const value& reply) {
  const std::string_view type = reply["type"].text;
  return type == "client_ok"         ? answer::ok
         : type == "client_redirect" ? answer::redirected
         : type == "client_fail"     ? answer::failed
                                     : answer::none;
}

void set_reply(attempt& made, const trace_record& record, const value& reply) {
  made.reply = &record;
  made.answer = answer_in(reply);
  made.text = reply[made.answer == answer::ok ? "result" : reply.has("leader") ? "leader" : "reason"].text;
  // A server's reply is truncated with its framing, and so differs from the same value in a request.
  made.has_result = reply.has("result") && !reply["result"].is_typed() && !is_truncated(reply["bytes"].text);
  made.is_truncated = has_truncated_text(reply);
}

void set_command(request& asked, const value& content) {
  const auto& words = content["command"].items;
  asked.command.resize(words.size());
  std::ranges::transform(words, asked.command.begin(), &value::text);
  asked.is_typed = content["command"].is_typed_command();
  if (asked.is_typed)
    asked.keys =
        words[1]["keys"].items | std::views::transform(&value::text) | std::ranges::to<std::vector>();
  asked.is_admin = content.has("admin");
  asked.is_of_server = content.has("operation");
  asked.is_in_other_database = content["database"].number() != 0;
  asked.is_truncated = has_truncated_text(content);
}

template <class Predicate>
attempt* find_first(request& asked, const Predicate& matches) {
  const auto found = std::ranges::find_if(asked.attempts, matches);
  return found == asked.attempts.end() ? nullptr : &*found;
}

template <class Predicate>
attempt* find_last(request& asked, const Predicate& matches) {
  const auto found = std::find_if(asked.attempts.rbegin(), asked.attempts.rend(), matches);
  return found == asked.attempts.rend() ? nullptr : &*found;
}

} // namespace

bool is_client_id(std::string_view id) { return id.size() == 4 && id >= "C000" && id <= "FFFE"; }

bool is_delivered(const trace_record& record) {
  return record.outcome == "sent" || record.outcome == "duplicated";
}

bool has_body(const trace_record& record) {
  return record.kind == event_kind::network && !record.content.empty();
}

bool is_truncated(std::string_view text) { return text.ends_with(')') && text.find("...(") != text.npos; }

bool has_truncated_text(const value& node) {
  if (node.is_typed()) // its bytes are not in the trace
    return true;
  return is_truncated(node.text) || std::ranges::any_of(node.items, has_truncated_text) ||
         std::ranges::any_of(node.members, has_truncated_text, &member::val);
}

const trace_record& attempt::start() const {
  return *(sending ? sending : receipt ? receipt : reply ? reply : arrival);
}

const attempt& request::decisive() const {
  const attempt* first = nullptr;
  for (const auto& made : attempts)
    if (made.answer == answer::ok && made.arrival && (!first || made.ended_at() < first->ended_at()))
      first = &made;
  return first ? *first : attempts.back();
}

bool request::has_latency() const {
  return outcome() == answer::ok && (attempts.front().sending || attempts.front().receipt);
}

bool request::has_timed_failure() const {
  return outcome() == answer::failed && (attempts.front().sending || attempts.front().receipt);
}

std::vector<std::string> request::mids() const {
  std::vector<std::string> all;
  for (const auto& made : attempts)
    if (all.empty() || all.back() != made.mid)
      all.push_back(made.mid);
  return all;
}

/// Makes one request for each MID, and then joins the retries. The threads of a process write their records
/// in batches, so a reply may come before its request.
class request_list::collector {
 public:
  collector(const timeline& run, request_list& list) : run_(run), list_(list) {}

  void collect() {
    has_appliers_ = run_.has_nodes() && std::ranges::count(run_.records(), "applier", &trace_record::to) > 0;
    for (const auto& record : run_.records())
      if (record.kind == event_kind::message)
        on_message(record);
      else if (record.kind == event_kind::network && !record.mid.empty())
        on_network_record(record);
      else if (record.event == "start")
        started_at_[record.replica] = record.begin;
      else if (record.event == "exit")
        exited_.insert(record.file);
    for (const auto* const record : arrivals_)
      on_arrival(*record);
    for (auto& asked : list_.all_)
      for (auto& made : asked.attempts)
        // A simulator records what its clients get, except for a node's refusal.
        if (!made.arrival && (!made.sending || (run_.has_nodes() && made.answer != answer::ok)))
          made.arrival = made.reply;
    if (!run_.has_nodes()) // a node sends a request again under its MID
      join_retries();
    mark_untraced_replies();
  }

 private:
  request& find_or_add(std::string_view client, std::string_view mid) {
    const auto [found, is_new] = list_.positions_.try_emplace(list_.key_of(client, mid), list_.all_.size());
    if (is_new) {
      constexpr std::size_t usual_steps = 2;
      list_.all_.push_back({std::string(client)});
      list_.all_.back().steps.reserve(usual_steps);
    }
    return list_.all_[found->second];
  }
  static attempt& add_attempt(request& asked, std::string_view mid) {
    return asked.attempts.emplace_back(attempt{std::string(mid)});
  }
  /// A node's request has one attempt.
  static attempt& only_attempt(request& asked, std::string_view mid) {
    return asked.attempts.empty() ? add_attempt(asked, mid) : asked.attempts.front();
  }

  // ---- what the clients have sent and got

  void on_network_record(const trace_record& record) {
    if (is_client_id(record.to) && run_.has_actors()) // a handler's record follows those of what it sends
      arrivals_.push_back(&record);
    else if (is_client_id(record.to))
      on_arrival(record);
    else if (is_client_id(record.from)) // replicas may use MIDs among themselves
      on_sending(record);
  }

  void on_sending(const trace_record& record) {
    // A further record of the same message says that it was dropped on its way.
    const auto* const cause = run_.cause_of(record);
    if (cause && cause->kind == event_kind::network && cause->mid == record.mid &&
        cause->from == record.from && !is_delivered(record))
      return;
    auto& asked = find_or_add(run_.has_nodes() ? record.to : record.from, record.mid);
    (run_.has_nodes() ? only_attempt(asked, record.mid) : add_attempt(asked, record.mid)).sending = &record;
    if (!run_.has_actors())
      asked.steps.push_back({&record});
    if (!asked.command.empty())
      return;
    asked.command = {record.type.str(), record.key.str()};
    if (run_.has_actors()) { // a replica's record will have the details
      asked.command.front() = record.type == "get" ? "GET" : record.type == "put" ? "SET" : record.type.str();
    } else if (const auto content = parse(record.content); content.has("value")) {
      asked.command.push_back(content["value"].text);
      asked.expected = content["expected"].text;
    }
  }

  /// Of several answers to one attempt, the first `ok` to arrive counts, or else the last.
  void on_arrival(const trace_record& record) {
    if (run_.has_actors() && !is_delivered(record))
      return;
    auto& asked = find_or_add(run_.has_nodes() ? record.from : record.to, record.mid);
    auto [given, text] = read_network_reply(record, asked);
    if (!run_.has_actors())
      asked.steps.push_back({&record, given});
    auto* made =
        find_last(asked, [&](const attempt& own) { return own.reply && own.reply->id == record.cause; });
    if (!made)
      made =
          find_last(asked, [&](const attempt& own) { return own.sending && own.sending->to == record.from; });
    if (!made)
      made = asked.attempts.empty() ? &add_attempt(asked, record.mid) : &asked.attempts.back();
    const bool is_settled =
        made->answer == answer::ok &&
        (given != answer::ok ||
         (made->arrival && made->arrival->kind == event_kind::network && made->arrival->end <= record.end));
    const bool is_only_record = !made->sending && !made->receipt && !made->reply && !made->arrival;
    if (is_settled || (!is_delivered(record) && !is_only_record))
      return;
    made->arrival = &record;
    if (std::exchange(made->answer, given) != given)
      made->reply = nullptr; // that was another one
    if (!made->reply)
      made->text = std::move(text);
  }

  // ---- what the actors have done

  void on_message(const trace_record& record) {
    if (run_.has_nodes())
      return on_node_message(record);
    for (const auto& content : requests_in(record))
      on_receipt(record, content);
    for (const auto& reply : replies_in(record))
      on_reply(record, reply);
  }

  void on_receipt(const trace_record& record, const value& content) {
    const auto& mid = content["id"]["MID"].text;
    auto& asked = find_or_add(content["id"]["client"].text, mid);
    set_command(asked, content);
    asked.steps.push_back({&record});
    const auto* const datagram = run_.cause_of(record);
    auto* made = find_last(asked, [&](const attempt& own) {
      return own.sending && datagram && own.sending->id == datagram->cause;
    });
    if (!made)
      made = find_last(asked, [&](const attempt& own) {
        return own.sending ? own.sending->to == record.replica
                           : !own.receipt && own.reply && own.reply->begin >= record.sent;
      });
    if (!made)
      made = &add_attempt(asked, mid);
    if (!made->receipt) // otherwise the network has duplicated it
      made->receipt = &record;
  }

  /// A reply belongs to the oldest attempt for which its process still owes one.
  void on_reply(const trace_record& record, const value& reply) {
    const auto& mid = reply["id"]["MID"].text;
    auto& asked = find_or_add(reply["id"]["client"].text, mid);
    asked.steps.push_back({&record, answer_in(reply)});
    const auto started = started_at_.find(record.replica);
    const auto is_here = [&](const attempt& own) {
      return own.receipt ? own.receipt->replica == record.replica &&
                               (started == started_at_.end() || own.receipt->begin >= started->second)
                         : own.sending && own.sending->to == record.replica;
    };
    const auto is_open = [](const attempt& own) { return own.receipt && !own.reply; };
    const bool is_ok = answer_in(reply) == answer::ok;
    auto* made = find_first(asked, [&](const attempt& own) { return is_open(own) && is_here(own); });
    if (!made && is_ok) // a new leader answers the entries that it has inherited
      made = find_first(asked, is_open);
    if (!made)
      made = find_last(asked, is_here);
    if (!made) // it is no further attempt if the client's sendings are known
      made = !asked.attempts.empty() && asked.attempts.back().sending ? &asked.attempts.back()
                                                                      : &add_attempt(asked, mid);
    if (!made->reply || (made->answer != answer::ok && is_ok))
      set_reply(*made, record, reply);
  }

  void on_node_message(const trace_record& record) {
    if (record.type == "submitted")
      for (const auto content = parse(record.content); const auto& item : content["list"].items)
        on_node_request(record, item);
    for (const auto& content : requests_in(record))
      on_node_request(record, content);
    for (const auto& reply : replies_in(record))
      on_node_reply(record, reply);
    // In older traces, the leader sends the reply to the node that has submitted the request.
    if (record.type == "from_node" && record.content.contains(R"("type":"client_)"))
      for (const auto content = parse(record.content); const auto& reply : content["messages"].items)
        if (answer_in(reply) != answer::none)
          on_node_reply(record, reply);
    if (record.type == "local_reads")
      for (const auto content = parse(record.content); const auto& read : content["list"].items)
        on_delivery(record, read["request"]["id"], content["are_stale"].text == "true");
    if (has_appliers_ && record.type == "committed" &&
        record.content.contains(fmt::format(R"("client":"{}")", record.replica)))
      for (const auto content = parse(record.content); const auto& entry : content["entries"].items)
        on_delivery(record, entry["payload"]["id"]);
  }

  void on_node_request(const trace_record& record, const value& content) {
    const auto& id = content["id"];
    auto& asked = find_or_add(id["client"].text, id["MID"].text);
    auto& made = only_attempt(asked, id["MID"].text);
    const bool is_submission = record.type == "submitted";
    if (!is_submission && !made.delivery && made.answer != answer::ok)
      made.forwarding = &record;
    if (made.receipt && !is_submission)
      return;
    asked.client = id["client"].text;
    set_command(asked, content);
    asked.is_internal = asked.command.empty();
    made.receipt = &record;
    std::erase_if(asked.steps, [](const auto& step) { return step.answer == answer::none; });
    asked.steps.insert(asked.steps.begin(), {&record});
  }

  void on_node_reply(const trace_record& record, const value& reply) {
    const auto& id = reply["id"];
    auto& asked = find_or_add(id["client"].text, id["MID"].text);
    auto& made = only_attempt(asked, id["MID"].text);
    if (record.type == "send_reply" || !made.reply)
      asked.steps.push_back({&record, answer_in(reply)});
    if (made.answer != answer::ok) {
      made.arrival = nullptr;
      set_reply(made, record, reply);
    }
    if (record.type == "from_node" && !made.sending && !made.arrival && made.answer == answer_in(reply))
      made.arrival = &record;
  }

  void on_delivery(const trace_record& record, const value& id, bool is_stale = false) {
    const auto found = list_.positions_.find(list_.key_of(id["client"].text, id["MID"].text));
    if (found == list_.positions_.end() || record.replica != id["client"].text)
      return;
    list_.all_[found->second].is_stale = is_stale;
    if (auto& made = list_.all_[found->second].attempts.front();
        !made.delivery && (!made.reply || made.reply->sent >= record.begin))
      made.delivery = &record;
  }

  // ---- the whole run

  void join_retries() {
    auto& all = list_.all_;
    auto positions = find_retries(all);
    std::size_t count = 0;
    for (std::size_t old = 0; old < all.size(); ++old) {
      const bool is_retry = positions[old] != old;
      positions[old] = is_retry ? positions[positions[old]] : count++;
      if (is_retry)
        append_retry(all[positions[old]], std::move(all[old]));
      else if (positions[old] != old)
        all[positions[old]] = std::move(all[old]);
    }
    all.erase(all.begin() + static_cast<std::ptrdiff_t>(count), all.end());
    for (auto& [key, position] : list_.positions_)
      position = positions[position];
  }

  static void append_retry(request& first, request retry) {
    if (retry.attempts.front().receipt) {
      first.command = std::move(retry.command);
      first.is_truncated = retry.is_truncated;
    }
    std::ranges::move(retry.attempts, std::back_inserter(first.attempts));
    first.steps.insert(first.steps.end(), retry.steps.begin(), retry.steps.end());
  }

  /// A simulator sees all replies. Otherwise they are in the files of processes, which a kill cuts off.
  void mark_untraced_replies() {
    const auto& files = run_.files();
    const bool is_whole =
        std::ranges::any_of(files, [](const auto& file) { return file.replica.empty() && file.complete; }) ||
        (missing_members(files).empty() && exited_.size() == files.size());
    for (auto& asked : list_.all_) {
      const auto& start = asked.attempts.back().start();
      const bool has_node_exited = start.type == "submitted" && exited_.contains(start.file);
      asked.is_reply_untraced = asked.outcome() == answer::none && !is_whole && !has_node_exited;
    }
  }

  const timeline& run_;
  request_list& list_;
  bool has_appliers_ = false;
  std::vector<const trace_record*> arrivals_;
  std::map<std::string, std::int64_t> started_at_; ///< by replica
  std::set<std::size_t> exited_;                   ///< files
};

request_list::request_list(const timeline& run) : has_nodes_(run.has_nodes()) {
  collector(run, *this).collect();
}

/// A node's MID is unique in its cluster, and a simulator's records have another client for it than the
/// node's.
std::string request_list::key_of(std::string_view client, std::string_view mid) const {
  std::string key;
  key.reserve(client.size() + mid.size() + 1);
  key.append(has_nodes_ ? "" : client).append(" ").append(mid);
  return key;
}

const request* request_list::find(std::string_view client, std::string_view mid) const {
  const auto found = positions_.find(key_of(client, mid));
  return found == positions_.end() ? nullptr : &all_[found->second];
}

const request* request_list::slowest() const {
  const request* found = nullptr;
  for (const auto& asked : all_)
    if (asked.has_latency() && !asked.is_internal && (!found || asked.latency() > found->latency()))
      found = &asked;
  return found;
}

} // namespace troupe::trace
