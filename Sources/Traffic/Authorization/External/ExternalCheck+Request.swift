import ApusPatterns

extension ExternalCheck {
    package typealias Header = MeshVerdict.Admission.Header

    /// The request or connection that an authorization service is asked about.
    package struct Subject: Sendable {
        /// The request. Headers are read from `headers`, not from its `header` closure.
        package let request: MeshRequest
        package let scheme: String
        /// The request headers, with lowercase names.
        package let headers: [Header]
        package var body: [UInt8] = []
        /// Whether `body` is truncated.
        package var isPartial: Bool = false

        package init(_ request: MeshRequest, scheme: String, headers: [Header]) {
            self.request = request
            self.scheme = scheme
            self.headers = headers
        }

        package var url: String { "\(scheme)://\(request.http?.host ?? "")\(request.http?.path ?? "")" }

        func header(_ name: String) -> String? {
            switch name {
            case "host", ":authority": return request.http?.host
            case ":method": return request.http?.method
            case ":path": return request.http?.path
            case ":scheme", "x-forwarded-proto": return scheme
            default:
                let values = headers.filter { $0.name == name }.map(\.value)
                return values.isEmpty ? nil : values.joined(separator: name == "cookie" ? "; " : ",")
            }
        }
    }

    package struct Message: Sendable {
        package var method: String
        package var target: String
        /// The `Host` header; nil uses the address of the service.
        package var host: String?
        package var headers: [Header]
        /// With `envoyGRPC`, a `CheckRequest` without gRPC's framing.
        package var body: [UInt8]
    }

    /// Conditional and range headers, which would make the service respond with 304, 206 or 412 instead of a decision.
    private static let conditions: [String] = ["if-*", "range"]

    /// Returns nil for a subject that this protocol cannot describe faithfully, which must be rejected.
    package func message(about subject: Subject) -> Message? {
        var headers = subject.headers.filter { sends($0.name) }
        func set(_ name: String, _ value: String) {
            headers.removeAll { $0.name.replacing("_", with: "-") == name }
            headers.append(Header(name: name, value: value))
        }
        if sends("x-forwarded-proto") { set("x-forwarded-proto", subject.scheme) }
        for (name, value) in addedHeaders.sorted(by: <) {
            let expanded: String? = if case .envoyHTTP = style { Self.expand(value, subject.header) } else { nil }
            set(name.lowercased(), expanded ?? value)
        }
        if maxBodyBytes > 0 { set("x-envoy-auth-partial-body", "\(subject.isPartial)") }
        switch (style, subject.request.http) {
        case (.envoyGRPC, _):
            return Message(
                method: "POST", target: "/envoy.service.auth.v3.Authorization/Check", headers: [],
                body: Self.checkRequest(subject, headers: headers))
        case (.forwardAuth(let path), let http?):
            let described: KeyValuePairs<String, String> = [
                "x-forwarded-method": http.method, "x-forwarded-proto": subject.scheme, "x-forwarded-host": http.host,
                "x-forwarded-uri": http.path, "x-original-method": http.method, "x-original-uri": http.path,
                "x-original-url": subject.url,
            ]
            for (name, value) in described { set(name, value) }
            return Message(
                method: subject.body.isEmpty ? "GET" : "POST", target: path.isEmpty ? "/" : path, headers: headers,
                body: subject.body)
        case (.envoyHTTP(let prefix), let http?):
            // The service could resolve `..`, and so leave the prefix or check a different path than the one served.
            let path = PathReadings.decoded(Array(http.path.utf8.prefix { $0 != UInt8(ascii: "?") }))
            let climbs = PathReadings.segments(path).contains { $0.prefix { $0 != UInt8(ascii: ";") } == [.dot, .dot] }
            guard http.method != "CONNECT", path.first == .slash, !climbs else { return nil }
            // The prefix keeps its trailing slash, as in Envoy: Authelia appends what follows its prefix to the host.
            return Message(
                method: http.method, target: (prefix == "/" ? "" : prefix) + http.path, host: http.host,
                headers: headers, body: subject.body)
        case (_, nil): return nil
        }
    }

    private func sends(_ name: String) -> Bool {
        guard !Self.framing.contains(name) else { return false }
        if Self.list(requestHeaders.filter { $0 != "*" }, has: name) { return true }
        return requestHeaders.contains("*") && !reserves(name)
            && (style == .envoyGRPC || !Self.list(Self.conditions, has: name))
    }
}
