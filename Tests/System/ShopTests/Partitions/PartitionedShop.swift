import ApusPrimitives
import ApusResilience
import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import Testing

@testable import shop

/// A shop of real processes that share a control plane and a data directory.
///
/// The front process has the gateway and the unpartitioned services. The others are numbered from 1, and own the partitions.
final class PartitionedShop: Sendable {
    typealias Failure = LiveShop.Failure

    static let timeout: Duration = .seconds(120)
    private static let front: Int = 0
    private static let components: [String] = ["cart", "inventory", "payment", "order"]

    let controlPlane: EtcdProcess
    let data: String
    private let cluster: EtcdServer
    private let port: Int
    private let variables: [String]
    /// Every process that was started, in that order.
    private let programs: Locked<[(number: Int, program: BackgroundProgram)]> = Locked([])

    var url: String { "http://127.0.0.1:\(port)" }

    /// Starts only the control plane.
    ///
    /// - Parameter database: the URL of PostgreSQL for the first partition, or nil for SQLite.
    init(database: String? = nil) async throws {
        cluster = try await EtcdServer(.apus())
        controlPlane = cluster.members[0]
        data = cluster.folder.file("data")
        port = try await freePorts(1)[0]
        variables = [TestSecret.variable] + (database.map { ["DATABASE_URL=\($0)"] } ?? [])
    }

    /// Starts the shop, runs `body`, stops the shop and audits it. An error includes the logs of all processes.
    ///
    /// - Returns: the output of the audit.
    @discardableResult
    func run(processes count: Int, _ body: () async throws -> Void) async throws -> String {
        do {
            try await start(1)
            try launch(Self.front, ["--only", "gateway,dashboard,user,auth,mail", "--port", "\(port)"])
            for number in (1...count).dropFirst() { try await start(number) }
            try await waitUntilReady(Self.front)
            try await settings.makeSignUpCheap()
            try await body()
            for number in running + [Self.front] { try await stop(number) }
            return try await command("audit")
        } catch {
            throw Failure(description: "\(error)\n\(logs)")
        }
    }

    /// The numbers of the running processes that can own partitions.
    var running: [Int] {
        programs.withLock { $0 }.filter { $0.number != Self.front && $0.program.isRunning }.map(\.number)
    }

    /// Starts a process that can own partitions, and returns when it is ready.
    func start(_ number: Int) async throws {
        try launch(number, ["--only", Self.components.joined(separator: ","), "--number", "\(number)"])
        try await waitUntilReady(number)
    }

    /// Drains a process, which must end with status 0.
    func stop(_ number: Int) async throws {
        let status = try await process(number).end()
        guard status == 0 else { throw Failure(description: "process \(number) ended with status \(status)") }
    }

    /// Returns the latest process with this number.
    func process(_ number: Int) throws -> BackgroundProgram {
        let found = programs.withLock { $0 }.last { $0.number == number }
        return try #require(found).program
    }

    /// Runs a command such as `reshard` on the shop's data, and returns its output. It must end with status 0.
    @discardableResult
    func command(_ arguments: String...) async throws -> String {
        try await ForeignProgram(["timeout", "\(Self.timeout.components.seconds)", "env"] + words(arguments)).run()
    }

    /// Returns the command line of a command on the shop's data.
    func words(_ arguments: [String]) throws -> [String] {
        try variables + [BuiltProgram.url("shop").path] + arguments + ["--data", data]
    }

    var settings: Operator {
        get throws { Operator(client: .shared, url: "\(try dashboard)/internal/settings") }
    }

    /// Sets the available units of a product in the whole shop.
    func restock(_ product: String, available: Int) async throws {
        let address = "\(try dashboard)/internal/stock/\(product)"
        _ = try await Customer.retrying {
            try await Customer.call(.shared, .PUT, address, body: ["available": available])
        }.decode(Product.self)
    }

    /// Returns the process that holds the lease of each partition.
    func owners() async throws -> [Int: Int] {
        var owners: [Int: Int] = [:]
        for (key, value) in try await entries(in: "apus/partitions/shop/owners") {
            if let partition = Int(key) { owners[partition] = Int(value.trimmingPrefix("shop-")) }
        }
        return owners
    }

    /// Waits until so many partitions are served, evenly spread over the processes, and returns the owner of each.
    ///
    /// - Parameter paused: a process that must own none.
    @discardableResult
    func waitForOwners(of count: Int, without paused: Int? = nil) async throws -> [Int: Int] {
        try await Customer.retryPolicy.run(classify: { $0 is CancellationError ? .stop : .retry }) { _ in
            let found = try await owners()
            let loads = running.filter { $0 != paused }.map { number in found.values.count { $0 == number } }
            guard found.count == count, loads.reduce(0, +) == count, let least = loads.min(),
                loads.allSatisfy({ $0 <= least + 1 })
            else { throw Failure(description: "\(count) partitions did not spread over \(running): \(found)") }
            let registry = try await entries(in: "apus/services")
            for (partition, owner) in found {
                for name in Self.components where registry["\(name)/\(name)-\(owner)-p\(partition)"] == nil {
                    throw Failure(description: "process \(owner) has not registered \(name) of partition \(partition)")
                }
            }
            return found
        }
    }

    /// Returns the values below a directory of the control plane, by their relative keys.
    private func entries(in directory: String) async throws -> [String: String] {
        struct Entry: Decodable {
            let key: Data
            let value: Data
        }
        struct Listing: Decodable { let kvs: [Entry]? }

        let range = ["key": Data("\(directory)/".utf8), "range_end": Data("\(directory)0".utf8)]
        let response = try await Customer.call(.shared, .POST, "\(controlPlane.clientURL)/v3/kv/range", body: range)
        return try (response.decode(Listing.self).kvs ?? []).reduce(into: [:]) { entries, entry in
            let key = String(decoding: entry.key.dropFirst(directory.count + 1), as: UTF8.self)
            entries[key] = String(decoding: entry.value, as: UTF8.self)
        }
    }

    private var dashboard: String {
        get throws {
            let match = try process(Self.front).output.firstMatch(of: /dashboard-1 +(http\S+)/)
            return String(try #require(match).1)
        }
    }

    private var logs: String {
        programs.withLock { $0 }.map { number, program in
            "== process \(number), \(program.isRunning ? "running" : "ended")\n\(program.output.suffix(6_000))"
        }.joined(separator: "\n")
    }

    private func launch(_ number: Int, _ arguments: [String]) throws {
        let shared = ["run", "--endpoints", controlPlane.clientURL, "--public-url", url]
        let program = try BackgroundProgram(words(shared + arguments))
        programs.withLock { $0.append((number, program)) }
    }

    private func waitUntilReady(_ number: Int) async throws {
        try await process(number).wait(for: "Part of the shop is running")
    }
}
