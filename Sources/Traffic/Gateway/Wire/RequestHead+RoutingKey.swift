import ApusHTTP
import ApusPrimitives
import NIOCore

extension RequestHead {
    /// What decides the instance: the value of the first header called `name`, in any case; the path when there is none.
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
