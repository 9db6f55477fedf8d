import ApusHTTP
import ApusPrimitives
import NIOCore

extension RequestHead {
    /// Returns the key for consistent hashing: the value of the first header called `name`, or else the path.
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
