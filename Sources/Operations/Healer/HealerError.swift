/// Why a healer cannot start, or could not do something.
public struct HealerError: Error, CustomStringConvertible {
    public let description: String

    init(_ description: String) { self.description = description }
}
