/// Why a `TelemetryStore` could not be opened, or did not take a batch.
package struct TelemetryStoreError: Error, CustomStringConvertible {
    package struct Code: Hashable, Sendable {
        private let name: String

        /// The directory cannot be created or read, is in use, or has a later format; or a setting is out of range.
        package static let cannotOpen = Code(name: "cannot open")
        /// Too many records wait for the disk. Nothing of the batch was stored, and it can be retried shortly.
        package static let behind = Code(name: "behind")
        /// The store has stopped.
        package static let closed = Code(name: "closed")
    }

    package let code: Code
    package let message: String

    init(_ code: Code, _ message: String) { (self.code, self.message) = (code, message) }

    package var description: String { message }
}
