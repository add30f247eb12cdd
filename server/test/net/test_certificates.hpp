#pragma once

#include "actors/runtime/asio.hpp"

#include <boost/asio/ssl/context.hpp>
#include <doctest/doctest.h>
#include <openssl/x509.h>

#include <map>
#include <memory>
#include <string>

namespace troupe::test {

/// TLS contexts by name, each with a self-signed certificate. They all trust each other.
inline std::map<std::string, asio::ssl::context> make_tls_contexts(std::initializer_list<std::string> names) {
  std::map<std::string, asio::ssl::context> contexts;
  for (const auto& name : names)
    contexts.try_emplace(name, asio::ssl::context::tls).first->second.set_verify_mode(asio::ssl::verify_peer);
  for (auto& [name, own] : contexts) {
    const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
        EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free);
    const std::unique_ptr<X509, decltype(&X509_free)> certificate(X509_new(), X509_free);
    auto* const subject = X509_get_subject_name(certificate.get());
    X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_ASC,
                               reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1, 0);
    X509_set_issuer_name(certificate.get(), subject);
    X509_gmtime_adj(X509_getm_notBefore(certificate.get()), -3'600);
    X509_gmtime_adj(X509_getm_notAfter(certificate.get()), 3'600);
    X509_set_pubkey(certificate.get(), key.get());
    REQUIRE(X509_sign(certificate.get(), key.get(), EVP_sha256()) > 0);
    REQUIRE(SSL_CTX_use_certificate(own.native_handle(), certificate.get()) == 1);
    REQUIRE(SSL_CTX_use_PrivateKey(own.native_handle(), key.get()) == 1);
    SSL_CTX_set_num_tickets(own.native_handle(), 0);
    for (auto& [other_name, other] : contexts)
      X509_STORE_add_cert(SSL_CTX_get_cert_store(other.native_handle()), certificate.get());
  }
  return contexts;
}

} // namespace troupe::test
