// A lower bound on latency: a minimal replica without Raft, actors, a log or fault tolerance. Invoked as
// `baseline-instant`, the leader replies immediately, which measures only the simulator and the network. As
// `baseline-majority`, it replies to a put once a majority has a copy.

#include "test/bench/baseline.hpp"

#include <map>

namespace {

using troupe::bench::baseline_transport;

class replica {
 public:
  replica(bool instant, int argc, char** argv) : instant_(instant), transport_(argc, argv) {}

  [[noreturn]] void run() {
    for (;;) {
      rapidjson::Document message;
      if (!message.ParseInsitu(const_cast<char*>(transport_.receive().data())).HasParseError() &&
          message.IsObject())
        receive(message);
    }
  }

 private:
  struct pending_put {
    std::string client, key, value;
    std::size_t acks = 0;
  };

  void receive(const rapidjson::Document& message) {
    const auto type = baseline_transport::string_field(message, "type");
    const auto from = baseline_transport::string_field(message, "src");
    const auto mid = baseline_transport::string_field(message, "MID");
    const auto key = baseline_transport::string_field(message, "key");
    const auto value = baseline_transport::string_field(message, "value");
    const bool is_put = type == "put";
    if (type == "copy") {
      store_[std::string(key)] = value;
      transport_.send(from, "copied", {{"MID", mid}});
    } else if (type == "copied") {
      on_ack(std::string(mid));
    } else if (!is_put && type != "get") {
      return;
    } else if (!transport_.is_leader()) {
      transport_.send(from, "redirect", {{"MID", mid}});
    } else if (!is_put) {
      transport_.send(from, "ok", {{"MID", mid}, {"value", store_[std::string(key)]}});
    } else if (instant_ || transport_.required_acks() == 0) {
      store_[std::string(key)] = value;
      transport_.send(from, "ok", {{"MID", mid}});
    } else {
      pending_[std::string(mid)] = {std::string(from), std::string(key), std::string(value)};
      for (std::size_t i = 0; i < transport_.required_acks(); ++i)
        transport_.send(transport_.peers()[i], "copy", {{"MID", mid}, {"key", key}, {"value", value}});
    }
  }

  void on_ack(const std::string& mid) {
    const auto found = pending_.find(mid);
    if (found == pending_.end() || ++found->second.acks < transport_.required_acks())
      return;
    store_[found->second.key] = found->second.value;
    transport_.send(found->second.client, "ok", {{"MID", mid}});
    pending_.erase(found);
  }

  bool instant_;
  baseline_transport transport_;
  std::map<std::string, std::string> store_;
  std::map<std::string, pending_put> pending_;
};

} // namespace

int main(int argc, char** argv) { replica(std::string_view(argv[0]).ends_with("instant"), argc, argv).run(); }
