import Foundation
import NIOCore

/// Builds the input of a method from the path, headers, query and body of a request. A member that the input has
/// is never dropped: it is read, or the request gets 422.
struct RESTInput: Sendable {
    private typealias Member = InputMembers.Member

    private let known: InputMembers
    /// The name of an input that has no members, such as a number or a list. It is read like the only member of a struct.
    private let valueName: String?
    private let pathMembers: [String]
    private let headers: [RESTHeader]
    private let plainReader: PlainRequestReader?
    private let usesQuery: Bool
    /// Whether the input has, or may have, members that neither the path nor a header carries.
    private let extendsBeyondPath: Bool
    /// Whether the query is checked like a body. That of a GET may come from a link with further parameters, or from
    /// a form, whose blank fields a method can choose to ignore. To skip a parameter of a DELETE could delete more than was meant.
    private let isQueryStrict: Bool

    init(_ type: any Decodable.Type, route: RPCRoute) {
        let members = InputMembers(of: type)
        let names: [String] = route.members
        switch members.schema {
        case .structure, .dictionary, .reference, nil:
            known = members
            valueName = nil
        case let schema?:
            let name: String = names.first ?? RESTValue.name
            known = InputMembers(name: name, schema: schema)
            valueName = name
        }
        if case .structure(let structure)? = known.schema {
            let placed: [String] = names + route.headers.map(\.member)
            extendsBeyondPath = structure.fields.contains { !placed.contains($0.name) }
            plainReader = valueName == nil ? PlainRequestReader(structure, route: route) : nil
        } else {
            extendsBeyondPath = true
            plainReader = nil
        }
        headers = route.headers
        pathMembers = names
        usesQuery = route.usesQuery
        isQueryStrict = route.method == "DELETE" && extendsBeyondPath
    }

    /// - Parameters:
    ///   - path: the decoded values of the route's parameters.
    ///   - values: the values of the route's headers.
    /// - Throws: `Problem` 422 that names the member, or 400 for a body that should be JSON and is not.
    func payload(path: [String], query text: String, headers values: [String?], body: ByteBuffer) throws -> JSONPayload
    {
        if body.readableBytes == 0, let json = plainReader?.object(path: path, query: text) {
            return JSONPayload(input: json, isStrict: isQueryStrict)
        }
        if body.readableBytes == 0, text.isEmpty, let valueName, var value = path.first,
            let schema = known.fields.first?.schema
        {
            var json: [UInt8] = []
            json.reserveCapacity(value.utf8.count + 2)
            value.withUTF8 { RESTValue.appendJSON($0, as: schema, to: &json) }
            return JSONPayload(input: JSONFragment(accepted: json[...]), name: valueName)
        }
        if !usesQuery, valueName == nil, pathMembers.isEmpty, headers.isEmpty, text.isEmpty, body.readableBytes > 0 {
            return JSONPayload(input: try Self.object(in: body))
        }
        var payload: JSONPayload = try merge(path: path, query: text, headers: members(ofHeaders: values), body: body)
        payload.headers = headers
        return payload
    }

    private func merge(path: [String], query text: String, headers sent: [Member], body: ByteBuffer) throws
        -> JSONPayload
    {
        var members: [Member] = zip(pathMembers, path).map { ($0, RESTValue.json($1, as: known.schema(of: $0))) }
        members += sent
        let placedCount: Int = members.count
        var query: RESTQuery = known.query(text)
        try dropHeaderMembers(from: &query, repeating: sent)
        query.parameters = try query.parameters.filter { try !repeats(path, $0.name, $0.suffix + ($0.value ?? "")) }
        guard usesQuery || valueName != nil && !extendsBeyondPath else {
            members += try dropping(headers: sent, from: self.members(of: body, besides: path))
            if !text.isEmpty { try known.check(query, besideBody: members) }
            guard valueName != nil else { return JSONPayload(input: .object(members)) }
            return JSONPayload(input: try members.first?.value ?? Self.checked(body))
        }
        members += try self.members(of: query)
        try known.rejectMisspellings(in: query, besides: members)
        if body.readableBytes > 0 { try check(unexpected: body, besides: path, members) }
        // A client sends an empty list by omitting its query parameter, so fill in `[]` for missing required lists.
        for field in known.fields where !field.isOptional && RESTValue.element(of: field.schema) != nil {
            if !members.contains(where: { $0.name == field.name }) { members.append((field.name, .array([]))) }
        }
        if let name = valueName {
            guard let member = members.first(where: { $0.name == name }) else {
                throw Problem.unprocessable("\"\(name)\" is missing.", field: name)
            }
            return JSONPayload(input: member.value, name: name)
        }
        var payload = JSONPayload(input: .object(members), isStrict: isQueryStrict)
        if !isQueryStrict {
            payload.omittedMember =
                query.parameters.first { parameter in
                    (parameter.value ?? "").isEmpty && known.schema(of: parameter.name) != nil
                        && !members.contains { $0.name == parameter.name }
                }?.name
        }
        if !isQueryStrict, !known.fields.isEmpty {
            payload.emptyMembers = Set(members.dropFirst(placedCount).filter { $0.value.string == "" }.map(\.name))
        }
        return payload
    }

