public import ApusFleet
import ApusPrimitives
public import Logging
public import ServiceLifecycle

/// The library of a device: it reads, judges and reports through an edge node, and goes on when it is cut off.
///
/// Settings, the model and the reports that wait are kept in a folder, so it also starts while it is cut off.
public final class EdgeDevice: Service {
    private let uplink: EdgeUplink
    private let name: String
    private let stream = UInt64.random(in: 0 ... .max)
    private let sequence = Locked(0)

    /// - Parameters:
    ///   - nodes: as `host:port`, the nearest first. It moves to the next when one fails.
    ///   - folder: is created if it is missing; one process uses it at a time.
    /// - Throws: `EdgeError` `.invalid`, `.denied` for a credential that is not a device's, `.storage`, `.diskFull`.
    public init(
        nodes: [String], credential: EdgeCredential, folder: String, settings: UplinkSettings = UplinkSettings(),
        logger: Logger = Logger(label: "apus.device")
    ) throws {
        name = credential.name
        uplink = try EdgeUplink(
            .device, above: nodes, credential: credential, folder: folder, settings: settings, logger: logger)
    }

    /// The fleet's settings, as they were last heard.
    public var settings: [String: String] { uplink.copy.settings.values }

    public var status: UplinkStatus { uplink.status }

    /// Keeps in touch with a node until graceful shutdown or cancellation, and then closes the folder.
    public func run() async throws { await cancelWhenGracefulShutdown { await self.uplink.run() } }

    /// Runs the device for as long as `body` takes.
    public func running<Value>(_ body: () async throws -> Value) async throws -> Value {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { await self.uplink.run() }
            defer { group.cancelAll() }
            return try await body()
        }
    }

    /// The value from the nearest tier that has a fresh copy; a stale one if no fresh one can be had.
    ///
    /// - Throws: `EdgeError` `.unavailable` when no tier within reach has a copy; `.invalid` for a bad key.
    public func read(_ key: String) async throws -> EdgeReading { try await uplink.read(key) }

    /// Runs the model at the nearest tier that has one, beginning with `tier`.
    ///
    /// - Throws: `EdgeError` `.unavailable` when none within reach has; `.invalid` for features that it cannot take.
    public func judge(_ features: [Float], from tier: EdgeTier = .device) async throws -> EdgeJudgement {
        try await uplink.judge(features, from: tier)
    }

    /// Returns when the report is on the disk. It arrives at the center once, whenever there is a way.
    ///
    /// - Throws: `EdgeError` `.invalid`, `.queueFull` and `.diskFull`, after which it is not sent; `.storage`, after which
    ///   it may be.
    public func report(_ content: EdgeReport.Content) async throws {
        // A bad one must not use up a number.
        _ = try EdgeReport(device: name, stream: stream, sequence: 0, content: content)
        try await uplink.enqueue { [self] in
            let number = sequence.withLock { last in
                last += 1
                return last
            }
            return [try EdgeReport(device: name, stream: stream, sequence: number, content: content)]
        }
    }

    /// Waits until a node has every report on its disk, however long that takes.
    public func flush() async throws { try await uplink.flush() }
}
