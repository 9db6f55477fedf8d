import ApusPrimitives
import ApusRPC
import AsyncHTTPClient
import Foundation
import TestSupport
import TestTiers
import Testing

extension LiveTests {
    @Suite(.tags(.prove, .heavy)) struct PartitionFaultTests {
        @Test(.timeLimit(.minutes(15)), arguments: Search.seeds(1, of: 1...4))
        func `a sale sells exactly its stock through faults and reshardings`(seed: UInt64) async throws {
            var servers: [PostgresServer] = []
            for _ in 0..<Search.count(2, of: 4) { servers.append(try await PostgresServer(["max_connections = 300"])) }
            let shop = try await PartitionedShop(database: servers[0].url())
            // Each buyer needs its own connection, or those who wait for a paused process would block the others.
            let buyers = Search.count(16, of: 48)
            var settings = HTTPClient.Configuration()
            settings.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = buyers
            let client = HTTPClient(eventLoopGroupProvider: .singleton, configuration: settings)
            defer { client.shutdown { _ in } }

            try await shop.run(processes: Search.count(2, of: 3)) {
                try await shop.settings.mustSet("payment", "bank_slow_milliseconds", to: 300)
                try await shop.command("reshard", "--add", servers[1].url())
                var customers: [Customer] = []
                for number in 1...buyers {
                    customers.append(try await Customer("buyer-\(number)", client: client, url: shop.url))
                }
                let sale = PacedSale(to: customers)
                try await shop.restock(PacedSale.product, available: sale.stock)
                try await sale.run { [servers] in
                    var faults = SaleFaults(shop: shop, sale: sale, servers: servers, random: SeededRandom(seed: seed))
                    try await faults.run()
                }
                try await sale.check(mailsIn: shop.data)
            }
        }
    }
}

/// Injects one fault after the other. Each begins while orders are open, and every buyer must be served again after it.
private struct SaleFaults {
    private enum Fault {
        case kill, stopControlPlane, pause, restartDatabase, reshard, drain
    }

    /// Longer than the lease of an owner.
    private static let outage: Duration = .seconds(6)

    let shop: PartitionedShop
    let sale: PacedSale
    let servers: [PostgresServer]
    var random: SeededRandom
    var partitions: Int = 2

    mutating func run() async throws {
        let all: [Fault] = [.kill, .stopControlPlane, .pause, .restartDatabase, .reshard, .drain]
        let faults: [Fault] =
            Search.isWhole ? (all + all).shuffled(using: &random) : [.kill, .stopControlPlane, .pause, .reshard]
        for (fault, number) in zip(faults, 1...) {
            // Half of the stock is sold during the faults, so that partitions must borrow.
            let goal = sale.stock / 2 * number / faults.count
            // These two need no particular owner, so they may also hit a handover.
            let owners =
                [.restartDatabase, .reshard].contains(fault) ? [:] : try await shop.waitForOwners(of: partitions)
            try await sale.waitForOrders()
            sale.sell(upTo: goal)
            print("fault \(number) of \(faults.count): \(fault), with \(partitions) partitions")
            try await inject(fault, owners: owners.sorted { $0.key < $1.key }.map(\.value))
        }
        try await shop.waitForOwners(of: partitions)
        try await sale.waitForOrders()
    }

    /// - Parameter owners: in the order of their partitions.
    private mutating func inject(_ fault: Fault, owners: [Int]) async throws {
        switch fault {
        case .kill, .drain:
            let owner = choose(from: owners, inSlice: 1)
            if fault == .kill { try await shop.process(owner).end(SIGKILL) } else { try await shop.stop(owner) }
            try await shop.waitForOwners(of: partitions)
            try await shop.start(owner)
        case .pause:
            let owner = choose(from: owners, inSlice: 0)
            let id = try shop.process(owner).id
            // The processes share a data directory, unlike separate hosts, so it must not be paused while it has locked that.
            try await ForeignProgram(["flock", shop.data, "kill", "-STOP", "\(id)"]).run()
            defer { kill(id, SIGCONT) }
            try await shop.waitForOwners(of: partitions, without: owner)
        case .restartDatabase:
            let server = choose(from: Array(servers.prefix(partitions)), inSlice: 1)
            try await server.kill()
            try await server.start()
        case .stopControlPlane:
            try await shop.controlPlane.kill()
            let end = ContinuousClock.now + Self.outage
            while ContinuousClock.now < end { try await sale.waitForOrders() }
            try await sale.waitForOrders()
            try shop.controlPlane.start()
            try await shop.controlPlane.waitUntilReady()
        case .reshard where partitions == 2:
            try await addTwoPartitions()
            partitions = 4
        case .reshard:
            try await shop.command("reshard", "--remove", "\(choose(from: [2, 3, 4], inSlice: 0))")
            partitions = 3
        }
    }

    /// Kills the command when the resharding has begun, and repeats it.
    private func addTwoPartitions() async throws {
        let third = try await servers[2 % servers.count].newDatabase()
        let fourth = try await servers[3 % servers.count].newDatabase()
        let command = try BackgroundProgram(shop.words(["reshard", "--add", third, "--add", fourth]))
        try await eventually(within: PartitionedShop.timeout) {
            try await shop.owners().count > 2 || !command.isRunning
        }
        let status = try await command.end(SIGKILL)
        try #require(status == SIGKILL, "the command ended before it was killed: \(command.output)")
        try await shop.command("reshard", "--add", third, "--add", fourth)
    }

    private mutating func choose<Value>(from values: [Value], inSlice index: Int) -> Value {
        values[Search.isWhole ? Int.random(in: values.indices, using: &random) : index]
    }
}
