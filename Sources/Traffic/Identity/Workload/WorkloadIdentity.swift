import ApusChannels
import ApusCoordination
import ApusObservability
import ApusPrimitives
import ApusResilience
import ApusRuntime
import ApusSecurity
import Crypto
import Foundation
public import Logging
import Metrics
public import ServiceLifecycle
import X509

/// Obtains a workload's certificate from the authority, and renews it with a new key at half its lifetime.
///
/// ```swift
/// let identity = try WorkloadIdentity(IdentitySettings(proof: .joinToken(token), folder: "data/identity"))
/// identity.onChange { print($0.id, $0.expires) }
/// try await identity.run()
/// ```
public final class WorkloadIdentity: Service {
    typealias Source = @Sendable (_ signingRequest: Data, _ held: HeldIdentity?) async throws -> AuthorityProtocol.Grant

    private struct Observer {
        let notify: @Sendable (WorkloadCertificate) -> Void
    }

    let clock: WallClock
    let changes = Broadcast<Void>()
    private let time: TimeSource
    private let source: Source
    private let origin: String?
    private let directory: String?
    private let saved: HeldIdentity?
    private let logger: Logger
    private let latest = Locked<WorkloadCertificate?>(nil)
    /// The lock is held while the observers are called, so that none sees an older certificate after a newer one.
    private let observers: Locked<[Observer]> = Locked([])
    private let first = Signal<Void>()

    /// - Throws: `.invalid` for settings that cannot work, and for files that cannot be read.
    public convenience init(
        _ settings: IdentitySettings, logger: Logger = Logger(label: "apus.mesh.identity")
    ) throws(IdentityError) {
        let logger: Logger = logger.lateBound
        let client = try AuthorityClient(settings)
        let saved = try Self.read(settings.folder, origin: client.origin, logger: logger)
        guard saved != nil || settings.proof != .savedCertificate else {
            let problem =
                settings.folder.map { "'\($0)' has no certificate" } ?? "there is no directory with a certificate"
            throw IdentityError(.invalid, "\(problem), and no proof is given: make a join token with `apus mesh token`")
        }
        self.init(
            saved: saved, origin: client.origin ?? saved?.origin, folder: settings.folder, clock: settings.clock,
            time: settings.time, logger: logger, source: { try await client.issue($0, held: $1) })
    }

    /// Creates the identity of a workload in the authority's process, which needs no proof.
    public convenience init(
        namespace: String, account: String, authority: MeshAuthority,
        logger: Logger = Logger(label: "apus.mesh.identity")
    ) {
        self.init(clock: authority.settings.clock, time: authority.settings.time, logger: logger.lateBound) {
            request, _ in
            _ = try SPIFFEID(namespace: namespace, account: account)
            return try await authority.issue(
                AuthorityProtocol.Request(signingRequest: request),
                to: .sameProcess(namespace: namespace, account: account))
        }
    }

    init(
        saved: HeldIdentity? = nil, origin: String? = nil, folder: String? = nil, clock: WallClock, time: TimeSource,
        logger: Logger, source: @escaping Source
    ) {
        (self.saved, self.origin, self.directory) = (saved, origin, folder)
        (self.clock, self.time, self.logger, self.source) = (clock, time, logger, source)
    }

    /// The latest certificate; nil before the first. It may be expired if renewals keep failing.
    public var certificate: WorkloadCertificate? { latest.withLock { $0 } }

    /// Waits until there is a certificate and the observers have been called.
    ///
    /// - Throws: the error that ended `run` before then, or `CancellationError`.
    package func waitForCertificate() async throws {
        try await first.value
    }

    /// Calls `observer` now with the current certificate, if any, and with each new one. It must not call `onChange`.
    public func onChange(_ observer: @escaping @Sendable (WorkloadCertificate) -> Void) {
        observers.withLock { observers in
            observers.append(Observer(notify: observer))
            if let certificate { observer(certificate) }
        }
    }

    /// Renews the certificate until graceful shutdown or cancellation, and retries while the authority is unavailable.
    ///
    /// - Throws: `IdentityError` if the proof is rejected before there has been a certificate.
    public func run() async throws {
        defer { first.fail(CancellationError()) }
        do {
            try await runUntilShutdown { try await self.keepRenewing() }
        } catch {
            first.fail(error)
            throw error
        }
    }

