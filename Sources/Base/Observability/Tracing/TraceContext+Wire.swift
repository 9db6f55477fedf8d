extension TraceContext {
    /// The names of the header fields, in lower case.
    package static let parentHeader = "traceparent"
    package static let stateHeader = "tracestate"

    /// Parses `version-traceid-parentid-flags` by section 3.2 of the specification: it accepts only lower-case digits,
    /// rejects version `ff` and all-zero IDs, and reads the first four fields of a future version.
    public init?(traceparent: String, tracestate: [String] = []) {
        var traceparent = traceparent
        guard let span = traceparent.withUTF8({ TraceContext(traceparent: $0, tracestate: tracestate) }) else {
            return nil
        }
        self = span
    }

    private init?(traceparent text: UnsafeBufferPointer<UInt8>, tracestate: [String]) {
        guard text.count >= Self.length, text[2] == Self.dash, text[35] == Self.dash, text[52] == Self.dash,
            let version = Hex.value(text[0..<2]), version != 0xFF,
            let high = Hex.value(text[3..<19]), let low = Hex.value(text[19..<35]),
            let traceID = TraceID(high: high, low: low),
            let span = Hex.value(text[36..<52]), let spanID = SpanID(span),
            let flags = Hex.value(text[53..<55])
        else { return nil }
        // Version 00 ends here; a later one may continue after another dash.
        guard text.count == Self.length || (version > 0 && text[Self.length] == Self.dash) else { return nil }
        self.init(
            traceID: traceID, spanID: spanID, isSampled: flags & 1 != 0, isRandom: flags & 2 != 0,
            traceState: tracestate.isEmpty ? nil : TraceState(headers: tracestate))
    }

    /// The header value to send: always version 00, with only the sampled and random flags.
    public var traceparent: String {
        String(unsafeUninitializedCapacity: Self.length) { text in
            text.initialize(repeating: Self.dash)
            Hex.write(0, to: text[0..<2])
            Hex.write(traceID.high, to: text[3..<19])
            Hex.write(traceID.low, to: text[19..<35])
            Hex.write(spanID.value, to: text[36..<52])
            Hex.write((isSampled ? 1 : 0) + (isRandom ? 2 : 0), to: text[53..<55])
            return Self.length
        }
    }

    private static let length = 55
    private static let dash = UInt8(ascii: "-")
}

enum Hex {
    /// Returns sixteen lower-case digits.
    static func string(_ value: UInt64) -> String {
        String(unsafeUninitializedCapacity: 16) { text in
            write(value, to: text[0..<16])
            return 16
        }
    }

    /// Fills `text` with the last lower-case digits of `value`.
    static func write(_ value: UInt64, to text: Slice<UnsafeMutableBufferPointer<UInt8>>) {
        var rest = value
        for index in text.indices.reversed() {
            let digit = UInt8(rest & 0xF)
            text.base[index] = digit < 10 ? UInt8(ascii: "0") + digit : UInt8(ascii: "a") + digit - 10
            rest >>= 4
        }
    }

    /// Parses at most sixteen lower-case digits. Returns nil for any other character.
    static func value(_ text: some Sequence<UInt8>) -> UInt64? {
        var value: UInt64 = 0
        for byte in text {
            switch byte {
            case UInt8(ascii: "0")...UInt8(ascii: "9"): value = value << 4 | UInt64(byte - UInt8(ascii: "0"))
            case UInt8(ascii: "a")...UInt8(ascii: "f"): value = value << 4 | UInt64(byte - UInt8(ascii: "a") + 10)
            default: return nil
            }
        }
        return value
    }
}
