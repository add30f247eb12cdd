#include "actors/net/certificate_checks.hpp"

#include "actors/net/authorities.hpp"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <format>
#include <memory>

namespace troupe::net {

namespace {

validity_period validity_of(const X509* certificate) {
  const auto seconds = [](const ASN1_TIME* time) {
    std::tm parts{};
    return ASN1_TIME_to_tm(time, &parts) == 1 ? std::int64_t{::timegm(&parts)} : 0;
  };
  return {seconds(X509_get0_notBefore(certificate)), seconds(X509_get0_notAfter(certificate))};
}

std::vector<validity_period> chain_validity(SSL_CTX* tls) {
  std::vector periods{validity_of(SSL_CTX_get0_certificate(tls))};
  const auto* const chain = intermediates_of(tls);
  for (int n = 0; n < sk_X509_num(chain); ++n)
    periods.push_back(validity_of(sk_X509_value(chain, n)));
  return periods;
}

std::vector<validity_period> ca_validity(SSL_CTX* tls) {
  std::vector<validity_period> periods;
  auto* const trusted = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(tls));
  for (int n = 0; n < sk_X509_num(trusted); ++n)
    periods.push_back(validity_of(sk_X509_value(trusted, n)));
  sk_X509_pop_free(trusted, X509_free);
  return periods;
}

std::set<std::string> alternative_names(const X509* certificate) {
  std::set<std::string> found;
  auto* const names =
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int n = 0; n < sk_GENERAL_NAME_num(names); ++n) {
    int type = 0;
    const auto* const value =
        static_cast<const ASN1_STRING*>(GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, n), &type));
    if (type != GEN_DNS && type != GEN_IPADD)
      continue;
    const std::string bytes(reinterpret_cast<const char*>(ASN1_STRING_get0_data(value)),
                            static_cast<std::size_t>(ASN1_STRING_length(value)));
    const bool is_ipv6 = bytes.size() == sizeof(in6_addr);
    char address[INET6_ADDRSTRLEN];
    if (type == GEN_DNS)
      found.insert(bytes);
    else if (is_ipv6 || bytes.size() == sizeof(in_addr))
      found.insert(::inet_ntop(is_ipv6 ? AF_INET6 : AF_INET, bytes.data(), address, sizeof address));
  }
  GENERAL_NAMES_free(names);
  return found;
}

/// Throws tls_error unless the certificate, and at least one CA if there are any, are valid now.
void check_validity(asio::ssl::context& tls, const tls_files& files) {
  const std::int64_t now = std::time(nullptr);
  for (const auto& [begin, end] : chain_validity(tls.native_handle())) {
    if (end < now)
      throw tls_error(fmt::format("{}: expired at {}", files.certificate, format_unix_seconds(end)));
    if (begin > now)
      throw tls_error(fmt::format("{}: not valid before {}", files.certificate, format_unix_seconds(begin)));
  }
  const auto is_current = [now](validity_period period) { return period.begin <= now && now <= period.end; };
  if (!files.ca.empty() && std::ranges::none_of(ca_validity(tls.native_handle()), is_current))
    throw tls_error(fmt::format("{}: contains no CA certificate that is valid now", files.ca));
}

/// Throws tls_error unless the certificate's key usages allow it for one end of a connection.
/// @param purpose  X509_PURPOSE_SSL_SERVER or X509_PURPOSE_SSL_CLIENT
void check_purpose(asio::ssl::context& tls, const tls_files& files, int purpose) {
  if (X509_check_purpose(SSL_CTX_get0_certificate(tls.native_handle()), purpose, 0) != 1)
    throw tls_error(fmt::format("{}: unsuitable certificate purpose: its key usages do not allow {}",
                                files.certificate,
                                purpose == X509_PURPOSE_SSL_SERVER ? "serverAuth" : "clientAuth"));
}

