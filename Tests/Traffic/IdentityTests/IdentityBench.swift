import ApusChannels
import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusRuntime
import ApusSecurity
import Crypto
import Foundation
import Logging
import ServiceLifecycle
import TestSupport
import Testing
import X509

@testable import ApusIdentity

/// A store with a trust domain, and the services that a test runs on it, with a clock that the test advances.
final class IdentityBench: Sendable {
    struct Running<Part: Service> {
        let part: Part
        let task: Task<Void, any Error>

        func stop() async {
            task.cancel()
            _ = await task.result
        }
    }

    let files: TemporaryDirectory
    let store = SwitchedStore()
    let time = ManualTime()
    private let start = WallClock.system.milliseconds
    private let lines = Locked<[String]>([])
    private let tasks = Locked<[Task<Void, any Error>]>([])

    private init() throws { files = try TemporaryDirectory() }

    static func run(_ trust: TrustSettings? = TrustSettings(), _ body: (IdentityBench) async throws -> Void)
        async throws
    {
        let bench = try IdentityBench()
        defer { for task in bench.tasks.withLock({ $0 }) { task.cancel() } }
        if let trust { try await bench.domain.create(trust, folder: bench.directory) }
        try await body(bench)
    }

    var directory: String { files.file("authority") }
    var domain: TrustDomain { TrustDomain(store: store, clock: clock()) }
    var logger: Logger { Logger(label: "test") { [lines] _ in LogRecorder(lines) } }

    /// The time of day, which moves with `time`.
    func clock(off: Duration = .zero) -> WallClock {
        WallClock { [start, time] in start + (time.now + off).nanoseconds / 1_000_000 }
    }

    func hasLogged(_ text: String) -> Bool { lines.withLock { $0 }.contains { $0.contains(text) } }

    @discardableResult
    func start<Part: Service>(_ part: Part) -> Running<Part> {
        let task = Task { try await part.run() }
        tasks.withLock { $0.append(task) }
        return Running(part: part, task: task)
    }

    func authority(port: Int = 0, _ change: (inout AuthoritySettings) -> Void = { _ in }) async throws -> (
        running: Running<MeshAuthority>, address: String
    ) {
        var settings = AuthoritySettings(folder: directory)
        (settings.listen, settings.clock, settings.time) = (("127.0.0.1", port), clock(), time.source)
        change(&settings)
        let running = start(MeshAuthority(store: store, settings: settings, logger: logger))
        return (running, "127.0.0.1:\(try await running.part.boundPort ?? 0)")
    }

    func workload(
        _ address: String, _ proof: IdentitySettings.Proof, folder: String? = nil,
        _ change: (inout IdentitySettings) -> Void = { _ in }
    ) throws -> Running<WorkloadIdentity> {
        var settings = IdentitySettings(authority: address, proof: proof, folder: folder.map(files.file))
        (settings.clock, settings.time) = (clock(), time.source)
        change(&settings)
        return start(try WorkloadIdentity(settings, logger: logger))
    }

    func token(_ account: String = "order") async throws -> String {
        try await domain.makeToken(namespace: "shop", account: account)
    }

    /// Advances the clock, and waits until this number of services sleep again.
    func pass(minutes: Int, step: Int = 1, services: Int) async throws {
        for _ in 0..<minutes / step {
            try await time.waitForSleepers(services)
            time.advance(by: .seconds(60 * step))
        }
        try await time.waitForSleepers(services)
    }

    func mode(_ path: String) throws -> Int? {
        try FileManager.default.attributesOfItem(atPath: path)[.posixPermissions] as? Int
    }
}

extension IdentityBench.Running<WorkloadIdentity> {
    var certificate: WorkloadCertificate {
        get async throws {
            try await part.waitForCertificate()
            return try #require(part.certificate)
        }
    }
}

func expectFailure(
    _ code: IdentityError.Code, saying text: String, sourceLocation: SourceLocation = #_sourceLocation,
    _ body: () async throws -> Any
) async {
    do {
        _ = try await body()
        Issue.record("no failure that says '\(text)'", sourceLocation: sourceLocation)
    } catch {
        #expect((error as? IdentityError)?.code == code, "\(error)", sourceLocation: sourceLocation)
        #expect("\(error)".contains(text), "\(error)", sourceLocation: sourceLocation)
    }
}

func signingRequest(_ key: P256.Signing.PrivateKey = P256.Signing.PrivateKey()) throws -> Data {
    try CertificateSigningRequest(
        version: .v1, subject: DistinguishedName { CommonName(AuthorityProtocol.serverName) },
        privateKey: Certificate.PrivateKey(key), attributes: CertificateSigningRequest.Attributes()
    ).der
}

/// A store that can be unavailable, or lose the response to its next transaction.
struct SwitchedStore: CoordinationStore {
    let isUnavailable = Locked(false)
    let losesResponse = Locked(false)
    private let engine = EmbeddedStore()

    private var store: EmbeddedStore {
        get throws {
            guard !isUnavailable.withLock({ $0 }) else { throw CoordinationError(.unavailable, "away") }
            return engine
        }
    }

    func txn(_ request: TxnRequest) async throws -> TxnResponse {
        let response = try await store.txn(request)
        let loses = losesResponse.withLock { loses in
            defer { loses = false }
            return loses
        }
        if loses { throw CoordinationError(.timeout, "no answer") }
        return response
    }

    func range(_ request: RangeRequest) async throws -> RangeResponse { try await store.range(request) }
    func put(_ request: PutRequest) async throws -> PutResponse { try await store.put(request) }
    func delete(_ request: DeleteRangeRequest) async throws -> DeleteRangeResponse { try await store.delete(request) }
    func grantLease(ttlSeconds: Int64) async throws -> LeaseGrant { try await store.grantLease(ttlSeconds: ttlSeconds) }
    func keepAlive(_ lease: LeaseID) async throws -> Int64 { try await store.keepAlive(lease) }
    func revokeLease(_ lease: LeaseID) async throws { try await store.revokeLease(lease) }
    func watch(_ request: WatchRequest) async throws -> CoordinationWatch { try await store.watch(request) }
    func compact(at revision: Revision) async throws { try await store.compact(at: revision) }
}
