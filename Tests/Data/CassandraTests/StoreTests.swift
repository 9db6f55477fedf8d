import ApusCassandra
import ApusConsistency
import ApusPrimitives
import ConsistencyConformance
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct StoreTests {
    /// The stores at the node that will be partitioned, and at one of the others.
    private func stores() async throws -> (cluster: TestCluster, few: CassandraStore, many: CassandraStore) {
        let cluster = try await TestCluster()
        let few = try CassandraStore(await cluster.client(at: 0))
        try await few.createTable()
        return (cluster, few, try CassandraStore(await cluster.client(at: 1), table: "shop.apus_store_1"))
    }

    @discardableResult
    private func expectRejection(
        _ code: ConsistencyError.Code = .unavailable, sourceLocation: SourceLocation = #_sourceLocation,
        _ body: () async throws -> Any
    ) async -> ConsistencyError? {
        let error = await #expect(throws: ConsistencyError.self, sourceLocation: sourceLocation) { try await body() }
        #expect(error?.code == code, sourceLocation: sourceLocation)
        return error
    }

    @Test func `it conforms`() async throws {
        let (cluster, writer, reader) = try await stores()
        for check in ConsistencyConformance.checks {
            await #expect(throws: Never.self, "\(check)") { try await check.run(writer: writer, reader: reader) }
        }
        await expectError(.invalid) { try CassandraStore(await cluster.client(), table: "t; DROP TABLE t") }
    }

    @Test(arguments: [["cut 0"], ["cut 0", "unnoticed"]])
    func `under a partition each level does what the table says`(faults: [String]) async throws {
        let (cluster, few, many) = try await stores()
        try await many.write("k", "old", .linearizable)
        for fault in faults { try await cluster.cause(fault) }
        let session = Consistency.readYourWrites(try await many.write("k", "new", .linearizable).token)

        for level in [.linearizable, session] {
            #expect(try await many.read("k", level).value == "new")
            await expectRejection { try await few.read("k", level) }
            let degraded = try await few.read("k", level, otherwise: .degrade)
            #expect(degraded.value == "old" && degraded.receipt.level == .eventual && degraded.receipt.isDegraded)
        }
        for level in [Consistency.serializable, .eventual] { #expect(try await few.read("k", level).value == "old") }
        for level in [Consistency.linearizable, .serializable] {
            #expect(await expectRejection { try await few.write("k", "rejected", level) }?.mayHaveHappened == false)
        }
        try await many.write("other", "taken", session)
        let unsure = await expectRejection { try await few.write("other", "unsure", session) }
        #expect(unsure?.mayHaveHappened == faults.contains("unnoticed"))
        await expectRejection(.unsupported) { try await many.read("k", .boundedStaleness(.seconds(9))) }

        // Only one replica has it, so its session cannot be served without that one.
        let weak = try await few.write("mine", "kept", .linearizable, otherwise: .degrade)
        #expect(weak.level == .eventual && weak.isDegraded)
        await expectRejection { try await many.read("mine", .readYourWrites(weak.token)) }
        try await cluster.cause("heal")
        #expect(try await many.read("mine", .readYourWrites(weak.token)).value == "kept")
        #expect(try await few.read("k", .eventual).value == "new")
    }

    @Test func `clocks that differ a little do not put a later write before an earlier one`() async throws {
        let (cluster, one, other) = try await stores()
        try await cluster.cause("clock -0.7 0", "clock 0.7 1")
        try await one.delete("k", .readYourWrites(SessionToken()))
        try await one.write("k", "by a node that is behind", .linearizable)
        #expect(try await other.read("k", .linearizable).value == "by a node that is behind")

        let token = try await other.write("k", "by a node that is ahead", .linearizable).token
        try await one.write("k", "last", .readYourWrites(token))
        #expect(try await other.read("k", .linearizable).value == "last")

        await expectRejection(.tooStale) {
            try await one.write("k", "x", .readYourWrites(SessionToken(["quorum": .max])))
        }
        try await cluster.cause("clock -3600 0")
        try await one.write("new", "plain", .readYourWrites(token))
        await expectRejection { try await one.write("new", "hidden", .linearizable) }
    }

    @Test func `the example writes notes that cqlsh reads, and degrades when it must`() async throws {
        let cluster = try await TestCluster()
        func notes(_ words: String...) async throws -> String {
            let program = try BuiltProgram.url("notes").path
            return try await ForeignProgram(["CASSANDRA_URL=\(cluster.url(at: 0))", program] + words).outcome().output
        }
        #expect(try await notes("milk", "buy two") == "written: read-your-writes\nbuy two (read-your-writes)\n")
        #expect(try await cqlsh(cluster, "SELECT value FROM notes WHERE key = 'milk';").contains("0x6275792074776f"))
        try await cluster.cause("cut 0")
        #expect(try await notes("milk", "buy three") == "written: eventual\nbuy three (eventual)\n")
        try await cluster.cause("down 0")
        #expect(try await notes("milk").hasPrefix("notes: unreachable: cannot connect"))
    }
}
