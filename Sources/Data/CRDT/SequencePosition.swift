public import ApusPrimitives

/// A position in an `ORSequence`. There is always another between any two (Weiss, Urso and Molli, "Logoot", 2009).
public struct SequencePosition: CRDTElement, Comparable {
    private struct Step: Hashable, Comparable {
        let digit: Int64
        /// Breaks ties between replicas that choose the same digit.
        let dot: Dot

        static func < (left: Self, right: Self) -> Bool { (left.digit, left.dot) < (right.digit, right.dot) }
    }

    public static var elementName: String { "position" }

    /// The distance between appended elements. 16 insertions fit into it before a position needs another step.
    private static let gap: Int64 = 1 << 16
    /// No sequence reaches these bounds, and no arithmetic overflows within them.
    private static let digits: ClosedRange<Int64> = -(1 << 61)...(1 << 61)

    private var steps: [Step] = []

    init(after left: SequencePosition?, before right: SequencePosition?, dot: Dot) {
        var (lows, highs) = ((left?.steps ?? [])[...], (right?.steps ?? [])[...])
        while let low = lows.popFirst() {
            let high = highs.popFirst()
            let room = high.map { ($0.digit - low.digit) / 2 } ?? Self.gap
            guard room < 1 else {
                steps.append(Step(digit: low.digit + min(room, Self.gap), dot: dot))
                return
            }
            steps.append(low)
            if low != high { highs = [] }
        }
        steps.append(Step(digit: highs.first.map { $0.digit - Self.gap } ?? 0, dot: dot))
    }

    public static func < (left: Self, right: Self) -> Bool { left.steps.lexicographicallyPrecedes(right.steps) }

    public init(decodingFrom reader: inout ByteReader) throws(ByteReader.Malformed) {
        for _ in 0..<(try reader.readCount()) {
            let digit = try reader.readVariable(Int64.self)
            try reader.require(Self.digits.contains(digit), "a digit of a position")
            let dot = Dot(
                replica: ReplicaID(rawValue: try reader.read()), counter: try reader.readVariable(UInt64.self))
            steps.append(Step(digit: digit, dot: dot))
        }
        try reader.require(!steps.isEmpty, "a position")
    }

    public func encode(into writer: inout ByteWriter) {
        writer.writeVariable(UInt64(steps.count))
        for step in steps {
            writer.writeVariable(step.digit)
            writer.write(step.dot.replica.rawValue)
            writer.writeVariable(step.dot.counter)
        }
    }
}
