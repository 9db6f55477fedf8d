import ApusNet
import ApusPrimitives
import ApusStorage
import Foundation
package import Logging
import NIOCore
import NIOPosix
package import NIOSSL

/// A certificate and its key, read again when their files change: new connections use a renewed pair. While the pair
/// does not match or cannot be read, the last valid one stays in use, and the log says why.
package final class CertificateFiles: Sendable {
    struct Pair: Sendable {
        let chain: [NIOSSLCertificateSource]
        let key: NIOSSLPrivateKeySource
        /// The DNS names of the first certificate, in lower case.
        let hosts: [String]
        /// When the first of the chain's certificates expires.
        let expires: Date

        var changes: NIOSSLContextConfigurationOverride {
            var changes = NIOSSLContextConfigurationOverride()
            changes.certificateChain = chain
            changes.privateKey = key
            return changes
        }
    }

    private struct State {
        var pair: Pair
        var stamps: [FileStamp]
    }

    let certificate: String
    private let key: String
    private let logger: Logger
    private let state: Locked<State>

    /// - Throws: what is wrong with the files.
    package init(certificate: String, key: String, logger: Logger = Logger(label: "apus.server")) throws {
        self.logger = logger
        self.certificate = certificate
        self.key = key
        let stamps = [FileStamp(certificate), FileStamp(key)]
        state = Locked(State(pair: try Self.read(certificate, key), stamps: stamps))
    }

    /// The pair in use, without a look at the files.
    var last: Pair { state.withLock { $0.pair } }

    /// The pair that the next handshake would use; may read the files.
    func newest() -> Pair { unchanged() ?? renewed() }

    /// The pair that was read last, when the files are as they were then.
    private func unchanged() -> Pair? {
        let stamps = [FileStamp(certificate), FileStamp(key)]
        return state.withLock { $0.stamps == stamps ? $0.pair : nil }
    }

    /// The newest pair that can be used.
    private func renewed() -> Pair {
        let stamps = [FileStamp(certificate), FileStamp(key)]
        do {
            let pair = try Self.read(certificate, key)
            logger.info("using the renewed certificate", metadata: ["file": "\(certificate)"])
            state.withLock { $0 = State(pair: pair, stamps: stamps) }
            return pair
        } catch {
            logger.error(
                "the renewed certificate is invalid, still using the previous one",
                metadata: ["file": "\(certificate)", "reason": "\(error)"])
            return state.withLock { state in
                state.stamps = stamps
                return state.pair
            }
        }
    }

    /// For `TLSConfiguration.sslContextCallback`.
    package var callback: NIOSSLContextCallback {
        { _, promise in
            if let pair = self.unchanged() { return promise.succeed(pair.changes) }
            // On another thread, not only because it reads files: BoringSSL keeps errors by thread, and would take that of a bad
            // file for one of the handshake that asks.
            NIOThreadPool.singleton.submit { _ in promise.succeed(self.renewed().changes) }
        }
    }

    private static func read(_ certificate: String, _ key: String) throws -> Pair {
        let chain = try PEMFile(certificate).certificates()
        let names = chain.prefix(1).flatMap { $0._subjectAlternativeNames() }.filter { $0.nameType == .dnsName }
        let pair = Pair(
            chain: chain.map { .certificate($0) }, key: .privateKey(try PEMFile(key).privateKey()),
            hosts: names.map { String(decoding: $0.contents, as: UTF8.self).lowercased() },
            expires: Date(timeIntervalSince1970: Double(chain.map(\.notValidAfter).min() ?? 0)))
        // It is refused when the key is another certificate's.
        var trial = TLSConfiguration.makeServerConfiguration(certificateChain: pair.chain, privateKey: pair.key)
        trial.trustRoots = .certificates([])
        _ = try NIOSSLContext(configuration: trial)
        return pair
    }
}
