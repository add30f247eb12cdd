#include "actors/net/authorities.hpp"

#include "actors/net/tls.hpp"

#include <openssl/err.h>
#include <openssl/sha.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <ctime>
#include <iterator>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::net {

namespace {

/// It travels in the session's application data, and so in the encrypted tickets.
struct verified_chain {
  std::int64_t expiry = INT64_MAX; ///< of the certificate that expires first, in seconds since the Unix epoch
  chain_keys keys;
};

bool store_chain(SSL_SESSION* session, const verified_chain& chain) {
  std::string bytes(reinterpret_cast<const char*>(&chain.expiry), sizeof chain.expiry);
  for (const auto& key : chain.keys.all)
    bytes += static_cast<char>(chain.keys.trusted.contains(key)) + key;
  return SSL_SESSION_set1_ticket_appdata(session, bytes.data(), bytes.size()) == 1;
}

verified_chain load_chain(SSL_SESSION* session) {
  verified_chain chain;
  void* data = nullptr;
  std::size_t size = 0;
  SSL_SESSION_get0_ticket_appdata(session, &data, &size);
  if (size < sizeof chain.expiry)
    return chain;
  std::memcpy(&chain.expiry, data, sizeof chain.expiry);
  const std::string_view bytes(static_cast<const char*>(data), size);
  for (auto at = sizeof chain.expiry; at < size; at += 1 + SHA256_DIGEST_LENGTH) {
    const auto key = bytes.substr(at + 1, SHA256_DIGEST_LENGTH);
    chain.keys.all.emplace(key);
    if (bytes[at] != 0)
      chain.keys.trusted.emplace(key);
  }
  return chain;
}

std::string key_digest(const X509* certificate) {
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  X509_pubkey_digest(certificate, EVP_sha256(), reinterpret_cast<unsigned char*>(digest.data()), nullptr);
  return digest;
}

int verify_and_record(X509_STORE_CTX* verifier, void*) {
  if (X509_verify_cert(verifier) != 1)
    return 0;
  verified_chain chain;
  const auto* const certificates = X509_STORE_CTX_get0_chain(verifier);
  for (int n = 0; n < sk_X509_num(certificates); ++n) {
    const X509* const certificate = sk_X509_value(certificates, n);
    std::tm end{};
    ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end);
    chain.expiry = std::min<std::int64_t>(chain.expiry, ::timegm(&end));
    chain.keys.all.insert(key_digest(certificate));
    if (n >= X509_STORE_CTX_get_num_untrusted(verifier))
      chain.keys.trusted.insert(key_digest(certificate));
  }
  auto* const session = SSL_get_session(
      static_cast<SSL*>(X509_STORE_CTX_get_ex_data(verifier, SSL_get_ex_data_X509_STORE_CTX_idx())));
  // For the session cache, which serves clients without tickets. It counts the last second as valid.
  const auto remaining = chain.expiry - std::time(nullptr) - 1;
  SSL_SESSION_set_timeout(session, std::clamp<long>(remaining, 1, SSL_SESSION_get_timeout(session)));
  if (remaining < 1) { // OpenSSL cannot make a ticket of a timeout of 0, so the session begins earlier
#if OPENSSL_VERSION_PREREQ(3, 3)
    SSL_SESSION_set_time_ex(session, chain.expiry - 2);
#else
    SSL_SESSION_set_time(session, chain.expiry - 2);
#endif
  }
  return store_chain(session, chain) ? 1 : 0;
}

/// A timeout would not do for tickets, because each resumption issues one whose timeout starts again.
SSL_TICKET_RETURN judge_ticket(SSL*, SSL_SESSION* session, const unsigned char*, std::size_t,
                               SSL_TICKET_STATUS status, void*) {
  const bool is_decrypted = status == SSL_TICKET_SUCCESS || status == SSL_TICKET_SUCCESS_RENEW;
  if (!is_decrypted || load_chain(session).expiry <= std::time(nullptr))
    return SSL_TICKET_RETURN_IGNORE_RENEW;
  return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

using certificate_ptr = std::unique_ptr<X509, decltype(&X509_free)>;

/// Takes over a stack and its references.
std::vector<certificate_ptr> take_all(STACK_OF(X509) * all) {
  std::vector<certificate_ptr> certificates;
  for (int n = 0; n < sk_X509_num(all); ++n)
    certificates.emplace_back(sk_X509_value(all, n), X509_free);
  sk_X509_free(all);
  return certificates;
}

std::vector<certificate_ptr> trusted_certificates(SSL_CTX* tls) {
  return take_all(X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(tls)));
}

