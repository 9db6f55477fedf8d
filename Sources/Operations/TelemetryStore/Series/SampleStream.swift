import ApusObservability
import ApusPrimitives

/// The rows of one stream, compressed in chunks so that the oldest can be dropped.
struct SampleStream: Sendable {
    private struct Chunk {
        let first: Int64
        var last: Int64
        var rows = 0
        var writer = ByteWriter()
    }

    private static let chunkRows = 120
    private static let chunkBytes = 1024
    private static let maximumExemplars = 32
    private static let maxDeltas: Int = 8

    let key: StreamKey
    private var chunks: [Chunk] = []
    private var coder: RowCoder
    private(set) var isEnded = true
    /// The latest exemplar of each bucket.
    private(set) var exemplars: [MetricRecord.Exemplar] = []
    /// The buckets of an exponential histogram that have ever had a count.
    private(set) var usedColumns: Set<Int> = []
    /// Hashes of the latest delta points, by which a repeated export is not added twice.
    private(set) var deltas: [Int] = []

    init(key: StreamKey) { (self.key, coder) = (key, RowCoder(width: key.width)) }

    var firstTime: Int64 { chunks.first?.first ?? .max }
    var lastTime: Int64 { chunks.last?.last ?? .min }
    /// The values of the last row; nil once the stream has ended.
    var lastValues: [Double]? { isEnded ? nil : coder.values }
    /// The values of the last row that had any.
    var latestValues: [Double] { coder.values }
    /// The memory in use, including the overhead of each array.
    var bytes: Int { chunks.reduce(0) { $0 + $1.writer.bytes.capacity + 64 } }

    /// The row must be later than the last one.
    mutating func append(_ row: SampleRow) {
        let isFull: Bool =
            chunks.last.map { $0.rows >= Self.chunkRows || $0.writer.bytes.count >= Self.chunkBytes } ?? true
        // A stale marker never starts a chunk, so that the coder keeps the total that later deltas are added to.
        if chunks.isEmpty || isFull && row.values != nil {
            chunks.append(Chunk(first: row.time, last: row.time))
            coder = RowCoder(width: key.width)
        }
        let open = chunks.count - 1
        coder.write(row, to: &chunks[open].writer)
        chunks[open].last = row.time
        chunks[open].rows += 1
        isEnded = row.values == nil
        guard key.isExponential, let values = row.values else { return }
        for column in 0..<values.count - 1 where values[column] != 0 { usedColumns.insert(column) }
    }

    mutating func note(delta hash: Int) { deltas = (deltas + [hash]).suffix(Self.maxDeltas) }

    /// Removes an end that was inferred from the stream's age, if a late row at `time` shows that it went on.
    mutating func withdrawEnd(for time: Int64) {
        guard isEnded, let chunk = chunks.last, (chunk.last - StreamTable.staleAfter...chunk.last).contains(time) else {
            return
        }
        let kept: [SampleRow] = rows(from: chunk.first, to: chunk.last - 1)
        guard kept.last?.time == chunk.last - StreamTable.staleAfter else { return }
        chunks.removeLast()
        for row in kept { append(row) }
        isEnded = true
    }

    /// Appends the row if it neither begins nor ends the stream.
    mutating func continues(with row: SampleRow) -> Bool {
        guard !isEnded, row.values != nil, row.time > lastTime else { return false }
        append(row)
        return true
    }

    mutating func note(_ new: [MetricRecord.Exemplar]) {
        func bucket(_ exemplar: MetricRecord.Exemplar) -> Int? { key.bounds?.firstIndex { exemplar.value <= $0 } }
        for exemplar in new.suffix(Self.maximumExemplars) where exemplar.value.isFinite && !exemplars.contains(exemplar)
        {
            let index = bucket(exemplar)
            exemplars = (exemplars.filter { bucket($0) != index } + [exemplar]).suffix(Self.maximumExemplars)
        }
    }

    /// Always keeps the last chunk, which the coder still appends to.
    mutating func removeChunks(before time: Int64) {
        chunks.removeFirst(chunks.dropLast().prefix { $0.last < time }.count)
    }

    func rows(from: Int64, to: Int64) -> [SampleRow] {
        var rows: [SampleRow] = []
        for chunk in chunks where chunk.last >= from && chunk.first <= to {
            var (coder, reader) = (RowCoder(width: key.width), ByteReader(chunk.writer.bytes))
            while let row = try? coder.read(from: &reader), row.time <= to {
                if row.time >= from { rows.append(row) }
            }
        }
        return rows
    }
}
