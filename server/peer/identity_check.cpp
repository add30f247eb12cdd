#include "server/peer/identity_check.hpp"

#include "server/peer/tcp_transport.hpp"

#include <boost/asio/post.hpp>
#include <boost/asio/ssl/error.hpp>
#include <fmt/format.h>

namespace troupe::peer {

bool is_end_of_stream(boost::system::error_code error) {
  return error == asio::error::eof || error == asio::ssl::error::stream_truncated;
}

void identity_check::start(tcp_transport& transport, std::chrono::seconds answer_timeout) {
  for (const auto& text : claim_.addresses) {
    const auto address = parse_host_port(text);
    if (!address)
      continue;
    // Any name will do, because the claimant may have another than its original.
    const auto probe = transport.make_exchange({*address, {}, probe_timeout}, answer_timeout);
    probes_.push_back(probe);
    probe->start<introduction>(
        identify_request{transport.make_hello()},
        [self = shared_from_this(), asked = probe.get()](const peer_exchange::result<introduction>& result) {
          self->on_answer(*asked, result);
        });
  }
  if (probes_.empty())
    asio::post(transport.io(), [self = shared_from_this()] { self->finish(); });
}

void identity_check::on_answer(const peer_exchange& probe,
                               const peer_exchange::result<introduction>& result) {
  const auto* const other = std::get_if<introduction>(&result);
  found_.met_silence |= other == nullptr ? probe.met_silence() : probe.has_passed_over_address();
  if (other != nullptr && other->sender.cluster == claim_.sender.cluster &&
      other->sender.id == claim_.sender.id && other->incarnation.value != claim_.claim.incarnation)
    found_.rival = {other->incarnation.value, steady_now() - bounded_uptime(other->uptime.value)};
  if (++answers_ == probes_.size() || found_.rival)
    finish();
}

void identity_check::finish() {
  using kind = cluster::identity_guard::verdict::kind;
  const auto on_done = std::exchange(on_done_, nullptr);
  cancel();
  if (!on_done)
    return;
  const auto verdict = claim_.guard->decide(claim_.claim, found_, steady_now());
  if (verdict.outcome == kind::admitted)
    return on_done(std::nullopt);
  const auto id = to_string(claim_.sender.id);
  auto reason =
      verdict.outcome == kind::pending
          ? fmt::format("waiting to learn whether the previous process with id {} has ended", id)
          : fmt::format("another process with id {} is running: one of the data directories is a copy", id);
  on_done(rejection{
      .reason = std::move(reason), .rival_uptime = {verdict.rival_uptime}, .is_about_identity = {true}});
}

void identity_check::cancel() {
  on_done_ = nullptr;
  for (const auto& probe : probes_)
    probe->cancel();
}

} // namespace troupe::peer
