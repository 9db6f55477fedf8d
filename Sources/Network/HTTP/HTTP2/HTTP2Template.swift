/// A registered list of fields that a connection sends repeatedly, such as `:status 200` with the content type. Its
/// block is encoded once and then copied.
package struct HTTP2Template: Hashable, Sendable {
    /// The maximum number of templates of one connection.
    package static let maxCount = 512

    let index: Int32
}

struct HTTP2TemplateState: Sendable {
    let fields: HTTP2Headers
    var block: [UInt8] = []
    /// The encoder generation for which `block` is valid.
    var generation: UInt32?
}
