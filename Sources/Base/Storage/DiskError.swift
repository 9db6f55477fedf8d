#if canImport(Darwin)
    import Darwin
#elseif canImport(Musl)
    import Musl
#else
    import Glibc
#endif

package struct DiskError: Error, CustomStringConvertible {
    package static let sync = "sync"

    package let operation: String
    package let path: String
    package let number: Int32

    package init(operation: String, path: String, number: Int32) {
        self.operation = operation
        self.path = path
        self.number = number
    }

    /// Returns an `ENOSPC` error that no system call has reported.
    package static func full(_ operation: String, _ path: String) -> DiskError {
        DiskError(operation: operation, path: path, number: ENOSPC)
    }

    /// Whether the disk is merely full. A failed sync never counts, because written data may be lost.
    package var isFull: Bool { [ENOSPC, EDQUOT, EFBIG].contains(number) && operation != Self.sync }

    package var reason: String { String(cString: strerror(number)) }

    package var description: String { "\(operation) \(path): \(reason)" }
}
