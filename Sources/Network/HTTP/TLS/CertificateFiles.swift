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
        /// The earliest expiry among the chain's certificates.
        let expires: Date
        let keyType: KeyTypes

        var changes: NIOSSLContextConfigurationOverride {
            var changes = NIOSSLContextConfigurationOverride()
            changes.certificateChain = chain
            changes.privateKey = key
            return changes
        }
    }

    private struct State {
        /// A failure only until the files have been usable once.
        var pair: Result<Pair, PEMFile.Unusable>
        var stamps: [FileStamp]
    }

    let certificate: String
    private let key: String
    private let logger: Logger
    private let state: Locked<State>

    package init(certificate: String, key: String, logger: Logger = Logger(label: "apus.server")) throws {
        self.logger = logger
        self.certificate = certificate
        self.key = key
        let stamps = [FileStamp(certificate), FileStamp(key)]
        state = Locked(State(pair: .success(try Self.read(certificate, key)), stamps: stamps))
    }

    /// Accepts unusable files. Handshakes then fail until the files are fixed.
    init(awaiting certificate: String, key: String, logger: Logger) {
        self.logger = logger
        self.certificate = certificate
        self.key = key
        let stamps = [FileStamp(certificate), FileStamp(key)]
        state = Locked(State(pair: Self.attempt(certificate, key), stamps: stamps))
    }

    /// The pair in use, without checking the files; nil while there is a `fault`.
    var last: Pair? { try? state.withLock { $0.pair }.get() }

    var fault: String? {
        if case .failure(let error) = state.withLock({ $0.pair }) { error.description } else { nil }
    }

    func reload() {
        guard hasChanged else { return }
        let stamps = [FileStamp(certificate), FileStamp(key)]
        let (fresh, isRenewal) = (Self.attempt(certificate, key), last != nil)
        switch fresh {
        case .success:
            logger.info("using the \(isRenewal ? "renewed" : "new") certificate", metadata: ["file": "\(certificate)"])
        case .failure(let error) where isRenewal:
            logger.error(
                "the renewed certificate is invalid, still using the previous one",
                metadata: ["file": "\(certificate)", "reason": "\(error)"])
        case .failure: break
        }
        state.withLock { state in
            state.stamps = stamps
            if case (.success, .failure) = (state.pair, fresh) { return }
            state.pair = fresh
        }
    }

    /// For `TLSConfiguration.sslContextCallback`.
    package var callback: NIOSSLContextCallback {
        { _, promise in
            guard self.hasChanged else { return self.complete(promise) }
            // Use another thread, both because this reads files and because BoringSSL keeps errors per thread and would
            // attribute a bad file's error to the current handshake.
            NIOThreadPool.singleton.submit { _ in
                self.reload()
                self.complete(promise)
            }
        }
    }

    private var hasChanged: Bool {
        let stamps = [FileStamp(certificate), FileStamp(key)]
        return state.withLock { $0.stamps != stamps }
    }

    private func complete(_ promise: EventLoopPromise<NIOSSLContextConfigurationOverride>) {
        promise.completeWith(state.withLock { $0.pair }.map(\.changes).mapError { $0 as any Error })
    }

    private static func attempt(_ certificate: String, _ key: String) -> Result<Pair, PEMFile.Unusable> {
        do {
            return .success(try read(certificate, key))
        } catch is NIOSSLError {
            return .failure(.init(description: "'\(key)' does not match the first certificate in '\(certificate)'"))
        } catch {
            return .failure(.init(description: ErrorText.describe(error)))
        }
    }

    private static func read(_ certificate: String, _ key: String) throws -> Pair {
        let chain = try PEMFile(certificate).certificates()
        let names = chain.prefix(1).flatMap { $0._subjectAlternativeNames() }.filter { $0.nameType == .dnsName }
        let pair = Pair(
            chain: chain.map { .certificate($0) }, key: .privateKey(try PEMFile(key).privateKey()),
            hosts: names.map { String(decoding: $0.contents, as: UTF8.self).lowercased() },
            expires: Date(timeIntervalSince1970: Double(chain.map(\.notValidAfter).min() ?? 0)),
            keyType: try chain.first.map { try KeyTypes(of: $0) } ?? [])
        // This throws when the key is another certificate's.
        var trial = TLSConfiguration.makeServerConfiguration(certificateChain: pair.chain, privateKey: pair.key)
        trial.trustRoots = .certificates([])
        _ = try NIOSSLContext(configuration: trial)
        return pair
    }
}
