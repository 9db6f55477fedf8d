package import ApusPrimitives
package import Foundation

extension Bytes {
    /// Copies a protobuf `bytes` field.
    package init(_ data: Data) {
        self.init(data.isEmpty ? [] : [UInt8](data))
    }

    /// The bytes as a protobuf `bytes` field.
    package var data: Data { Data(array) }
}
