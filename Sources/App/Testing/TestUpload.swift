/// The body of a request in a test, with its content type.
public struct TestUpload: Sendable {
    let bytes: [UInt8]
    let contentType: String

    /// Bytes that are sent as they are.
    public static func raw(_ bytes: some Sequence<UInt8>, contentType: String = "application/octet-stream") -> Self {
        TestUpload(bytes: Array(bytes), contentType: contentType)
    }

    /// The body of a form without files, as a browser posts it. A name may occur several times.
    public static func form(_ fields: KeyValuePairs<String, String>) -> Self {
        raw(FormFields.encoded(fields).utf8, contentType: "application/x-www-form-urlencoded")
    }

    /// A `multipart/form-data` body as a browser sends it, with the text fields before the files.
    public static func multipart(
        fields: KeyValuePairs<String, String> = [:], files: [(name: String, fileName: String, content: TestUpload)] = []
    ) -> Self {
        let boundary: String = "ApusTestBoundary7MA4YWxkTrZu0gW"
        func quoted(_ text: String) -> String {
            let escapes: [Unicode.Scalar: String] = ["\"": "%22", "\r": "%0D", "\n": "%0A", "\\": "\\\\"]
            return "\"\(text.unicodeScalars.map { escapes[$0] ?? String($0) }.joined())\""
        }
        func head(_ name: String) -> String { "--\(boundary)\r\nContent-Disposition: form-data; name=\(quoted(name))" }
        var bytes: [UInt8] = Array(fields.map { "\(head($0.key))\r\n\r\n\($0.value)\r\n" }.joined().utf8)
        for (name, fileName, content) in files {
            bytes += "\(head(name)); filename=\(quoted(fileName))\r\nContent-Type: \(content.contentType)\r\n\r\n".utf8
            bytes += content.bytes + [0x0D, 0x0A]
        }
        bytes += "--\(boundary)--\r\n".utf8
        return TestUpload(bytes: bytes, contentType: "multipart/form-data; boundary=\(boundary)")
    }

    static func json(_ text: String) -> Self { raw(text.utf8, contentType: "application/json") }
}
