/// Why a `TelemetryStore` could not be opened, or did not take a batch.
public struct TelemetryStoreError: Error, CustomStringConvertible {
    public struct Code: Hashable, Sendable {
        private let name: String

        /// The folder cannot be made or read, is in use, or is of a later version; or a setting is out of range.
        public static let cannotOpen = Code(name: "cannot open")
        /// Too much waits for the disk. Nothing of the batch was kept; it may be sent again in a moment.
        public static let behind = Code(name: "behind")
        /// The store has stopped.
        public static let closed = Code(name: "closed")
    }

    public let code: Code
    public let message: String

    init(_ code: Code, _ message: String) { (self.code, self.message) = (code, message) }

    public var description: String { message }
}
