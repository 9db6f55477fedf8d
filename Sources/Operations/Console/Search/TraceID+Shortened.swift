package import ApusObservability

extension TraceContext.TraceID {
    /// Reads 1 to 32 hexadecimal digits, and adds the missing zeros in front, as Jaeger does. Tracers with IDs of 64 bits
    /// print 16 digits, and some leave out every leading zero.
    package init?(shortened text: String) {
        self.init(String(repeating: "0", count: max(0, 32 - text.utf8.count)) + text)
    }
}
