#include "app/check/connection.hpp"

#include "store/numbers.hpp"

#include <fmt/format.h>

#include <thread>

namespace troupe::check {

namespace {

using namespace std::chrono_literals;

timeval as_timeval(std::chrono::milliseconds t) {
  return {.tv_sec = t.count() / 1'000, .tv_usec = (t.count() % 1'000) * 1'000};
}

} // namespace

reply_ptr connection::ask(const std::vector<std::string_view>& words) {
  if (!context_)
    connect();
  if (!context_)
    return nullptr;
  std::vector<const char*> texts;
  std::vector<std::size_t> lengths;
  for (const auto w : words) {
    texts.push_back(w.data());
    lengths.push_back(w.size());
  }
  reply_ptr r(static_cast<redisReply*>(
      redisCommandArgv(context_.get(), static_cast<int>(words.size()), texts.data(), lengths.data())));
  if (!r)
    leave();
  return r;
}

bool connection::is_connected() {
  if (!context_)
    connect();
  return context_ != nullptr;
}

void connection::leave() {
  context_.reset();
  ++next_;
}

bool connection::dial(const std::string& address) {
  const auto colon = address.rfind(':');
  const auto port = kv::parse_integer(std::string_view(address).substr(colon + 1)).value_or(0);
  context_.reset(
      redisConnectWithTimeout(address.substr(0, colon).c_str(), static_cast<int>(port), as_timeval(500ms)));
  server_ = address;
  return context_ && context_->err == 0 && redisSetTimeout(context_.get(), as_timeval(10s)) == REDIS_OK;
}

bool connection::follow_sentinel() {
  const auto where = ask({"SENTINEL", "get-master-addr-by-name", cluster_.service});
  return where && where->elements == 2 &&
         dial(fmt::format("{}:{}", where->element[0]->str, where->element[1]->str));
}

/// A Redis replica refuses writes, and its reads may be old: nobody has promised anything else.
void connection::connect() {
  if (!dial(cluster_.addresses[next_ % cluster_.addresses.size()]) ||
      (!cluster_.service.empty() && !follow_sentinel()))
    return give_up();
  if (!cluster_.password.empty() && !ask({"AUTH", cluster_.password}))
    return;
  const auto role = ask({"ROLE"});
  if (role && (role->elements == 0 || std::string_view(role->element[0]->str) != "master"))
    give_up();
}

void connection::give_up() {
  leave();
  std::this_thread::sleep_for(20ms);
}

live::outcome outcome_of(const reply_ptr& r) {
  if (!r)
    return live::outcome::unknown;
  if (r->type != REDIS_REPLY_ERROR)
    return live::outcome::done;
  const std::string_view error(r->str, r->len);
  const bool is_promise = error.starts_with("CLUSTERDOWN") || error.starts_with("READONLY") ||
                          error.starts_with("MOVED") || error.starts_with("LOADING") ||
                          error.starts_with("NOREPLICAS");
  return is_promise ? live::outcome::refused : live::outcome::unknown;
}

} // namespace troupe::check
