import ApusKV
import ApusPrimitives

struct HashCheck: Hashable, Sendable {
    struct Report: Hashable, Sendable {
        var member: UInt64
        /// The member's compacted revision. Two hashes are comparable only if their compacted revisions are equal.
        var compacted: Revision
        var hash: UInt32
    }

    let revision: Revision
    private(set) var reports: [Report] = []

    init(at revision: Revision) {
        self.revision = revision
    }

    func isOpen(for member: UInt64) -> Bool {
        !reports.contains { $0.member == member }
    }

    /// Adds a member's report, and compares the hashes of all reports that have the same `compacted` revision. Returns
    /// the members whose hash differs from the most common hash. In a tie, the hash that was reported first wins.
    mutating func add(_ report: Report) -> [UInt64] {
        guard isOpen(for: report.member) else { return [] }
        reports.append(report)
        let comparable = reports.filter { $0.compacted == report.compacted }
        func votes(for candidate: Report) -> Int { comparable.count { $0.hash == candidate.hash } }
        var best: Report = comparable[0]
        for other in comparable where votes(for: other) > votes(for: best) { best = other }
        return comparable.filter { $0.hash != best.hash }.map(\.member)
    }

    /// Returns whether `member` agrees with a majority of the cluster, against a member that has another hash.
    func isInMajority(_ member: UInt64, of memberCount: Int) -> Bool {
        guard let own = reports.first(where: { $0.member == member }) else { return false }
        let comparable: [Report] = reports.filter { $0.compacted == own.compacted }
        let votes: Int = comparable.count { $0.hash == own.hash }
        return votes * 2 > memberCount && votes < comparable.count
    }

    func encode(to writer: inout ByteWriter) {
        writer.writeVariable(revision.rawValue)
        writer.writeVariable(UInt64(reports.count))
        for report in reports { report.encode(to: &writer) }
    }

    init(from reader: inout ByteReader) throws {
        revision = Revision(try reader.readVariable(Int64.self))
        for _ in 0..<(try reader.readCount()) { reports.append(try Report(from: &reader)) }
    }
}

extension HashCheck.Report {
    func encode(to writer: inout ByteWriter) {
        writer.writeVariable(member)
        writer.writeVariable(compacted.rawValue)
        writer.write(hash)
    }

    init(from reader: inout ByteReader) throws {
        self.init(
            member: try reader.readVariable(UInt64.self), compacted: Revision(try reader.readVariable(Int64.self)),
            hash: try reader.read())
    }
}