    private func keepRenewing() async throws {
        var (held, schedule, random) = (saved, RenewalSchedule(at: time.now()), SystemRandomNumberGenerator())
        if let saved { try adopt(saved, age: .seconds(max(0, clock.seconds - saved.receivedAt)), &schedule) }
        // A join token is bound to the first key that uses it, so the key must survive a lost response or a restart.
        let joinFile = directory.map { PrivateFile("\($0)/join.key") }
        var key = P256.Signing.PrivateKey()
        if held == nil, let joinFile { key = try P256.Signing.PrivateKey(file: joinFile, creating: true) }
        while true {
            try await time.sleep(until: schedule.due)
            do {
                let new = try await request(for: key, held: held)
                _ = try new.certificate()
                save(new, dropping: joinFile)
                try adopt(new, age: .zero, &schedule)
                (held, key) = (new, P256.Signing.PrivateKey())
            } catch {
                try Task.checkCancellation()
                let isFinal = [.refused, .invalid].contains((error as? IdentityError)?.code)
                if isFinal && certificate == nil { throw error }
                schedule.failed(at: time.now(), using: &random)
                report(error, schedule)
            }
        }
    }

    private func request(for key: P256.Signing.PrivateKey, held: HeldIdentity?) async throws -> HeldIdentity {
        let request = try CertificateSigningRequest(
            version: .v1, subject: DistinguishedName(), privateKey: Certificate.PrivateKey(key),
            attributes: CertificateSigningRequest.Attributes(), signatureAlgorithm: .ecdsaWithSHA256)
        let grant = try await source(request.der, held)
        return HeldIdentity(grant: grant, key: key.derRepresentation, receivedAt: clock.seconds, origin: origin)
    }

    private func adopt(_ held: HeldIdentity, age: Duration, _ schedule: inout RenewalSchedule) throws {
        let (certificate, life) = (try held.certificate(), Duration.seconds(held.grant.lifeSeconds))
        let left = Duration.seconds(certificate.expires.timeIntervalSince(Date(seconds: held.grant.issuedAt)))
        let recovers = schedule.failures > 0
        var random = SystemRandomNumberGenerator()
        schedule.received(life: life, left: left, age: age, at: time.now(), using: &random)
        guard age <= left else { return }
        observers.withLock { observers in
            let isFirst: Bool = latest.withLock { exchange(&$0, with: certificate) == nil }
            logger.log(
                level: isFirst || recovers ? .info : .debug, "the workload has a certificate",
                metadata: ["id": "\(certificate.id)", "expires": "\(certificate.expires.ISO8601Format())"])
            for observer in observers { observer.notify(certificate) }
        }
        let offset = held.receivedAt - held.grant.issuedAt
        if let warning = AuthorityClient.warning(clockOffset: offset, tolerance: Trust.clockTolerance(life: life)) {
            logger.error("\(warning)")
        }
        changes.notify()
        first.send(())
    }

    private func report(_ error: any Error, _ schedule: RenewalSchedule) {
        Counter(label: "apus_mesh_renewal_failures_total").increment()
        let fields: Logger.Metadata = [
            "reason": "\(ErrorText.describe(error))", "id": "\(certificate?.id.description ?? "none yet")",
        ]
        guard let left = schedule.expires.map({ $0 - time.now() }) else {
            return logger.warning("the workload waits for its first certificate", metadata: fields)
        }
        if left > .zero {
            logger.warning("the certificate is not renewed; traffic continues for \(left.roughly)", metadata: fields)
        } else {
            logger.error(
                "the certificate expired \(left.roughly) ago; peers reject it until it is renewed", metadata: fields)
        }
    }

    private func save(_ held: HeldIdentity, dropping joinFile: PrivateFile?) {
        guard let path = directory else { return }
        do {
            try Self.file(in: path).write(VersionedJSON.encode(held))
            try joinFile?.remove()
        } catch {
            logger.error(
                "the certificate is not saved; a restart may need a new join token",
                metadata: ["reason": "\(ErrorText.describe(error))"])
        }
    }

    private static func file(in directory: String) -> PrivateFile { PrivateFile("\(directory)/identity.json") }

    /// Reads the saved identity. It is ignored if the proof has changed, because that may mean a different identity.
    private static func read(_ directory: String?, origin: String?, logger: Logger) throws(IdentityError)
        -> HeldIdentity?
    {
        guard let file = directory.map(file(in:)), let data = try file.read() else { return nil }
        do {
            let held: HeldIdentity = try VersionedJSON.decode(data, from: "'\(file.path)'")
            _ = try held.certificate()
            return origin == nil || origin == held.origin ? held : nil
        } catch {
            logger.warning(
                "the saved certificate is not used",
                metadata: ["file": "\(file.path)", "reason": "\(ErrorText.describe(error))"])
            return nil
        }
    }
}
