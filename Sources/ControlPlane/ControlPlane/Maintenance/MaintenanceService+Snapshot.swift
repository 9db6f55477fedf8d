import ApusEtcdAPI
import ApusGRPC
import ApusNode
import ApusRaft
import ApusStorage
import Crypto
import Foundation
import NIOPosix
import SwiftProtobuf

extension MaintenanceService {
    /// The size of each chunk of a streamed snapshot, the same as in etcd.
    private static let chunkBytes = 32 << 10

    /// Sends the state as an etcd database, followed by its SHA-256. A copy of the state is written to a temporary file
    /// in the background, so the member keeps serving.
    func sendSnapshot(
        _ head: GRPCRequestHead, to replies: GRPCMessageWriter<EtcdSnapshotResponse>
    ) async throws {
        try await checkRoot(head)
        let (path, size) = try await writeDatabase()
        defer { try? FileManager.default.removeItem(atPath: path) }
        let file = try FileHandle(forReadingFrom: URL(filePath: path))
        defer { try? file.close() }
        var hash = SHA256()
        var sent = 0
        while sent < size {
            let chunk = try await NIOThreadPool.singleton.runIfActive {
                try file.read(upToCount: Self.chunkBytes) ?? Data()
            }
            guard !chunk.isEmpty else { throw EtcdError(.dataLoss, "etcdserver: incomplete snapshot").status }
            hash.update(data: chunk)
            sent += chunk.count
            let remaining = UInt64(size - sent)
            try await replies.send(
                .with {
                    $0.remainingBytes = remaining
                    $0.blob = chunk
                })
        }
        let digest = Data(hash.finalize())
        try await replies.send(.with { $0.blob = digest })
    }

    private func writeDatabase() async throws -> (path: String, size: Int) {
        let machine: ControlMachine = try await EtcdError.asStatus {
            try await member.read(linearizable: false) { machine in machine }
        }
        // `status` is read after `machine`, so the log index in the snapshot is at least as new as the data.
        let status = try await member.node.status
        let database = MachineDatabase(
            machine: machine, index: status.appliedIndex.rawValue, term: status.raft.standing.term.rawValue)
        let folder = member.settings.dataFolder
        return try await NIOThreadPool.singleton.runIfActive {
            let path = "\(folder)/snapshot-\(UUID().uuidString).tmp"
            guard (try? DiskFile(path, .replace)) != nil
            else { throw EtcdError(.resourceExhausted, "etcdserver: cannot create a file for the snapshot").status }
            do {
                let file = try FileHandle(forWritingTo: URL(filePath: path))
                defer { try? file.close() }
                return (path, try database.write(to: file))
            } catch {
                try? FileManager.default.removeItem(atPath: path)
                throw error
            }
        }
    }
}
