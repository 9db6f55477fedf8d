import ApusCoordination
import ApusPrimitives
import ApusRPC
import ApusSiteHealth
import ApusSites
import Foundation
import Logging
import TestSupport

/// Sites named a, b, c … in this process, on ports of the loopback, at several times the usual pace.
final class SiteWorld: Sendable {
    struct Door {
        let network: SiteNetwork
        let task: Task<Void, any Error>
    }

    let map: SiteMap
    let folder: TemporaryDirectory
    let reports = Locked<[String: SiteReport]>([:])
    /// The number of reports that all endpoints have asked for.
    let healthChecks: Locked<Int> = Locked(0)
    private let stores = Locked<[String: any CoordinationStore]>([:])
    private let doors = Locked<[String: Door]>([:])
    private let ended = Locked<[Task<Void, any Error>]>([])

    var file: String { folder.file("sites.yaml") }

    static var settings: SiteSettings {
        var settings = SiteSettings()
        (settings.timing.interval, settings.timing.silence) = (.milliseconds(100), .milliseconds(1200))
        (settings.timing.hold, settings.timing.maxHold) = (.milliseconds(100), .milliseconds(200))
        settings.interval = .milliseconds(60)
        return settings
    }

    /// - Parameter doors: how many each site has.
    static func with(_ doors: Int..., body: (SiteWorld) async throws -> Void) async throws {
        let world = try await SiteWorld(doors)
        let result: Result<Void, any Error>
        do { result = .success(try await body(world)) } catch { result = .failure(error) }
        let tasks = world.doors.withLock { $0.values.map(\.task) } + world.ended.withLock { $0 }
        for task in tasks { task.cancel() }
        for task in tasks { _ = await task.result }
        try result.get()
    }

    private init(_ doors: [Int]) async throws {
        folder = try TemporaryDirectory()
        var text = "key: sites.key\nsites:\n"
        for (name, count) in zip("abcde", doors) {
            let links = try await freePorts(count).map { "'127.0.0.1:\($0)'" }.joined(separator: ", ")
            text += "  - {name: \(name), url: 'http://127.0.0.1:\(try await freePorts(1)[0])', link: [\(links)]}\n"
        }
        try SiteKey().write(to: folder.file("sites.key"))
        try text.write(toFile: folder.file("sites.yaml"), atomically: false, encoding: .utf8)
        map = try SiteMap(contentsOf: folder.file("sites.yaml"))
    }

    subscript(site: String) -> SiteNetwork { doors.withLock { $0["\(site)0"]!.network } }

    func store(_ site: String) -> any CoordinationStore {
        let fresh = EmbeddedStore(logger: .silent)
        return stores.withLock { stores in
            stores[site] = stores[site] ?? fresh
            return stores[site]!
        }
    }

    /// Nil gives the site an empty one.
    func replaceStore(_ site: String, by store: (any CoordinationStore)?) { stores.withLock { $0[site] = store } }

    func start(
        _ sites: String..., door index: Int = 0, map: SiteMap? = nil, settings: SiteSettings = SiteWorld.settings,
        exposing: [SiteMethod] = []
    ) {
        for site in sites {
            let network = SiteNetwork(map ?? self.map, local: site, settings: settings, logger: .silent)
            let door = SiteDoor(
                network, index: index, store: store(site), exposing: exposing, mirroring: SiteMirror(settings: ["app"]),
                logger: .silent
            ) { [reports, healthChecks] in
                healthChecks.withLock { $0 += 1 }
                return reports.withLock { $0[site] } ?? SiteReport()
            }
            let task = Task {
                async let probing: Void = network.run()
                try await door.run()
                try await probing
            }
            doors.withLock { $0["\(site)\(index)"] = Door(network: network, task: task) }
        }
    }

    func stop(_ site: String, door index: Int = 0) async {
        let task = doors.withLock { $0.removeValue(forKey: "\(site)\(index)") }?.task
        task?.cancel()
        _ = await task?.result
    }

    /// Runs until the world ends.
    func background(_ work: @escaping @Sendable () async throws -> Void) {
        let task = Task { try await work() }
        ended.withLock { $0.append(task) }
    }

    /// A running network without a door.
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

/// Nil if it throws none.
func problem(of call: () async throws -> some Any) async throws -> Problem? {
    do {
        _ = try await call()
        return nil
    } catch let problem as Problem {
        return problem
    }
}
