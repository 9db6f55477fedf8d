import ApusNet
import Logging
import NIOSSL

/// The certificates of a listener, and which of them answers to a server name.
struct CertificateChoice: Sendable {
    /// Never empty.
    let files: [CertificateFiles]
    /// For each of `files`; empty where the certificate's own names count.
    private let hosts: [[String]]

    init(_ certificates: [ServerTLS.Certificate], logger: Logger) throws {
        guard !certificates.isEmpty else { throw PEMFile.Unusable(description: "TLS needs at least one certificate") }
        hosts = certificates.map { $0.hosts.map { $0.lowercased() } }
        files = try certificates.map { paths in
            do {
                return try CertificateFiles(certificate: paths.chainFile, key: paths.keyFile, logger: logger)
            } catch is NIOSSLError {
                throw PEMFile.Unusable(
                    description: "'\(paths.keyFile)' does not match the first certificate in '\(paths.chainFile)'")
            }
        }
    }

    func files(for serverName: String?) -> CertificateFiles {
        guard files.count > 1, let name = serverName?.lowercased() else { return files[0] }
        var best = (files: files[0], length: 0)
        for (candidate, given) in zip(files, hosts) {
            for host in given.isEmpty ? candidate.last.hosts : given {
                if host == name { return candidate }
                if host.hasPrefix("*"), name.hasSuffix(host.dropFirst()), host.count > best.length {
                    best = (candidate, host.count)
                }
            }
        }
        return best.files
    }
}
