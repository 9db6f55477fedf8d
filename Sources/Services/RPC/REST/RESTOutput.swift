import ApusPrimitives
import ApusText
package import HTTPTypes
package import Logging
package import NIOCore

/// Turns the output of a method into the status, the headers and the body of its REST response.
package final class RESTOutput: Sendable {
    package struct Message {
        package var status: HTTPResponse.Status
        package var fields: HTTPFields = HTTPFields()
        package var body: ByteBuffer?
    }

    /// The number of different mistakes of one method that are logged.
    private static let maxMistakes: Int = 16
    private static let jsonType: HTTPField = HTTPField(name: .contentType, value: "application/json")

    private let signature: RPCSignature
    private let defaultStatus: HTTPResponse.Status
    private let hasBody: Bool
    /// The request headers by which caches must distinguish the responses.
    private let vary: String
    private let loggedMistakes: Locked<Set<String>> = Locked([])

    package init(of signature: RPCSignature, _ output: any Decodable.Type) {
        self.signature = signature
        defaultStatus = HTTPResponse.Status(code: signature.statuses[0])
        hasBody = Self.bodyType(of: output) != nil
        vary = signature.headers.map(\.name).filter { !$0.lowercased().hasPrefix("if-") }.joined(separator: ", ")
    }

    /// Returns the type of the JSON that REST sends for an output, or nil if it sends none.
    static func bodyType(of output: any Decodable.Type) -> (any Decodable.Type)? {
        let body: any Decodable.Type = (output as? any AnyReply.Type)?.bodyType ?? output
        return body == NoContent.self ? nil : body
    }

    /// Returns whether a response with this status has the method's output.
    static func carriesBody(_ status: Int) -> Bool { status != 204 && status != 205 && !(300...399).contains(status) }

    /// - Parameter json: the encoded output.
    /// - Throws: `Problem` 500 for a `Reply` whose status cannot end a request.
    package func message(for json: ByteBuffer, to request: HTTPRequest, logger: @autoclosure () -> Logger) throws
        -> Message
    {
        if signature.returnsReply { return try message(forReply: json, to: request, logger()) }
        guard hasBody else { return Message(status: defaultStatus) }
        var fields = HTTPFields()
        fields.reserveCapacity(2)
        fields.append(Self.jsonType)
        fields.append(HTTPField(name: .contentLength, value: String(json.readableBytes)))
        return Message(status: defaultStatus, fields: fields, body: json)
    }

    @inline(never)
    private func message(forReply json: ByteBuffer, to request: HTTPRequest, _ logger: Logger) throws -> Message {
        let members: [InputMembers.Member] = JSONFragment(accepted: [UInt8](buffer: json)[...]).members
        func member(_ name: String) -> JSONFragment { members.first { $0.name == name }?.value ?? .null }
        let code: Int = Int(member("status").source) ?? defaultStatus.code
        let isRead: Bool = request.method == .get || request.method == .head
        if !signature.statuses.contains(code), code != 304 || !isRead {
            logOnce("a method replied with a status that it does not declare", "status", "\(code)", logger)
        }
        guard (200...599).contains(code) else { throw Problem.internalError() }

        var message = Message(status: HTTPResponse.Status(code: code))
        for header in try JSONCoding.decode([ReplyHeader].self, fromStored: Array(member("headers").bytes)) {
            guard let name = RESTHeader.field(named: header.name) else {
                logOnce("a method replied with a header that it cannot set", "header", header.name, logger)
                continue
            }
            message.fields.append(HTTPField(name: name, value: Self.escaped(header.value, isURL: name == .location)))
        }
        // A shared cache would give one user's cookie to others.
        if message.fields.contains(.setCookie), !message.fields.contains(.cacheControl) {
            message.fields[.cacheControl] = "no-store"
        }
        if isRead, !vary.isEmpty { message.fields.append(HTTPField(name: .vary, value: vary)) }
        if isRead, code == 200, let tag = message.fields[.eTag], let known = request.headerFields[.ifNoneMatch],
            Self.list(known, hasTag: tag)
        {
            message.status = .notModified
        }
        guard hasBody, Self.carriesBody(message.status.code) else { return message }
        if !message.fields.contains(.contentType) { message.fields.append(Self.jsonType) }
        message.body = ByteBuffer(bytes: member("body").bytes)
        return message
    }

    private func logOnce(_ mistake: Logger.Message, _ key: String, _ value: String, _ logger: Logger) {
        let value: String = Self.escaped(String(decoding: value.utf8.prefix(100), as: UTF8.self), isURL: false)
        guard loggedMistakes.withLock({ $0.count < Self.maxMistakes && $0.insert(key + value).inserted }) else {
            return
        }
        logger.error(mistake, metadata: ["method": "\(signature.name)", key: "\(value)"])
    }

    private static func escaped(_ value: String, isURL: Bool) -> String {
        URLCoding.escape(value) { byte in
            // Browsers read a backslash as a slash, so `/\host` would lead to another site.
            isURL ? (0x21...0x7E).contains(byte) && byte != UInt8(ascii: "\\") : (0x20...0x7E).contains(byte)
        }
    }

    /// Returns whether the value of `If-None-Match` matches an entity tag by weak comparison (RFC 9110, section 8.8.3.2).
    private static func list(_ list: String, hasTag tag: String) -> Bool {
        func opaque(_ tag: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
            tag.starts(with: "W/".utf8) ? tag.dropFirst(2) : tag
        }
        var isQuoted: Bool = false
        let candidates: [ArraySlice<UInt8>] = Array(list.utf8).split { byte in
            if byte == UInt8(ascii: "\"") { isQuoted.toggle() }
            return !isQuoted && ", \t".utf8.contains(byte)
        }
        let own: ArraySlice<UInt8> = opaque(ArraySlice(tag.utf8))
        return list == "*" || candidates.contains { opaque($0) == own }
    }
}
