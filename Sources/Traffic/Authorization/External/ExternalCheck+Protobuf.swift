import ApusPrimitives

/// The messages of `envoy.service.auth.v3.Authorization`, with the field numbers of Envoy's `external_auth.proto`,
/// `attribute_context.proto` and `base.proto`.
extension ExternalCheck {
    static func checkRequest(_ subject: Subject, headers: [Header]) -> [UInt8] {
        func peer(_ address: String, port: Int, principal: String?) -> WireMessage {
            let socket = WireMessage().with(2, address).with(3, number: port)
            return WireMessage().with(1, WireMessage().with(1, socket)).with(4, principal ?? "")
        }
        let request = subject.request
        var attributes = WireMessage()
            .with(1, peer(request.sourceAddress, port: 0, principal: request.principal))
            .with(2, peer(request.destinationAddress, port: request.port, principal: nil))
        if let http = request.http {
            let sent = Subject(request, scheme: subject.scheme, headers: headers)
            var message = WireMessage().with(2, http.method)
            for name in Set([":authority", ":method", ":path", ":scheme"] + headers.map(\.name)).sorted() {
                message = message.with(3, WireMessage().with(1, name).with(2, sent.header(name) ?? ""))
            }
            let size = subject.header("content-length").flatMap { Int($0) } ?? -1
            message = message.with(4, http.path).with(5, http.host).with(6, subject.scheme).with(9, number: size)
                .with(11, String(decoding: subject.body, as: UTF8.self)).with(12, bytes: subject.body)
            attributes = attributes.with(4, WireMessage().with(2, message))
        }
        return WireMessage().with(1, attributes).bytes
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

/// A Protocol Buffers message, or the content of a string field, that is read and written by field numbers.
private struct WireMessage {
    var bytes: [UInt8] = []

    var text: String { String(decoding: bytes, as: UTF8.self) }

    func with(_ field: UInt64, _ text: String) -> Self { with(field, bytes: Array(text.utf8)) }
    func with(_ field: UInt64, _ message: Self) -> Self { with(field, bytes: message.bytes) }

    func with(_ field: UInt64, bytes content: [UInt8]) -> Self {
        var writer = ByteWriter()
        writer.writeVariable(field << 3 | 2)
        writer.write(Bytes(content))
        return Self(bytes: bytes + writer.bytes)
    }

    func with(_ field: UInt64, number: Int) -> Self {
        var writer = ByteWriter()
        writer.writeVariable(field << 3)
        writer.writeVariable(UInt64(bitPattern: Int64(number)))
        return Self(bytes: bytes + writer.bytes)
    }

    func number(_ field: UInt64) throws -> UInt64 { try values(field).numbers.last ?? 0 }
    func messages(_ field: UInt64) throws -> [Self] { try values(field).messages }
    /// Returns a nested message. Repeated occurrences are merged, and a missing field yields an empty message.
    func message(_ field: UInt64) throws -> Self { Self(bytes: try messages(field).flatMap(\.bytes)) }

    private func values(_ field: UInt64) throws -> (numbers: [UInt64], messages: [Self]) {
        var reader = ByteReader(bytes)
        var found: (numbers: [UInt64], messages: [Self]) = ([], [])
        while reader.remaining > 0 {
            let tag = try reader.readVariable(UInt64.self)
            switch tag & 7 {
            case 0:
                let number = try reader.readVariable(UInt64.self)
                if tag >> 3 == field { found.numbers.append(number) }
            case 2:
                let content = try reader.readBytes()
                if tag >> 3 == field { found.messages.append(Self(bytes: content.array)) }
            case 1, 5: _ = try reader.read(raw: tag & 7 == 1 ? 8 : 4)
            default: throw ByteReader.Malformed(offset: reader.offset, expected: "a field")
            }
        }
        return found
    }
}