    /// Returns whether the query or body field `name` is also a path parameter. Throws if the two values conflict.
    private func repeats(_ path: [String], _ name: String, _ value: @autoclosure () -> String) throws -> Bool {
        guard let index = pathMembers.firstIndex(of: name) else { return false }
        let (text, given): (String, String) = (value(), path[index])
        // Compare UUIDs ignoring case: Swift writes them in upper case, and most other languages in lower case.
        let isSameID: Bool = UUID(uuidString: text)?.uuidString == given.uppercased()
        if text.isEmpty || text == given || isSameID { return true }
        throw Problem.unprocessable("\"\(name)\" differs from its value in the path.", field: name)
    }

    private func dropping(_ path: [String], from members: [Member]) throws -> [Member] {
        try members.filter { try !repeats(path, $0.name, $0.value.isNull ? "" : $0.value.string ?? $0.value.source) }
    }

    private func members(ofHeaders values: [String?]) -> [Member] {
        zip(headers, values).compactMap { (header: RESTHeader, value: String?) -> Member? in
            let field: TypeSchema.Field? = known.fields.first { $0.name == header.member }
            // As in a query, a client sends an empty list by omitting it.
            let isRequiredList: Bool = field?.isOptional == false && RESTValue.element(of: field?.schema) != nil
            guard let text = value ?? (isRequiredList ? "" : nil) else { return nil }
            return (header.member, header.json(text, as: field?.schema))
        }
    }

    /// Removes the members that belong in a header. Throws unless they repeat the value that was `sent` there.
    private func dropping(headers sent: [Member], from members: [Member]) throws -> [Member] {
        guard !headers.isEmpty else { return members }
        return try members.filter { member in
            guard let header = headers.first(where: { $0.member == member.name }) else { return true }
            guard InputMembers.isSame(member.value, as: sent.first(where: { $0.name == member.name })?.value) else {
                throw header.misplaced
            }
            return false
        }
    }

    private func dropHeaderMembers(from query: inout RESTQuery, repeating sent: [Member]) throws {
        for header in headers {
            let repeated: [RESTQuery.Parameter] = query.parameters.filter { $0.name == header.member }
            guard !repeated.isEmpty else { continue }
            guard let value = try? RESTQuery.json(of: repeated, as: known.schema(of: header.member), skipsEmpty: false),
                InputMembers.isSame(value, as: sent.first(where: { $0.name == header.member })?.value)
            else { throw header.misplaced }
            query.parameters.removeAll { $0.name == header.member }
        }
    }

    private func members(of query: RESTQuery) throws -> [Member] {
        try query.groups.compactMap { (name: String, parameters: [RESTQuery.Parameter]) -> Member? in
            // Links and scripts add these to any URL, for statistics or to bypass caches.
            let isDecoration: Bool = name == "_" || name.hasPrefix("utm_")
            if isDecoration, known.schema(of: name) == nil, !known.declares(name) { return nil }
            // The decoder decides whether an unknown member is allowed, so any one of its values will do.
            guard known.mayRead(name) else { return (name, JSONFragment(string: parameters[0].value ?? "")) }
            if parameters.count == 1, parameters[0].isBare, known.distinguishesNull(name) { return (name, .null) }
            return try RESTQuery.json(of: parameters, as: known.schema(of: name), skipsEmpty: !isQueryStrict)
                .map { (name, $0) }
        }
    }

    private func members(of body: ByteBuffer, besides path: [String]) throws -> [Member] {
        guard body.readableBytes > 0 else { return [] }
        if let valueName { return [(valueName, try Self.checked(body))] }
        return try dropping(path, from: Self.object(in: body).members)
    }

    /// Checks a body that the route does not read. Some clients always send one, such as `{}` or the whole record.
    private func check(unexpected body: ByteBuffer, besides path: [String], _ members: [Member]) throws {
        guard let json = try? Self.checked(body), json.isObject || json.isNull || valueName != nil else {
            throw Problem.unprocessable("This route takes no body. Send its input in the path or the query.")
        }
        let sent: [Member] = json.isObject ? json.members : valueName.map { [($0, json)] } ?? []
        let read: [String: JSONFragment] = Dictionary(members.map { ($0.name, $0.value) }) { first, _ in first }
        for member in try dropping(headers: members, from: dropping(path, from: sent))
        where extendsBeyondPath && !json.isNull {
            let isLost: Bool = read[member.name] == nil && known.distinguishesNull(member.name)
            if !isLost, InputMembers.isSame(member.value, as: read[member.name]) { continue }
            throw Problem.unprocessable(
                "\"\(member.name)\" must be sent in the query, because this route takes no body.", field: member.name)
        }
    }

    private static func object(in body: ByteBuffer) throws -> JSONFragment {
        let json: JSONFragment = try checked(body)
        guard json.isObject else { throw Problem.unprocessable("The body must be an object.") }
        return json
    }

    private static func checked(_ body: ByteBuffer) throws -> JSONFragment {
        JSONFragment(accepted: try JSONCoding.checked(body.readableBytesView)[...])
    }
}
