import ApusRaft

extension DiskStorage {
    /// Seeds an empty directory with a state machine, as a snapshot at index 1, to start a new cluster from existing
    /// data. Give every member the same machine and `members`, and start each with `Beginning.founding`.
    ///
    /// Blocks until the snapshot is durable.
    /// - Throws: `NodeError` `.invalidRequest` if the directory already has data, or a disk error.
    public func found(_ machine: some StateMachine, members: [Member]) throws {
        guard recovered.snapshot == nil, recovered.entries.isEmpty else {
            throw NodeError(.invalidRequest, "the directory already has the data of a node")
        }
        var writer = try beginSnapshot(
            SnapshotMetadata(
                index: LogIndex(1), term: Term(1), configuration: Configuration(voters: members.map(\.id))))
        do {
            let sink = FoundingSink(writer)
            var output = SnapshotOutput { try sink.writer.write($0) }
            try NodeImage(book: MemberTable(members)).write(to: &output)
            try machine.write(to: &output)
            try output.finish()
            writer = sink.writer
            try writer.finish()
        } catch {
            writer.cancel()
            throw error
        }
    }
}

private final class FoundingSink {
    var writer: any NodeSnapshotWriter

    init(_ writer: any NodeSnapshotWriter) {
        self.writer = writer
    }
}
