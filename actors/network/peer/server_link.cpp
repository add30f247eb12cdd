#include "actors/network/peer/server_link.hpp"

#include "actors/network/peer/server_ear.hpp"
#include "actors/network/peer/server_line.hpp"

#include <algorithm>
#include <utility>

namespace troupe::net {

namespace {

constexpr std::size_t most_strangers = 32;

} // namespace

server_link::server_link(asio::io_context& io, asio::ssl::context* tls, neighbours n)
    : io_(io), tls_(tls), neighbours_(std::move(n)), resolver_(io), next_look_(io) {}

server_link::~server_link() {
  doors_.clear();
  resolver_.cancel();
  next_look_.cancel();
  stop_seeking();
  for (const auto& [id, l] : lines_)
    l->close();
  for (const auto& [id, e] : std::exchange(ears_, {}))
    e->close();
  for (const auto& pending : strangers_)
    if (const auto connection = pending.lock())
      connection->close();
  while (newcomers_.size() > 0)
    newcomers_.cut_off_oldest();
  while (io_.poll() > 0) { // drain the cancelled handlers, which reference this object
  }
}

void server_link::listen(const std::string& address, std::uint16_t port) {
  doors_.push_back(std::make_unique<door>(
      io_, address, port, [this](asio::ip::tcp::socket socket) { take_in(std::move(socket)); }));
}

std::uint16_t server_link::port() const { return doors_.empty() ? std::uint16_t{0} : doors_.front()->port(); }

void server_link::take_in(asio::ip::tcp::socket socket) {
  boost::system::error_code gone;
  const auto from = socket.remote_endpoint(gone);
  if (gone || (tls_ == nullptr && !from.address().is_loopback()))
    return;
  notice_silence(socket, peer_timeout_);
  if (tls_ == nullptr)
    return listen_to(in_the_clear(std::move(socket)));
  if (newcomers_.size() == most_strangers)
    newcomers_.cut_off_oldest();
  newcomers_.take_in(std::move(socket), *tls_,
                     [this](std::unique_ptr<stream> s) { listen_to(std::move(s)); });
}

/// At the limit, closes the oldest unauthenticated connection, so that idle ones cannot lock out peers.
void server_link::listen_to(std::unique_ptr<stream> s) {
  strangers_.remove_if([](const auto& e) { return e.expired() || !e.lock()->is_stranger(); });
  if (strangers_.size() == most_strangers) {
    strangers_.front().lock()->close();
    strangers_.pop_front();
  }
  const auto newcomer = std::make_shared<ear>(*this, std::move(s));
  strangers_.push_back(newcomer);
  newcomer->begin();
}

server_link::line* server_link::line_to(replica_id id) {
  const auto found = lines_.find(id);
  return found == lines_.end() ? nullptr : found->second.get();
}

void server_link::call(replica_id id, const std::string& address, bool is_sure) {
  if (id == self_.id || address.empty())
    return;
  auto& l = lines_[id];
  if (!l)
    l = std::make_shared<line>(*this, id);
  l->look_at(address, is_sure);
}

void server_link::seek(const std::string& host, std::uint16_t port) {
  constexpr auto between_looks = 4s; // gives the peers time to return at their old addresses
  next_look_.expires_after(between_looks);
  next_look_.async_wait([this, host, port](boost::system::error_code cancelled) {
    if (cancelled)
      return;
    seek(host, port);
    if (!ears_.empty())
      return;
    stop_seeking(); // the host name may resolve to a new address
    resolver_.async_resolve(host, std::to_string(port),
                            [this](boost::system::error_code error, const auto& found) {
                              if (error || found.empty() || !ears_.empty())
                                return;
                              scout_ = std::make_shared<line>(*this, nobody);
                              scout_->look_at(text_of(found.begin()->endpoint()), true);
                            });
  });
}

void server_link::request_rejoin(const std::vector<nodes::contact>& peers, rejoin_handler on_response) {
  on_rejoin_response_ = std::move(on_response);
  for (const auto& peer : peers)
    call(peer.id, peer.address, false);
}

/// The seed connection is temporary: the node that it reaches connects back and sends the peer addresses.
void server_link::stop_seeking() {
  if (const auto scout = std::exchange(scout_, nullptr))
    scout->close();
}

std::vector<nodes::contact> server_link::known_addresses(replica_id except) const {
  std::vector<nodes::contact> all;
  for (const auto& [id, l] : lines_)
    if (id != except)
      all.push_back({id, {}, l->address()});
  return all;
}

void server_link::spread(const nodes::contact& moved) {
  for (const auto& [id, l] : lines_)
    if (id != moved.id)
      l->send(whereabouts{{moved}});
}

void server_link::send(replica_id to, peer_message m) {
  if (auto* l = line_to(to))
    l->send(from_raft{std::move(m)});
}

void server_link::send(replica_id to, nodes::message m) {
  if (auto* l = line_to(to))
    l->send(from_router{std::move(m)});
}

void server_link::send(const nodes::report& r, const nodes::state_digest& compared) {
  for (const auto& [id, l] : lines_) {
    l->send(r);
    if (compared.index != log_index{}) // before the first checksum, peers may be too old to decode the frame
      l->send(compared);
    l->ask();
  }
}

void server_link::send(replica_id to, nodes::notice n) {
  if (auto* l = line_to(to))
    std::visit([l](auto& what) { l->send(std::move(what)); }, n);
}

std::map<replica_id, nodes::traffic> server_link::traffic() const {
  std::map<replica_id, nodes::traffic> all;
  for (const auto& [id, l] : lines_)
    all.emplace(id, l->traffic());
  return all;
}

void server_link::meet(const std::vector<nodes::contact>& all) {
  for (const auto& before : members_) {
    const bool stays = std::any_of(all.begin(), all.end(), [&](const auto& m) { return m.id == before.id; });
    if (stays)
      continue;
    if (auto* l = line_to(before.id))
      l->close();
    lines_.erase(before.id);
    if (const auto heard = ears_.find(before.id); heard != ears_.end())
      heard->second->dismiss();
  }
  members_ = all;
  for (const auto& m : all) {
    last_id_ = std::max(last_id_, m.id);
    call(m.id, m.address, false);
  }
}

} // namespace troupe::net