bool has_signed(const X509* issuer, X509* certificate) {
  if (X509_NAME_cmp(X509_get_subject_name(issuer), X509_get_issuer_name(certificate)) != 0)
    return false;
  ERR_set_mark(); // Asio would report a failed verification later
  const bool is_signed = X509_verify(certificate, X509_get0_pubkey(issuer)) == 1;
  ERR_pop_to_mark();
  return is_signed;
}

/// Of the namesakes that have signed the certificate, it takes the one that expires last.
int find_issuer(X509** issuer, X509_STORE_CTX* verifier, X509* certificate) {
  if (const int result = X509_STORE_CTX_get1_issuer(issuer, verifier, certificate); result != 1)
    return result;
  const auto namesakes = take_all(X509_STORE_CTX_get1_certs(verifier, X509_get_issuer_name(certificate)));
  if (namesakes.size() < 2 || has_signed(*issuer, certificate))
    return 1;
  X509* best = nullptr;
  for (const auto& next : namesakes)
    if (has_signed(next.get(), certificate) &&
        (best == nullptr || ASN1_TIME_compare(X509_get0_notAfter(next.get()), X509_get0_notAfter(best)) > 0))
      best = next.get();
  if (best != nullptr && X509_up_ref(best) == 1)
    X509_free(std::exchange(*issuer, best));
  return 1;
}

} // namespace

bool intersects(const authority_set& left, const authority_set& right) {
  return std::ranges::any_of(left, [&](const std::string& key) { return right.contains(key); });
}

void choose_issuers_by_signature(SSL_CTX* tls) {
  X509_STORE_set_get_issuer(SSL_CTX_get_cert_store(tls), find_issuer);
}

void record_verified_chains(SSL_CTX* tls) {
  SSL_CTX_set_cert_verify_callback(tls, verify_and_record, nullptr);
  SSL_CTX_set_session_ticket_cb(tls, nullptr, judge_ticket, nullptr);
}

chain_keys chain_of(const SSL* connection) { return load_chain(SSL_get_session(connection)).keys; }

authority_set trusted_authorities(SSL_CTX* tls) {
  authority_set keys;
  for (const auto& certificate : trusted_certificates(tls))
    keys.insert(key_digest(certificate.get()));
  return keys;
}

authority_set accepted_authorities(SSL_CTX* tls, SSL_CTX* other) {
  auto issuers = trusted_certificates(tls);
  auto candidates = trusted_certificates(other);
  for (auto* const chain : {intermediates_of(tls), intermediates_of(other)})
    std::ranges::move(take_all(X509_chain_up_ref(chain)), std::back_inserter(candidates));
  authority_set keys;
  while (!issuers.empty()) {
    const auto issuer = std::move(issuers.back());
    issuers.pop_back();
    keys.insert(key_digest(issuer.get()));
    for (auto& candidate : candidates)
      if (candidate && has_signed(issuer.get(), candidate.get()))
        issuers.push_back(std::exchange(candidate, certificate_ptr(nullptr, X509_free)));
  }
  return keys;
}

std::string describe_verify_error(int result) {
  if (result == excluded_chain)
    return "it is valid both for a client and for a peer, so --tls-ca and --peer-certs share a CA";
  if (result == X509_V_ERR_CERT_SIGNATURE_FAILURE)
    return "certificate signature failure: the CA with its issuer's name has another key. If a new CA has "
           "the "
           "name of an old one, the CA file must contain both until all certificates are replaced";
  return X509_verify_cert_error_string(result);
}

} // namespace troupe::net
