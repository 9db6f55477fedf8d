import ApusNet
import ApusPrimitives
import NIOSSL

/// The TLS parameters of a URL, with the names and meanings that redis-py gives them.
struct RedisTLS: Sendable {
    private static let fileParameters: [String] = ["ssl_ca_certs", "ssl_ca_path", "ssl_certfile", "ssl_keyfile"]
    /// Python's `ssl.TLSVersion`, by number and by name.
    private static let versions: [String: TLSVersion] = [
        "771": .tlsv12, "772": .tlsv13, "tlsv1_2": .tlsv12, "tlsv1_3": .tlsv13,
    ]

    private(set) var files: [String: String] = [:]
    private var authorities: String?
    private var verifies: Bool = true
    private var checksName: Bool = true
    private var minVersion: TLSVersion?

    /// Returns false for a parameter that is not supported.
    mutating func set(_ name: String, _ value: String) throws(RedisError) -> Bool {
        switch name {
        case _ where Self.fileParameters.contains(name): files[name] = value
        case "ssl_ca_data":
            // A plus sign is a blank in the labels of a form-encoded text, and a digit in its Base64.
            authorities = value.replacing("+CERTIFICATE-", with: " CERTIFICATE-")
        case "ssl_cert_reqs":
            // Celery's URLs have the prefix. For a client, Python treats optional as required.
            let mode: Substring = value.lowercased().trimmingPrefix("cert_")
            guard ["none", "optional", "required"].contains(mode) else {
                throw .invalidURL("ssl_cert_reqs must be none, optional or required")
            }
            verifies = mode != "none"
        case "skip_verify": verifies = try !RedisAddress.flag(name, value)
        case "ssl_check_hostname": checksName = try RedisAddress.flag(name, value)
        case "ssl_min_version":
            minVersion = Self.versions[value.lowercased()]
            if minVersion == nil { throw .invalidURL("ssl_min_version must be 771 (TLS 1.2) or 772 (TLS 1.3)") }
        case "ssl_validate_ocsp", "ssl_validate_ocsp_stapled": return try !RedisAddress.flag(name, value)
        case "ssl_password":
            throw .invalidURL("ssl_password is not supported: decrypt the key with `openssl pkey -in FILE -out NEW`")
        default: return false
        }
        return true
    }

    func context() throws(RedisError) -> NIOSSLContext {
        do {
            var tls: TLSConfiguration = try ClientTLS(
                authorityFile: files["ssl_ca_certs"] ?? files["ssl_ca_path"], certificateFile: files["ssl_certfile"],
                keyFile: files["ssl_keyfile"]
            ).load(verifies: verifies)
            if verifies, !checksName { tls.certificateVerification = .noHostnameVerification }
            if files["ssl_ca_certs"] != nil, let path = files["ssl_ca_path"] {
                tls.additionalTrustRoots.append(.file(path))
            }
            if let authorities {
                let pem: PEMFile = PEMFile(Array(authorities.utf8), path: "ssl_ca_data")
                tls.additionalTrustRoots.append(.certificates(try pem.certificates()))
            }
            tls.minimumTLSVersion = minVersion ?? tls.minimumTLSVersion
            return try NIOSSLContext(configuration: tls)
        } catch {
            throw RedisError(.invalid, "cannot set up TLS: \(ErrorText.describe(error))")
        }
    }
}
