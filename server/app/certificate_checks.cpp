#include "server/app/certificate_checks.hpp"

#include <fmt/chrono.h>
#include <openssl/x509v3.h>

#include <arpa/inet.h>

#include <algorithm>
#include <ctime>

namespace troupe::app {

namespace {

validity_period validity_of(const X509* certificate) {
  const auto seconds = [](const ASN1_TIME* time) {
    std::tm parts{};
    return ASN1_TIME_to_tm(time, &parts) == 1 ? std::int64_t{::timegm(&parts)} : 0;
  };
  return {seconds(X509_get0_notBefore(certificate)), seconds(X509_get0_notAfter(certificate))};
}

STACK_OF(X509) * intermediates_of(SSL_CTX* tls) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_ctrl(tls, SSL_CTRL_GET_CHAIN_CERTS, 0, &chain);
  return chain;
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

} // namespace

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

void check_validity(asio::ssl::context& tls, const tls_files& files) {
  const std::int64_t now = std::time(nullptr);
  for (const auto& [begin, end] : chain_validity(tls.native_handle())) {
    if (end < now)
      throw usage_error(fmt::format("{}: expired at {}", files.certificate, format_unix_seconds(end)));
    if (begin > now)
      throw usage_error(
          fmt::format("{}: not valid before {}", files.certificate, format_unix_seconds(begin)));
  }
  const auto is_current = [now](validity_period period) { return period.begin <= now && now <= period.end; };
  if (!files.ca.empty() && std::ranges::none_of(ca_validity(tls.native_handle()), is_current))
    throw usage_error(fmt::format("{}: contains no CA certificate that is valid now", files.ca));
}

void check_issuer(asio::ssl::context& tls, const tls_files& files) {
  auto* const context = tls.native_handle();
  for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT}) {
    const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> verifier(X509_STORE_CTX_new(),
                                                                                   X509_STORE_CTX_free);
    X509_STORE_CTX_init(verifier.get(), SSL_CTX_get_cert_store(context), SSL_CTX_get0_certificate(context),
                        intermediates_of(context));
    X509_STORE_CTX_set_purpose(verifier.get(), purpose);
    if (X509_verify_cert(verifier.get()) != 1)
      throw usage_error(fmt::format("{}: not trusted by {}: {}", files.certificate, files.ca,
                                    X509_verify_cert_error_string(X509_STORE_CTX_get_error(verifier.get()))));
  }
}

bool is_valid_for(asio::ssl::context& tls, const std::string& name) {
  auto* const certificate = SSL_CTX_get0_certificate(tls.native_handle());
  return X509_check_host(certificate, name.data(), name.size(), 0, nullptr) == 1 ||
         X509_check_ip_asc(certificate, name.c_str(), 0) == 1;
}

std::string format_unix_seconds(std::int64_t seconds) {
  return fmt::format("{:%Y-%m-%d %H:%M:%S} UTC", fmt::gmtime(static_cast<std::time_t>(seconds)));
}

} // namespace troupe::app
