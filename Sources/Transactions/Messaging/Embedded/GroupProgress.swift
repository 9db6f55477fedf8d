package import ApusPrimitives

package struct GroupProgress {
    package struct Retry: Sendable {
        package var attempts: Int
        /// The end of the backoff, or 0 while the last attempt has no verdict.
        package var due: UnixTime

        package init(attempts: Int, due: UnixTime = 0) { (self.attempts, self.due) = (attempts, due) }
    }

    var group: ConsumerGroup
    var finished = OffsetSet()
    /// The offsets delivered at least once. Only redelivered ones also need an entry in `retries`.
    var attempted = OffsetSet()
    var retries: [Int: Retry] = [:]
    var expired = 0

    func retry(of offset: Int) -> Retry {
        attempted.contains(offset) ? retries[offset] ?? Retry(attempts: 1) : Retry(attempts: 0)
    }

    mutating func finish(_ offsets: Range<Int>) {
        finished.insert(offsets)
        attempted.insert(offsets)
        if offsets.count < retries.count {
            for offset in offsets { retries[offset] = nil }
        } else if !retries.isEmpty {
            retries = retries.filter { !offsets.contains($0.key) }
        }
    }

    mutating func seek(to offset: Int) {
        self = GroupProgress(group: group, expired: expired)
        finish(0..<offset)
    }
}

extension GroupProgress: Packable {
    package init(from reader: inout ByteReader) throws {
        (group, finished, attempted) = try (reader.unpack(), reader.unpack(), reader.unpack())
        (retries, expired) = try (reader.unpack(), reader.unpack())
    }

    package func pack(into writer: inout ByteWriter) {
        writer.pack(group, finished, attempted)
        writer.pack(retries, expired)
    }
}

extension GroupProgress.Retry: Packable {
    package init(from reader: inout ByteReader) throws { (attempts, due) = try (reader.unpack(), reader.unpack()) }
    package func pack(into writer: inout ByteWriter) { writer.pack(attempts, due) }
}
