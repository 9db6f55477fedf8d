import ApusKV
import ApusPrimitives
import Foundation
import TestSupport
import Testing

@testable import ApusControlPlane

@Suite("A restored cluster", .timeLimit(.minutes(2))) struct RestoredClusterTests {
    @Test("Members that were restored from the same snapshot elect a leader and have its keys")
    func members() async throws {
        let cluster = try await TestCluster(members: 3)
        var machine = ControlMachine(cluster: ClusterMembership([]))
        _ = try machine.store.put(PutRequest(key: Bytes("a"), value: Bytes("b")))
        let path = cluster.folder.file("db")
        #expect(FileManager.default.createFile(atPath: path, contents: nil))
        let file = try FileHandle(forWritingTo: URL(filePath: path))
        _ = try MachineDatabase(machine: machine, index: 7, term: 2).write(to: file)
        try file.close()
        for settings in cluster.settings {
            try await SnapshotArchive.restore(path, into: settings, checkingHash: false)
        }
        let members = try (0..<3).map(cluster.start)
        for member in members { #expect(try await member.value("a") == "b") }
        _ = try await members[0].put("a", "c")
        for member in members { await member.stop() }
    }
}
