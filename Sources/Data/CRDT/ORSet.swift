/// An observed-remove set: a removal undoes the insertions that it has seen, so a concurrent insertion wins.
public struct ORSet<Element: CRDTElement>: CRDT {
    public static var typeName: String { "ORSet<\(Element.elementName)>" }

    public var dots = DotStore<Element>()

    public init() {}

    public var elements: Set<Element> { Set(dots.alive.values) }

    /// Takes time linear in the size of the set, as do `insert` and `remove`.
    public func contains(_ element: Element) -> Bool { dots.alive.values.contains(element) }

    public mutating func insert(_ element: Element, at replica: ReplicaID) {
        remove(element)
        dots.add(element, at: replica)
    }

    public mutating func remove(_ element: Element) { dots.remove { $0 == element } }
}
