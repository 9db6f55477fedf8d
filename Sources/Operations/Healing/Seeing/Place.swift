/// A service, or one instance of it.
package struct Place: Hashable, Comparable, Codable, Sendable, CustomStringConvertible {
    package var service: String
    /// The instance's name; nil for the whole service, or if the telemetry does not distinguish its instances.
    package var instance: String?

    package init(_ service: String, _ instance: String? = nil) { (self.service, self.instance) = (service, instance) }

    package var description: String { instance ?? service }

    package static func < (left: Self, right: Self) -> Bool {
        (left.service, left.instance ?? "") < (right.service, right.instance ?? "")
    }
}
