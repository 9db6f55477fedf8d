import ApusHTTP
import ApusPrimitives
import NIOCore

extension RequestHead {
    /// Returns the key for consistent hashing: the first value of the header `name` (in any case), or the path if none.
    func routingKey(_ name: String?) -> Bytes {
        bytes.withUnsafeReadableBytes { bytes in
            guard var name else { return Bytes(Array(bytes[path])) }
            let value = name.withUTF8 { name in
                fields.first { bytes[$0.name].isSameText(as: UnsafeRawBufferPointer(name)) }?.value
            }
            return Bytes(Array(bytes[value ?? path]))
        }
    }
}
