import ApusControlPlane
import ApusHTTP
import ApusNet
import ApusPrimitives
import NIOSSL

extension ServerOptions {
    /// Nil when no port needs it.
    func clientTLS() throws(CommandError) -> TLSConfiguration? {
        guard (listenClientURLs + listenMetricsURLs).contains(where: \.scheme.isSecure) else { return nil }
        if client.isEmpty, makesCertificate {
            let (certificate, key) = try SelfSigned.files(
                in: member.dataFolder, years: certificateYears,
                names: (listenClientURLs + advertiseClientURLs).map(\.host))
            return try Self.configuration(
                TLSFiles(certificate: certificate, key: key), tls, "--auto-tls", "--auto-tls", "--trusted-ca-file")
        }
        return try Self.configuration(client, tls, "--cert-file", "--key-file", "--trusted-ca-file")
    }

    func peerTLS() throws(CommandError) -> TLSConfiguration? {
        guard (listenPeerURLs + initialAdvertisePeerURLs).contains(where: \.scheme.isSecure) else { return nil }
        return try Self.configuration(peer, tls, "--peer-cert-file", "--peer-key-file", "--peer-trusted-ca-file")
    }

    /// A trusted authority means that the other side must show a certificate, as in etcd.
    private static func configuration(
        _ files: TLSFiles, _ choices: TLSChoices, _ certificateFlag: String, _ keyFlag: String,
        _ authoritiesFlag: String
    ) throws(CommandError) -> TLSConfiguration {
        let chain = try read(certificateFlag) { try PEMFile(files.certificate).certificates() }
        let key = try read(keyFlag) { try PEMFile(files.key).privateKey() }
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: chain.map { .certificate($0) }, privateKey: .privateKey(key))
        do {
            configuration.sslContextCallback = try CertificateFiles(
                certificate: files.certificate, key: files.key
            ).callback
        } catch {
            throw CommandError(
                "\(keyFlag): '\(files.key)' does not match the first certificate in '\(files.certificate)': \(ErrorText.describe(error))"
                    .replacing("\n", with: " "))
        }
        if !files.authorities.isEmpty {
            let authorities = try read(authoritiesFlag) { try PEMFile(files.authorities).certificates() }
            configuration.trustRoots = .certificates(authorities)
            configuration.certificateVerification = .noHostnameVerification
        }
        configuration.minimumTLSVersion = choices.minimum == "TLS1.3" ? .tlsv13 : .tlsv12
        if choices.maximum == "TLS1.2" { configuration.maximumTLSVersion = .tlsv12 }
        if !choices.cipherSuites.isEmpty {
            let ciphers = try ciphers(choices.cipherSuites)
            // The list is empty if all chosen suites belong to TLS 1.3.
            if ciphers.isEmpty {
                configuration.minimumTLSVersion = .tlsv13
            } else {
                configuration.cipherSuiteValues = ciphers
            }
        }
        return configuration
    }

    private static func read<Value>(_ flag: String, _ body: () throws -> Value) throws(CommandError) -> Value {
        do {
            return try body()
        } catch {
            throw CommandError("\(flag): \(ErrorText.describe(error))")
        }
    }

    private static func ciphers(_ names: [String]) throws(CommandError) -> [NIOTLSCipher] {
        try names.filter { !tls13.contains($0) }.map { (name: String) throws(CommandError) -> NIOTLSCipher in
            if let cipher = tls12[name] { return cipher }
            let known = (tls12.keys.sorted() + tls13).joined(separator: ", ")
            throw CommandError("--cipher-suites: '\(name)' is not supported; use one of \(known)")
        }
    }

    /// These are accepted but cannot be selected individually, as in Go.
    private static let tls13 = ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"]

    /// Keyed by Go's names. Suites without ECDHE or with CBC may be listed, but HTTP/2 and gRPC cannot use them.
    private static let tls12: [String: NIOTLSCipher] = [
        "TLS_RSA_WITH_AES_128_CBC_SHA": .TLS_RSA_WITH_AES_128_CBC_SHA,
        "TLS_RSA_WITH_AES_256_CBC_SHA": .TLS_RSA_WITH_AES_256_CBC_SHA,
        "TLS_RSA_WITH_AES_128_GCM_SHA256": .TLS_RSA_WITH_AES_128_GCM_SHA256,
        "TLS_RSA_WITH_AES_256_GCM_SHA384": .TLS_RSA_WITH_AES_256_GCM_SHA384,
        "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA": .TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA,
        "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA": .TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA,
        "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA": .TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA,
        "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA": .TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA,
        "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256": .TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
        "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384": .TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
        "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256": .TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
        "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305": .TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
        "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256": .TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
        "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384": .TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
        "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256": .TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
        "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305": .TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
    ]
}
