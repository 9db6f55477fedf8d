/// An error in starting or running a healer.
package struct HealerError: Error, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }
}
