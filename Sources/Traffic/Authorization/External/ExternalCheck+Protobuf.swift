import ApusPrimitives

/// The messages of `envoy.service.auth.v3.Authorization`, with the field numbers of Envoy's `external_auth.proto`,
/// `attribute_context.proto` and `base.proto`.
extension ExternalCheck {
    static func checkRequest(_ subject: Subject, headers: [Header]) -> [UInt8] {
        func peer(_ address: String, port: Int, principal: String?, to peer: inout ProtobufBuilder) {
            peer.message(1) { wrapper in
                wrapper.message(1) { socket in
                    socket.string(2, address)
                    socket.varint(3, UInt64(truncatingIfNeeded: port))
                }
            }
            peer.string(4, principal ?? "")
        }
        let request = subject.request
        func attributes(to attributes: inout ProtobufBuilder) {
            attributes.message(1) { peer(request.sourceAddress, port: 0, principal: request.principal, to: &$0) }
            attributes.message(2) { peer(request.destinationAddress, port: request.port, principal: nil, to: &$0) }
            guard let http = request.http else { return }
            let sent = Subject(request, scheme: subject.scheme, headers: headers)
            let size: Int = subject.header("content-length").flatMap { Int($0) } ?? -1
            attributes.message(4) { wrapper in
                wrapper.message(2) { message in
                    message.string(2, http.method)
                    for name in Set([":authority", ":method", ":path", ":scheme"] + headers.map(\.name)).sorted() {
                        message.message(3) { entry in
                            entry.string(1, name)
                            entry.string(2, sent.header(name) ?? "")
                        }
                    }
                    message.string(4, http.path)
                    message.string(5, http.host)
                    message.string(6, subject.scheme)
                    message.varint(9, UInt64(truncatingIfNeeded: size))
                    message.string(11, String(decoding: subject.body, as: UTF8.self))
                    message.bytes(12, subject.body)
                }
            }
        }
        return ProtobufBuilder.bytes { $0.message(1, attributes) }
    }

    /// Returns the decision in a `CheckResponse`, or nil if it is malformed.
    package func decision(checkResponse: [UInt8], about subject: Subject) -> ExternalDecision? {
        try? decision(WireMessage(bytes: checkResponse), about: subject)
    }

    private func decision(_ response: WireMessage, about subject: Subject) throws -> ExternalDecision {
        // An error response is never an allow, even if the service omitted the non-OK status that Envoy requires.
        guard try response.messages(5).isEmpty else {
            return .error(try Self.reply(response.message(5), defaultStatus: statusOnError))
        }
        guard try response.message(1).number(1) == 0 else {
            return .deny(try Self.reply(response.message(2), defaultStatus: 403))
        }
        let allowed = try response.message(3)
        // The default `append_action` cannot be distinguished from none. Use `.set`: appending keeps a forged header.
        let changes = try Self.changes(allowed.messages(2), defaultAction: .set)
        let own: [Header] = subject.headers.filter { header in
            changes.contains { $0.header.name == header.name } && !reserves(header.name)
        }
        let (replaced, added) = changes.resolved { name in own.contains { $0.name == name } }
        var grant = ExternalGrant()
        grant.removed = added.flatMap { [$0.name, $0.name.replacing("-", with: "_")] }
        let kept: [Header] = own.filter { grant.removed.contains($0.name) && !replaced.contains($0.name) }
        grant.added = kept + added
        var removal = ExternalGrant()
        removal.removed = try allowed.messages(5).map { $0.text.lowercased() }
        removal.clientChanges = try Self.changes(allowed.messages(6), defaultAction: .append)
        grant.merge(removal)
        // The request is allowed only with all the changes, so a change that cannot be applied fails the request.
        guard try (allowed.messages(7) + allowed.messages(8)).isEmpty,
            (grant.added + grant.clientChanges.map(\.header)).allSatisfy(Self.isValid)
        else {
            let text = "The authorization service sets an invalid header, or changes the query, which is not supported."
            return .deny(ExternalResponse(status: 500, headers: [], body: Array(text.utf8)))
        }
        return .allow(grant)
    }

    /// Reads a `DeniedHttpResponse`. There are no existing headers to merge with, so the actions do not matter.
    private static func reply(_ message: WireMessage, defaultStatus: Int) throws -> ExternalResponse {
        let status = Int(clamping: try message.message(1).number(1))
        return ExternalResponse(
            status: (200...599).contains(status) ? status : defaultStatus,
            headers: try changes(message.messages(2), defaultAction: .append).map(\.header).filter(isValid),
            body: try message.message(3).bytes)
    }

    /// Reads `HeaderValueOption`s. The deprecated `append` takes precedence over `append_action`.
    private static func changes(_ options: [WireMessage], defaultAction: ExternalHeaderChange.Action) throws
        -> [ExternalHeaderChange]
    {
        try options.compactMap { option -> ExternalHeaderChange? in
            let field = try option.message(1)
            let name = try field.message(1).text.lowercased()
            guard !name.hasPrefix(":"), !framing.contains(name) else { return nil }
            let header = Header(name: name, value: try field.message(2).text + field.message(3).text)
            if let append = try option.messages(2).last {
                return ExternalHeaderChange(header: header, action: try append.number(1) == 0 ? .set : .append)
            }
            let actions: [UInt64: ExternalHeaderChange.Action] = [
                0: defaultAction, 1: .addIfAbsent, 3: .replaceIfPresent,
            ]
            return ExternalHeaderChange(header: header, action: actions[try option.number(3)] ?? .set)
        }
    }
}

/// A Protocol Buffers message, or the content of a string field, that is read by field numbers.
private struct WireMessage {
    let bytes: [UInt8]

    var text: String { String(decoding: bytes, as: UTF8.self) }

    func number(_ field: Int) throws -> UInt64 { try values(field).numbers.last ?? 0 }
    func messages(_ field: Int) throws -> [Self] { try values(field).messages }
    /// Returns a nested message. Repeated occurrences are merged, and a missing field yields an empty message.
    func message(_ field: Int) throws -> Self { Self(bytes: try messages(field).flatMap(\.bytes)) }

    private func values(_ field: Int) throws -> (numbers: [UInt64], messages: [Self]) {
        try bytes.withUnsafeBytes { raw in
            var scanner = ProtobufScanner(raw)
            var found: (numbers: [UInt64], messages: [Self]) = ([], [])
            while let next = try scanner.next() {
                guard next.number == field else { continue }
                // Any other wire type throws, because a status that is skipped would allow the request.
                if next.wireType == 0 {
                    found.numbers.append(next.bits)
                } else {
                    found.messages.append(Self(bytes: Array(try next.content())))
                }
            }
            return found
        }
    }
}
