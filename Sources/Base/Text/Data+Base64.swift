package import Foundation

extension Data {
    /// The bytes in Base64 without padding.
    package var unpaddedBase64: String {
        String(decoding: base64EncodedData().prefix((count * 4 + 2) / 3), as: UTF8.self)
    }

    /// Decodes Base64 that has correct padding or none, and fails for any text that an encoder would not write.
    ///
    /// Foundation alone needs padding, and returns bytes for text such as `====` or `AQ=A`.
    package init?(strictBase64 text: some Collection<UInt8>) {
        var padded = Data(text)
        let padding = UInt8(ascii: "=")
        if padded.last != padding { padded.append(contentsOf: repeatElement(padding, count: -padded.count & 3)) }
        guard let bytes = Data(base64Encoded: padded), bytes.base64EncodedData() == padded else { return nil }
        self = bytes
    }
}
