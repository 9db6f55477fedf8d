import ApusCoordination
import ApusEdge
import ApusPrimitives
import ApusResilience
import ApusStorage
import EdgeSimulation
import Logging
import TestSupport

/// Centers, nodes and devices in this process, over real sockets.
final class TestFleet: Sendable {
    static let quiet = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

    let keys = EdgeCredential.newFleet()
    let store = EmbeddedStore()
    let folder: TemporaryDirectory
    private let tasks = Locked<[(name: String, task: Task<Void, any Error>)]>([])

    private init() throws { folder = try TemporaryDirectory() }

    static func with(_ body: (TestFleet) async throws -> Void) async throws {
        let fleet = try TestFleet()
        fleet.start("store") { try await fleet.store.run() }
        var failure: (any Error)?
        do { try await body(fleet) } catch { failure = error }
        for entry in fleet.tasks.withLock({ $0 }).reversed() { await fleet.stop(entry.name) }
        if let failure { throw failure }
    }

    func stop(_ name: String) async {
        for entry in tasks.withLock({ $0 }) where entry.name == name {
            entry.task.cancel()
            _ = await entry.task.result
        }
    }

    func center(
        _ name: String = "center", credential: EdgeCredential? = nil, change: (inout CenterSettings) -> Void = { _ in },
        origin: EdgeCenter.Origin? = nil
    ) async throws -> String {
        var settings = CenterSettings()
        (settings.listen, settings.syncInterval) = ("127.0.0.1:0", .milliseconds(50))
        change(&settings)
        let center = try EdgeCenter(
            store: store, credential: credential ?? keys.center, settings: settings, logger: Self.quiet, origin: origin)
        start(name) { try await center.run() }
        return try await "127.0.0.1:\(center.port)"
    }

    func admin(_ center: String) throws -> EdgeOperator {
        try EdgeOperator(centers: [center], credential: keys.operator)
    }

    func node(
        _ name: String = "node", at centers: String..., over link: BadLink? = nil, credential: EdgeCredential? = nil,
        _ change: (inout UplinkSettings) -> Void = { _ in }
    ) throws -> EdgeNode {
        var settings = EdgeNode.Settings()
        (settings.listen, settings.syncInterval, settings.uplink) = (
            "127.0.0.1:0", .milliseconds(50), uplink(link, change)
        )
        let node = try EdgeNode(
            centers: centers, credential: credential ?? keys.center.issue(.node, named: name),
            folder: folder.file(name),
            settings: settings, logger: Self.quiet)
        start(name) { try await node.run() }
        return node
    }

    func device(
        _ name: String = "car", at nodes: EdgeNode..., over link: BadLink? = nil, credential: EdgeCredential? = nil,
        _ change: (inout UplinkSettings) -> Void = { _ in }
    ) async throws -> EdgeDevice {
        var addresses: [String] = []
        for node in nodes { addresses.append(try await "127.0.0.1:\(node.port)") }
        let device = try EdgeDevice(
            nodes: addresses, credential: credential ?? keys.center.issue(.device, named: name),
            folder: folder.file(name),
            settings: uplink(link, change), logger: Self.quiet)
        start(name) { try await device.run() }
        return device
    }

    private func uplink(_ link: BadLink?, _ change: (inout UplinkSettings) -> Void) -> UplinkSettings {
        var settings = UplinkSettings()
        settings.backOff = RetryPolicy(baseDelay: .milliseconds(20), maxDelay: .milliseconds(100), jitter: .full)
        (settings.timeout, settings.disk.sync) = (.seconds(60), { _ in 0 })
        link?.attach(to: &settings)
        change(&settings)
        return settings
    }

    private func start(_ name: String, _ body: @escaping @Sendable () async throws -> Void) {
        let task = Task { try await body() }
        tasks.withLock { $0.append((name, task)) }
    }
}

extension EdgeOperator {
    func allReports() async throws -> [EdgeReport] {
        var (all, page) = ([EdgeReport](), try await reports())
        while !page.reports.isEmpty { (all, page) = (all + page.reports, try await reports(after: page.cursor)) }
        return all
    }
}

/// The code of the `EdgeError` that `body` throws.
func failure(_ body: () async throws -> Any) async -> EdgeError.Code? {
    do {
        _ = try await body()
        return nil
    } catch {
        return (error as? EdgeError)?.code
    }
}
