#include "actors/node/process/node_certificates.hpp"

#include "actors/node/problems.hpp"

#include <utility>

namespace troupe::actors {

namespace {

/// The paths are absolute, because the program may change its directory. They keep their symbolic links.
net::tls_files find_certificate_files(const std::filesystem::path& given, const std::string& name) {
  const auto directory = std::filesystem::absolute(given);
  const auto usual = net::certificate_files(directory.string(), name);
  const net::tls_files of_cert_manager{directory / "tls.crt", directory / "tls.key", directory / "ca.crt"};
  std::error_code ignored;
  return !std::filesystem::exists(usual.certificate, ignored) &&
                 std::filesystem::exists(of_cert_manager.certificate, ignored)
             ? of_cert_manager
             : usual;
}

} // namespace

node_certificates::node_certificates(const std::filesystem::path& directory, const std::string& name,
                                     const decltype(host::log)& log)
    : log_(log), files_(find_certificate_files(directory, name)),
      watched_(
          "peer certificates", {files_.certificate, files_.key, files_.ca}, [this, name] { reload(name); },
          log),
      context_(net::make_peer_tls_context(files_)), summary_(net::summarize(context_)), trust_(name) {
  // A machine may start with a wrong date, which is corrected later.
  if (const auto warning =
          net::check_initial_peer_certificate(context_, files_, name, std::chrono::seconds::max());
      !warning.empty())
    log_(log_level::warning, warning);
}

void node_certificates::reload(const std::string& name) {
  auto next = net::make_peer_tls_context(files_);
  net::check_peer_certificate(next, files_, name, std::time(nullptr));
  auto summary = net::summarize(next);
  trust_.replace(context_, std::move(next), files_, members_);
  summary_ = std::move(summary);
}

std::string node_certificates::check(const std::map<std::string, member_status>& members) {
  members_.clear();
  for (const auto& [name, member] : members)
    members_.push_back({name, member.address, member.role != node_role::learner});
  watched_.reload_if_changed();
  auto text = net::describe_expiry("peer", summary_.validity, std::time(nullptr));
  if (summary_.ca_validity)
    add_problem(text, net::describe_expiry("CA", *summary_.ca_validity, std::time(nullptr)));
  add_problem(text, trust_.problem(context_, members_));
  if (std::exchange(warning_, text) != text && !text.empty())
    log_(log_level::warning, text);
  add_problem(text, watched_.error());
  return text;
}

} // namespace troupe::actors
