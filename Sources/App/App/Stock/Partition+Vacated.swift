extension Partition {
    /// Whether the partition is being removed and serves no key any more, so that it must return whatever it has borrowed.
    public var isVacated: Bool { isBeingRemoved && !slots.values.contains(where: \.isServed) }
}
