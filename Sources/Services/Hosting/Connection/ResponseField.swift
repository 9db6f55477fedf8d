import ApusHTTP
import ApusObservability
import ApusPrimitives
import HTTPTypes

enum ResponseField {
    case plain, length, connection
    /// A field that is not allowed in HTTP/2 (RFC 9113, section 8.2.2).
    case hopByHop
    /// A field that is dropped, because the host writes its own.
    case replaced

    init(_ name: HTTPField.Name) {
        var name = name.canonicalName
        self = name.withUTF8 { name in
            let name = UnsafeRawBufferPointer(name)
            if name.isExactly("content-length") { return .length }
            if name.isExactly("connection") { return .connection }
            if name.isExactly("date") || name.isExactly("server") || name.isExactly("transfer-encoding") {
                return .replaced
            }
            return name.isExactly("keep-alive") || name.isExactly("upgrade") || name.isExactly("proxy-connection")
                ? .hopByHop : .plain
        }
    }
}

extension HTTPResponse.Status {
    var allowsBody: Bool { code >= 200 && code != 204 && code != 304 }
}

/// Caches the text of the `Date` response header, so that it is formatted only once a second.
struct DateText {
    private var date: HTTPDate?
    private var text = ""

    mutating func now() -> String {
        let now = HTTPDate.now
        if now != date { (date, text) = (now, now.description) }
        return text
    }
}
