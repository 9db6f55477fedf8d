import ApusHTTP
import ApusNet
import NIOSSL

@_exported public import struct ApusTraffic.UpstreamTLS

extension UpstreamTLS {
    struct Contexts: Sendable {
        let http1, http2: NIOSSLContext
    }

    var files: [String] { [trustRootsFile, certificateFile, keyFile].compactMap(\.self) }

    func load() throws -> Contexts {
        guard (certificateFile == nil) == (keyFile == nil) else {
            throw GatewayError.invalid("TLS to a service needs both certificateFile and keyFile, or neither")
        }
        var tls = try ClientTLS(authorityFile: trustRootsFile, certificateFile: certificateFile, keyFile: keyFile)
            .load()
        tls.minimumTLSVersion = .tlsv12
        if !verifiesName || !subjectAltNames.isEmpty { tls.certificateVerification = .noHostnameVerification }
        if !verifies { tls.certificateVerification = .none }
        func context(_ name: String) throws -> NIOSSLContext {
            tls.applicationProtocols = negotiatesProtocol ? [name] : []
            return try NIOSSLContext(configuration: tls)
        }
        return try Contexts(http1: context("http/1.1"), http2: context("h2"))
    }

    func acceptsNames(of certificate: NIOSSLCertificate?) -> Bool {
        guard verifies, !subjectAltNames.isEmpty else { return true }
        return certificate?._subjectAlternativeNames().contains { name in
            (name.nameType == .dnsName || name.nameType == .uri)
                && subjectAltNames.contains(String(decoding: name.contents, as: UTF8.self))
        } == true
    }
}
