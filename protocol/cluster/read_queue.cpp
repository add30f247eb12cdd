#include "protocol/cluster/read_queue.hpp"

#include <utility>

namespace troupe::nodes {

void read_queue::add(client_request r, instant now) {
  ++clients_[r.id.client];
  waiting_.push_back({std::move(r), now});
}

std::optional<std::uint64_t> read_queue::ask() {
  if (waiting_.empty() || !asked_.empty())
    return std::nullopt;
  asked_.swap(waiting_);
  return ++last_question_;
}

std::optional<std::uint64_t> read_queue::pending_id() const {
  return asked_.empty() ? std::nullopt : std::optional(last_question_);
}

void read_queue::ask_again() { waiting_.splice(waiting_.begin(), asked_); }

void read_queue::note_answer(std::uint64_t question, log_index committed) {
  if (question != last_question_ || asked_.empty())
    return;
  answered_.push_back({committed, {}});
  answered_.back().reads.swap(asked_);
}

void read_queue::serve(log_index applied, const std::function<bool(const client_request&)>& serve) {
  while (!answered_.empty() && answered_.front().committed <= applied) {
    ready_.splice(ready_.end(), answered_.front().reads);
    answered_.pop_front();
  }
  for (auto r = ready_.begin(); r != ready_.end();) {
    if (serve(r->request)) {
      forget(r->request);
      r = ready_.erase(r);
    } else {
      ++r;
    }
  }
}

std::vector<client_request> read_queue::take_if(const std::function<bool(const read&)>& is_wanted) {
  std::vector<client_request> taken;
  const auto take_from = [&](list& l) {
    for (auto r = l.begin(); r != l.end();) {
      if (!is_wanted(*r)) {
        ++r;
        continue;
      }
      forget(r->request);
      taken.push_back(std::move(r->request));
      r = l.erase(r);
    }
  };
  take_from(ready_);
  for (auto& a : answered_)
    take_from(a.reads);
  take_from(asked_);
  take_from(waiting_);
  return taken;
}

std::vector<client_request> read_queue::take_of(const std::string& client) {
  if (!clients_.contains(client))
    return {};
  return take_if([&](const read& r) { return r.request.id.client == client; });
}

std::vector<client_request> read_queue::give_up(instant before) {
  return take_if([&](const read& r) { return r.since < before; });
}

void read_queue::forget(const client_request& r) {
  const auto found = clients_.find(r.id.client);
  if (--found->second == 0)
    clients_.erase(found);
}

} // namespace troupe::nodes
