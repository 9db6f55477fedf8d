/// Why a file cannot be read as a bbolt database.
package struct BoltError: Error, CustomStringConvertible {
    package let description: String

    init(_ description: String) {
        self.description = description
    }
}