/// Connects the two contexts in memory. A handshake is stricter than the verification of a chain: for
/// example, TLS 1.3 has no signatures with the curve secp256k1.
void check_handshake(SSL_CTX* server, SSL_CTX* client, const tls_files& files, std::time_t at) {
  using connection = std::unique_ptr<SSL, decltype(&SSL_free)>;
  const std::array ends{connection(SSL_new(client), SSL_free), connection(SSL_new(server), SSL_free)};
  std::array<BIO*, 2> pipe{};
  if (!ends[0] || !ends[1] || BIO_new_bio_pair(&pipe.front(), 0, &pipe.back(), 0) != 1)
    throw std::bad_alloc();
  SSL_set_connect_state(ends[0].get());
  SSL_set_accept_state(ends[1].get());
  for (std::size_t n = 0; n < ends.size(); ++n) {
    SSL_set_bio(ends.at(n).get(), pipe.at(n), pipe.at(n));
    X509_VERIFY_PARAM_set_time(SSL_get0_param(ends.at(n).get()), at);
  }
  SSL_set_num_tickets(ends[1].get(), 0); // the client would not read them
  ERR_clear_error();
  const auto is_finished = [](const connection& end) { return SSL_is_init_finished(end.get()) == 1; };
  while (!std::ranges::all_of(ends, is_finished))
    for (const auto& end : ends) {
      const int error = SSL_get_error(end.get(), SSL_do_handshake(end.get()));
      if (error == SSL_ERROR_NONE || error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE)
        continue;
      const char* const reason = ERR_reason_error_string(ERR_get_error());
      ERR_clear_error();
      throw tls_error(fmt::format("{}: a TLS handshake with this certificate and its key fails: {}",
                                  files.certificate, reason != nullptr ? reason : "unknown error"));
    }
}

} // namespace

std::string format_unix_seconds(std::int64_t seconds) {
  return std::format("{:%F %T} UTC", std::chrono::sys_seconds(std::chrono::seconds(seconds)));
}

/// Short-lived certificates are renewed routinely, by default after two thirds of their lifetime.
std::string describe_expiry(std::string_view role, validity_period validity, std::int64_t now) {
  constexpr std::int64_t notice_seconds = std::chrono::seconds(std::chrono::days(30)).count();
  const auto remaining = validity.end - now;
  if (remaining >= std::min(notice_seconds, (validity.end - validity.begin) / 4))
    return {};
  return fmt::format("the {} certificate {} at {}", role, remaining < 0 ? "expired" : "expires",
                     format_unix_seconds(validity.end));
}

certificate_summary summarize(asio::ssl::context& tls) {
  const auto* const certificate = SSL_CTX_get0_certificate(tls.native_handle());
  char common_name[256] = "";
  X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName, common_name,
                            sizeof common_name);
  certificate_summary summary{
      common_name, alternative_names(certificate),
      std::ranges::min(chain_validity(tls.native_handle()), {}, &validity_period::end), std::nullopt};
  if (!summary.common_name.empty())
    summary.names.insert(summary.common_name);
  if (const auto trusted = ca_validity(tls.native_handle()); !trusted.empty())
    summary.ca_validity = std::ranges::min(trusted, {}, &validity_period::end);
  return summary;
}

void check_peer_certificate(asio::ssl::context& tls, const tls_files& files, const std::string& node_name,
                            std::time_t at) {
  if (const auto name = summarize(tls).common_name; name != node_name)
    throw tls_error(
        fmt::format("{}: issued to \"{}\", but this node is \"{}\"", files.certificate, name, node_name));
  for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT}) {
    check_purpose(tls, files, purpose);
    const int result = verify_own_certificate(tls.native_handle(), purpose, at);
    if (result == X509_V_ERR_CERT_HAS_EXPIRED || result == X509_V_ERR_CERT_NOT_YET_VALID)
      check_validity(tls, files); // names the file and the date
    if (result != X509_V_OK)
      throw tls_error(fmt::format("{}: not trusted by {}: {}", files.certificate, files.ca,
                                  describe_verify_error(result)));
  }
  check_handshake(tls.native_handle(), tls.native_handle(), files, at);
}

void check_client_port_certificate(asio::ssl::context& tls, const tls_files& files) {
  check_validity(tls, files);
  check_purpose(tls, files, X509_PURPOSE_SSL_SERVER);
  asio::ssl::context client(asio::ssl::context::tls_client);
  check_handshake(tls.native_handle(), client.native_handle(), files, std::time(nullptr));
}

std::string check_initial_peer_certificate(asio::ssl::context& tls, const tls_files& files,
                                           const std::string& node_name, std::chrono::seconds max_early) {
  const std::int64_t now = std::time(nullptr);
  const auto begin = validity_of(SSL_CTX_get0_certificate(tls.native_handle())).begin;
  const bool is_early = now < begin && begin - now <= max_early.count();
  check_peer_certificate(tls, files, node_name, is_early ? begin : now);
  return is_early ? fmt::format("{}: not valid before {}, so peers may refuse it until then",
                                files.certificate, format_unix_seconds(begin))
                  : "";
}

} // namespace troupe::net
