/// A list that replicas edit concurrently. Elements keep their order everywhere, and removals leave no tombstones.
///
/// Runs that two replicas concurrently insert at the same position may interleave.
public struct ORSequence<Element: CRDTElement>: CRDT {
    public static var typeName: String { "ORSequence<\(Element.elementName)>" }

    public var dots = DotStore<Labelled<SequencePosition, Element>>()

    public init() {}

    /// The elements in order. Each access sorts them, as do `insert` and `remove`.
    public var elements: [Element] { ordered.map(\.value.element) }

    public var count: Int { dots.alive.count }

    /// - Parameter index: 0...`count`.
    public mutating func insert(contentsOf elements: some Sequence<Element>, before index: Int, at replica: ReplicaID) {
        precondition((0...count).contains(index), "index \(index) is outside a sequence of \(count)")
        let positions = ordered.map(\.value.label)
        var left = index > 0 ? positions[index - 1] : nil
        for element in elements {
            let position = SequencePosition(
                after: left, before: index < positions.count ? positions[index] : nil,
                dot: dots.context.next(of: replica))
            dots.add(Labelled(position, element), at: replica)
            left = position
        }
    }

    /// - Parameter indices: within 0..<`count`.
    public mutating func remove(_ indices: Range<Int>) {
        for (dot, _) in ordered[indices] { dots.alive[dot] = nil }
    }

    private var ordered: [(key: Dot, value: Labelled<SequencePosition, Element>)] {
        dots.alive.sorted { ($0.value.label, $0.key) < ($1.value.label, $1.key) }
    }
}
