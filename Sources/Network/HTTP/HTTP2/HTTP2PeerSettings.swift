/// The peer's settings (RFC 9113, section 6.5.2), at their initial values until it sends others.
package struct HTTP2PeerSettings: Hashable, Sendable {
    /// Bytes of the table with which our fields may be compressed.
    package internal(set) var headerTableSize = 4_096
    /// The maximum number of streams that we may have open; `initialStreams` until the peer's first SETTINGS.
    package internal(set) var maxConcurrentStreams = Self.initialStreams
    /// The send window of a new stream, in bytes.
    package internal(set) var initialWindowSize = 65_535
    /// The largest frame that we may send.
    package internal(set) var maxFrameSize = 16_384
    /// The largest field list that the peer accepts, in bytes; nil if it announced no limit.
    package internal(set) var maxHeaderListSize: Int?

    /// The lowest stream limit that RFC 9113 recommends.
    package static let initialStreams = 100
}

enum HTTP2Setting {
    static let headerTableSize: UInt16 = 0x1
    static let enablePush: UInt16 = 0x2
    static let maxConcurrentStreams: UInt16 = 0x3
    static let initialWindowSize: UInt16 = 0x4
    static let maxFrameSize: UInt16 = 0x5
    static let maxHeaderListSize: UInt16 = 0x6

    /// The largest value of a window (RFC 9113, section 6.9.1).
    static let maxWindow = 0x7FFF_FFFF
    static let defaultWindow = 65_535
    static let frameSizes = 16_384...0xFF_FFFF
}
