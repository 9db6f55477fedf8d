/// Translates the errors of the system, SwiftNIO, its TLS library, the HTTP client and Foundation into plain words.
///
/// It reads their descriptions instead of their types, because they are usually nested in the text of another error by
/// the time that they are shown, and because cores cannot import those libraries. `ErrorTextTests` has real errors of
/// each library, and so fails when one changes its wording.
package enum ErrorText {
    /// The rest of a longer text stays as it is, which bounds the work.
    package static let maxBytes: Int = 4_096

    private static let closedConnection: Set<String> = [
        "I/O on closed channel", "Already closed", "End of file", "uncleanShutdown",
    ]
    private static let httpErrors: [String: String] = [
        "deadlineExceeded": "no response in time", "readTimeout": "no response in time",
        "connectTimeout": "no connection in time", "getConnectionFromPoolTimeout": "no free connection in time",
        "remoteConnectionClosed": "the server closed the connection",
    ]
    private static let tlsErrors: [String: String] = [
        "CERTIFICATE_VERIFY_FAILED": "the peer's certificate is not trusted",
        "WRONG_VERSION_NUMBER": "the peer does not speak TLS", "HTTP_REQUEST": "the peer does not speak TLS",
        "TLSV1_ALERT_UNKNOWN_CA": "the peer does not trust this certificate",
        "TLSV1_ALERT_CERTIFICATE_REQUIRED": "the peer requires a client certificate",
    ]

    /// Returns the description of an error, with the address or the file if the error has one.
    package static func describe(_ error: any Error) -> String { translate("\(error)") }

    /// Returns the description of an error for a message that already names the address or the file.
    package static func reason(_ error: any Error) -> String {
        let text: String = translate("\(error)", namesPlaces: false)
        guard "\(type(of: error))" == "IOError", let colon = text.ranges(of: ": ").last else { return text }
        return String(text[colon.upperBound...])
    }

    /// Returns a text in which the descriptions of those libraries' errors are replaced. The rest is unchanged.
    package static func translate(_ text: String) -> String { translate(text, namesPlaces: true) }

    private static func translate(_ original: String, namesPlaces: Bool) -> String {
        if closedConnection.contains(original) { return "the connection was closed" }
        var text: ArraySlice<UInt8> = ArraySlice(original.utf8.prefix(maxBytes))
        // This goes first, because NIO prints a parenthesis here that it has not opened.
        if text.rewrite(after: ") (errno: ", { $0.take(through: ")").map { _ in "" } }) {
            text.rewrite(after: "connection reset (error set): ") { _ in "" }
            text.removeFunctionNames()
        }
        text.rewrite(after: "Connection errors: ") { connectionFailure(&$0, namesAddress: namesPlaces) }
        text.rewrite(after: "DNS error: SocketAddressError.") { _ in "SocketAddressError." }
        text.rewrite(after: "SocketAddressError.UnknownHost: ") { unknownHost(&$0, namesHost: namesPlaces) }
        text.rewrite(after: "Error Domain=") { fileFailure(&$0, namesFile: namesPlaces) }
        text.rewrite(after: "handshakeFailed(") { $0.takeGroup().map { "the TLS handshake failed: \(tlsReason($0))" } }
        text.rewrite(after: "sslError(") { $0.takeGroup().map { "TLS failed: \(tlsReason($0))" } }
        text.rewrite(after: "NIOSSLExtraError.") { words(of: $0.takeName()) }
        text.rewrite(after: "HTTPClientError.") { rest in
            let name: String = rest.takeName()
            // The values can be headers with secrets.
            if rest.skip("(") { _ = rest.takeGroup() }
            return httpErrors[name] ?? words(of: name)
        }
        text.rewrite(after: "NIOTooManyBytesError(") { $0.takeGroup().map { _ in "the body is too long" } }
        text.rewrite(after: "CancellationError()") { _ in "the operation was cancelled" }
        return (text + original.utf8.dropFirst(maxBytes)).text
    }

    /// NIO lists each address of a host that it has tried. The first one stands for all.
    private static func connectionFailure(_ rest: inout ArraySlice<UInt8>, namesAddress: Bool) -> String? {
        guard rest.skip("SingleConnectionFailure("), var attempt = rest.takeGroup(), attempt.take(through: "]") != nil
        else { return nil }
        while rest.skip(", SingleConnectionFailure(") { _ = rest.takeGroup() }
        guard var target = attempt.take(through: ", error: ") else { return nil }
        let name: String? = target.take(through: "/")?.text
        guard var address = HostPort(target.text) else { return nil }
        if let name, !name.isEmpty { address.host = name }
        return namesAddress ? "cannot connect to \(address): \(attempt.text)" : attempt.text
    }

    private static func unknownHost(_ rest: inout ArraySlice<UInt8>, namesHost: Bool) -> String? {
        guard let reason = rest.take(through: " (error "), rest.take(through: " for host ") != nil,
            let host = rest.take(through: ", port ")
        else { return nil }
        _ = rest.takeName()
        return namesHost ? "cannot resolve \(host.text): \(reason.text)" : reason.text
    }

    /// Prefers the system's reason, because Foundation's own is vague or missing.
    private static func fileFailure(_ rest: inout ArraySlice<UInt8>, namesFile: Bool) -> String? {
        guard rest.take(through: " \"") != nil, var reason = rest.take(through: "\"")?.text else { return nil }
        var path: String?
        if rest.skip("UserInfo={") || rest.skip(" UserInfo={"), let details = rest.takeGroup("{", "}") {
            var (cause, file): (ArraySlice<UInt8>, ArraySlice<UInt8>) = (details, details)
            if cause.take(through: "NSPOSIXErrorDomain") != nil, cause.take(through: "\"") != nil {
                reason = cause.take(through: "\"")?.text ?? reason
            }
            if namesFile, file.take(through: "NSFilePath=") != nil { path = (file.take(through: ", NS") ?? file).text }
        }
        return reason == "(null)" ? nil : path.map { "\($0): \(reason)" } ?? reason
    }

    /// Keeps BoringSSL's name for the reason, which operators search for and some callers compare.
    private static func tlsReason(_ details: ArraySlice<UInt8>) -> String {
        var rest: ArraySlice<UInt8> = details
        if rest.take(through: "EOF during handshake") != nil { return "the peer closed the connection" }
        guard rest.take(through: "OPENSSL_internal:") != nil else { return details.text }
        let name: String = rest.takeName()
        return tlsErrors[name].map { "\($0) (\(name))" } ?? name
    }

    /// Returns `invalid header` for `invalidHeader`, and keeps abbreviations such as `URL`.
    private static func words(of name: String) -> String {
        var words: [String] = []
        for letter in name {
            if words.isEmpty || (letter.isUppercase && words.last?.last?.isLowercase == true) { words.append("") }
            words[words.count - 1].append(letter)
        }
        return words.map { $0.count(where: \.isUppercase) > 1 ? $0 : $0.lowercased() }.joined(separator: " ")
    }
}

