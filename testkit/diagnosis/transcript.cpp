#include "testkit/diagnosis/transcript.hpp"

#include "testkit/course/client_pool.hpp"

#include <algorithm>

namespace troupe::diagnosis {

namespace {

using answer = attempt::answer;

/// Pairs the clients' requests with their replies.
class operation_reader {
 public:
  explicit operation_reader(std::deque<operation>& operations) : operations_(operations) {}

  void add_request(const message& request) {
    const auto body = read_body(request.bytes);
    if (body.type == "init")
      return;
    operation next{body.type != "get" && body.type != "read", std::string(body.text("key")),
                   std::string(body.text(body.type == "cas" ? "to" : "value"))};
    auto& owner = is_retry(request, next) ? *rejected_ : operations_.emplace_back(std::move(next));
    const std::string mid(body.text(body.find("MID") ? "MID" : "msg_id"));
    attempts_[mid] = {&owner, owner.attempts.size()};
    owner.attempts.push_back({request, mid});
    rejected_ = nullptr;
  }

  void add_reply(const message& reply) {
    const auto body = read_body(reply.bytes);
    const auto found = attempts_.find(std::string(body.text(body.find("MID") ? "MID" : "in_reply_to")));
    if (found == attempts_.end())
      return;
    auto& owner = *found->second.first;
    auto& answered = owner.attempts[found->second.second];
    if (answered.result != answer::none)
      return owner.duplicate_replies.push_back(reply);
    answered.reply = reply;
    answered.result = answer_in(body, owner);
    answered.leader = replica_named(body.text("leader")).value_or(no_replica);
    if (answered.result != answer::ok)
      rejected_ = &owner;
    else if (const auto* value = body.find("value"); !owner.is_put && value && !value->is_empty)
      owner.value = value->text;
  }

  /// Notes the message if it is a reply for a client. One with a key may pass the request on to a peer.
  void add_peer_message(const message& item, const message_body& body) {
    if ((body.type != "ok" && body.type != "redirect" && body.type != "fail") ||
        (item.to != item.from && body.find("key")))
      return;
    const auto found = attempts_.find(std::string(body.text("MID")));
    if (found == attempts_.end())
      return;
    auto& asked = found->second.first->attempts[found->second.second];
    if (asked.request.to == item.from && asked.result == answer::none && !asked.misaddressed_reply)
      asked.misaddressed_reply = item;
  }

 private:
  static answer answer_in(const message_body& reply, const operation& request) {
    constexpr std::int64_t key_does_not_exist = 20; // Maelstrom's error code
    if (reply.type.ends_with("ok") || (!request.is_put && reply.number("code") == key_does_not_exist))
      return answer::ok;
    return reply.type == "redirect" ? answer::redirect : answer::fail;
  }

  bool is_retry(const message& request, const operation& content) const {
    if (!rejected_)
      return false;
    const auto& reply = rejected_->attempts.back().reply;
    return reply.to == request.from && reply.sent == request.sent && rejected_->key == content.key &&
           rejected_->value == content.value;
  }

  std::deque<operation>& operations_;
  std::unordered_map<std::string, std::pair<operation*, std::size_t>> attempts_; ///< by MID
  operation* rejected_ = nullptr;
};

} // namespace

const message* operation::ok() const {
  return attempts.back().result == answer::ok ? &attempts.back().reply : nullptr;
}

transcript::transcript(std::size_t replica_count, std::vector<message> messages,
                       std::vector<process_event> events)
    : replicas(replica_count), events_(std::move(events)) {
  std::ranges::stable_sort(messages, {}, &message::serial);
  operation_reader clients(operations);
  std::vector<const message*> to_senders;
  for (auto& item : messages) {
    if (course::is_client(item.from))
      clients.add_request(item);
    else if (course::is_client(item.to))
      clients.add_reply(item);
    else if (item.from != item.to)
      peer_messages.push_back(std::move(item));
    else
      to_senders.push_back(&item);
  }
  for (const auto* item : to_senders)
    clients.add_peer_message(*item, read_body(item->bytes));
  collect_words();
  for (const message* previous = nullptr; auto& item : peer_messages) {
    item.body = previous && previous->serial == item.serial && !previous->body->has_parts
                    ? previous->body
                    : std::make_shared<const message_body>(read_body(item.bytes, words_, item.to));
    clients.add_peer_message(item, *item.body);
    previous = &item;
  }
}

void transcript::collect_words() {
  constexpr std::size_t min_value_bytes = 6; // a shorter value could be mistaken for an index or a term
  std::unordered_map<std::string_view, std::size_t> uses;
  for (const auto& request : operations) {
    uses[request.value] += request.is_put ? 1 : 0;
    words_.others.insert(request.key);
    for (const auto& sent : request.attempts)
      words_.others.insert(sent.mid);
  }
  for (const auto& request : operations)
    if (request.is_put && request.value.size() >= min_value_bytes && uses[request.value] == 1 &&
        !words_.others.contains(request.value)) {
      words_.values.emplace(request.value, puts.size());
      puts.push_back(&request);
    }
}

std::optional<put_index> transcript::put_of(std::string_view value) const {
  const auto found = words_.values.find(value);
  return found == words_.values.end() ? std::nullopt : std::optional(found->second);
}

bool transcript::is_running(replica_id replica, instant time) const {
  bool result = true;
  for (const auto& event : events_)
    if (event.replica == replica && event.at <= time)
      result = event.what == process_event::kind::start || event.what == process_event::kind::resume;
  return result;
}

bool transcript::has_restarted(replica_id replica, instant from, instant until) const {
  return std::ranges::any_of(events_, [&](const process_event& event) {
    return event.replica == replica && event.what == process_event::kind::start && event.at > from &&
           event.at <= until;
  });
}

instant transcript::first_restart() const {
  const auto found = std::ranges::find_if(events_, [](const process_event& event) {
    return event.what == process_event::kind::start && event.at > instant{};
  });
  return found == events_.end() ? never : found->at;
}

std::vector<replica_id> transcript::replica_ids() const {
  std::vector<replica_id> ids;
  for (std::size_t i = 0; i < replicas; ++i)
    ids.push_back({static_cast<std::uint16_t>(i)});
  return ids;
}

duration transcript::time_awake(replica_id replica, instant from, instant until) const {
  duration awake{0};
  bool is_paused = false;
  for (const auto& event : events_) {
    if (event.replica != replica || event.at > until)
      continue;
    if (!is_paused && event.at > from)
      awake += event.at - from;
    from = std::max(from, event.at);
    is_paused = event.what == process_event::kind::pause;
  }
  return is_paused ? awake : awake + (until - from);
}

} // namespace troupe::diagnosis
