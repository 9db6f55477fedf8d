import ApusNode
import ApusPrimitives
import ApusRaft
import TestSupport
import Testing

/// Membership changes over real sockets, where a node has no connection to a member that it does not know.
@Suite struct TCPMembershipTests {
    @Test func `a node that was down while all others were replaced catches up from the new members`()
        async throws
    {
        let ports = try await freePorts(5)
        let address: @Sendable (NodeID) -> String = { "127.0.0.1:\(ports[Int($0.rawValue - 1)])" }
        var settings = NodeSettings.test
        // With an entry or two in each message, the entry that lists the new members arrives late.
        settings.raft.maximumMessageBytes = 16
        let cluster = Cluster(
            settings: settings,
            transport: { id in
                // Safe: the address is well-formed.
                try! TCPTransport(listeningOn: address(id), cluster: "test", settings: .quick, logger: .silent)
            }, address: address)
        try await withCluster(cluster) { cluster in
            _ = try await cluster.leader()
            await cluster.stop(3)
            _ = try await cluster.leader()
            for count in 0..<40 {
                _ = try await cluster.whileTicking { try await cluster.nodes[0].write("early \(count)") }
            }
            for id in [4, 5] as [UInt64] {
                try cluster.start(id, beginning: .joining(cluster.founders))
                let member = Member(NodeID(id), at: address(NodeID(id)))
                try await cluster.whileTicking { try await cluster[2].change([.addVoter(member)]) }
            }
            _ = try await cluster.converge(40)
            for id in [1, 2] as [UInt64] {
                // A new leader rejects changes until it has committed in its term; a read waits for that.
                _ = try await cluster.whileTicking { try await cluster[5].lines() }
                try await cluster.whileTicking { try await cluster[5].change([.remove(NodeID(id))]) }
                await cluster.stop(id)
            }
            _ = try await cluster.whileTicking { try await cluster[4].write("late") }
            try cluster.start(3)
            #expect(try await cluster.converge(41).last == "late")
            #expect(try await cluster[3].status.raft.configuration.voters == (3...5).map { NodeID($0) })
        }
    }
}
