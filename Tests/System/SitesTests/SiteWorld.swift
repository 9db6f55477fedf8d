import ApusCoordination
import ApusPrimitives
import ApusRPC
import ApusSiteHealth
import ApusSites
import Foundation
import Logging
import TestSupport

/// Runs the sites a, b, c … in this process on loopback ports, with shortened intervals.
final class SiteWorld: Sendable {
    struct RunningEndpoint {
        let network: SiteNetwork
        let task: Task<Void, any Error>
    }

    let map: SiteMap
    let folder: TemporaryDirectory
    let reports = Locked<[String: SiteReport]>([:])
    /// The number of reports that all endpoints have asked for.
    let healthChecks: Locked<Int> = Locked(0)
    private let stores = Locked<[String: any CoordinationStore]>([:])
    private let endpoints = Locked<[String: RunningEndpoint]>([:])
    private let ended = Locked<[Task<Void, any Error>]>([])

    var file: String { folder.file("sites.yaml") }

    static var settings: SiteSettings {
        var settings = SiteSettings()
        (settings.timing.interval, settings.timing.silence) = (.milliseconds(100), .milliseconds(1200))
        (settings.timing.hold, settings.timing.maxHold) = (.milliseconds(100), .milliseconds(200))
        settings.interval = .milliseconds(60)
        return settings
    }

    /// - Parameter counts: the number of endpoints of each site.
    static func with(_ counts: Int..., body: (SiteWorld) async throws -> Void) async throws {
        let world = try await SiteWorld(counts)
        let result: Result<Void, any Error>
        do { result = .success(try await body(world)) } catch { result = .failure(error) }
        let tasks = world.endpoints.withLock { $0.values.map(\.task) } + world.ended.withLock { $0 }
        for task in tasks { task.cancel() }
        for task in tasks { _ = await task.result }
        try result.get()
    }

    private init(_ counts: [Int]) async throws {
        folder = try TemporaryDirectory()
        var text = "key: sites.key\nsites:\n"
        for (name, count) in zip("abcde", counts) {
            let links = try await freePorts(count).map { "'127.0.0.1:\($0)'" }.joined(separator: ", ")
            text += "  - {name: \(name), url: 'http://127.0.0.1:\(try await freePorts(1)[0])', link: [\(links)]}\n"
        }
        try SiteKey().write(to: folder.file("sites.key"))
        try text.write(toFile: folder.file("sites.yaml"), atomically: false, encoding: .utf8)
        map = try SiteMap(contentsOf: folder.file("sites.yaml"))
    }

    subscript(site: String) -> SiteNetwork { endpoints.withLock { $0["\(site)0"]!.network } }

    func store(_ site: String) -> any CoordinationStore {
        let fresh = EmbeddedStore(logger: .silent)
        return stores.withLock { stores in
            stores[site] = stores[site] ?? fresh
            return stores[site]!
        }
    }

    /// Replaces the store of a site. Nil gives the site an empty store.
    func replaceStore(_ site: String, by store: (any CoordinationStore)?) { stores.withLock { $0[site] = store } }

    func start(
        _ sites: String..., endpoint index: Int = 0, map: SiteMap? = nil, settings: SiteSettings = SiteWorld.settings,
        exposing: [SiteMethod] = []
    ) {
        for site in sites {
            let network = SiteNetwork(map ?? self.map, local: site, settings: settings, logger: .silent)
            let endpoint = SiteEndpoint(
                network, index: index, store: store(site), exposing: exposing, mirroring: SiteMirror(settings: ["app"]),
                logger: .silent
            ) { [reports, healthChecks] in
                healthChecks.withLock { $0 += 1 }
                return reports.withLock { $0[site] } ?? SiteReport()
            }
            let task = Task {
                async let probing: Void = network.run()
                try await endpoint.run()
                try await probing
            }
            endpoints.withLock { $0["\(site)\(index)"] = RunningEndpoint(network: network, task: task) }
        }
    }

    func stop(_ site: String, endpoint index: Int = 0) async {
        let task = endpoints.withLock { $0.removeValue(forKey: "\(site)\(index)") }?.task
        task?.cancel()
        _ = await task?.result
    }

    /// Runs `work` until the test ends.
    func background(_ work: @escaping @Sendable () async throws -> Void) {
        let task = Task { try await work() }
        ended.withLock { $0.append(task) }
    }

    /// Returns a running network that has no endpoint.
    func observer(at site: String? = nil, map: SiteMap? = nil) -> SiteNetwork {
        let network = SiteNetwork(map ?? self.map, local: site, settings: Self.settings, logger: .silent)
        background { try await network.run() }
        return network
    }

    func wait(until network: SiteNetwork, sees conditions: SiteCondition...) async throws {
        try await eventually { network.view.sites.map(\.condition) == conditions }
    }

    /// Runs `apus site`.
    func command(_ words: String...) async throws -> (status: Int32, output: String) {
        try await ForeignProgram([BuiltProgram.url("apus").path, "site"] + words + ["--sites", file]).outcome()
    }
}

extension Logger {
    static let silent = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
}

/// Returns the problem that `call` throws, or nil if it succeeds.
func problem(of call: () async throws -> some Any) async throws -> Problem? {
    do {
        _ = try await call()
        return nil
    } catch let problem as Problem {
        return problem
    }
}