extension ArraySlice<UInt8> {
    fileprivate var text: String { String(decoding: self, as: UTF8.self) }

    /// Replaces each `marker`, and what `read` consumes after it, unless `read` returns nil.
    ///
    /// - Returns: whether the marker occurs.
    @discardableResult
    fileprivate mutating func rewrite(after marker: String, _ read: (inout Self) -> String?) -> Bool {
        var done: [UInt8] = []
        var isFound: Bool = false
        while let before = take(through: marker) {
            var rest: Self = self
            let replacement: String? = read(&rest)
            if replacement != nil { self = rest }
            done += before
            done += (replacement ?? marker).utf8
            isFound = true
        }
        if isFound { self = Self(done) + self }
        return isFound
    }

    /// Removes names such as `bind(descriptor:ptr:bytes:): `.
    fileprivate mutating func removeFunctionNames() {
        var done: Self = []
        while let before = take(through: ":): ") {
            let labels: Int = before.reversed().prefix { Self.isInName($0) || $0 == UInt8(ascii: ":") }.count
            let head: Self = before.dropLast(labels + 1)
            done += head.dropLast(head.reversed().prefix(while: Self.isInName).count)
        }
        self = done + self
    }

    /// Consumes the bytes up to the end of `marker`, and returns those before it. Consumes nothing if it is missing.
    fileprivate mutating func take(through marker: String) -> Self? {
        let first: UInt8? = marker.utf8.first
        guard let start = indices.first(where: { self[$0] == first && self[$0...].starts(with: marker.utf8) }) else {
            return nil
        }
        defer { self = self[(start + marker.utf8.count)...] }
        return self[..<start]
    }

    fileprivate mutating func skip(_ prefix: String) -> Bool {
        guard starts(with: prefix.utf8) else { return false }
        removeFirst(prefix.utf8.count)
        return true
    }

    /// Consumes the rest of a bracket that is already open, and returns its content.
    fileprivate mutating func takeGroup(_ open: Unicode.Scalar = "(", _ close: Unicode.Scalar = ")") -> Self? {
        var depth: Int = 1
        for index in indices {
            depth += self[index] == UInt8(ascii: open) ? 1 : self[index] == UInt8(ascii: close) ? -1 : 0
            guard depth == 0 else { continue }
            defer { self = self[(index + 1)...] }
            return self[..<index]
        }
        return nil
    }

    fileprivate mutating func takeName() -> String {
        let name: Self = prefix(while: Self.isInName)
        removeFirst(name.count)
        return name.text
    }

    private static func isInName(_ byte: UInt8) -> Bool {
        (byte | 32) &- 97 < 26 || byte &- 48 < 10 || byte == UInt8(ascii: "_")
    }
}
