import ApusText

/// Writes the input of the usual GET as JSON, in one pass and into one buffer. `RESTInput` handles all other requests.
///
/// The usual GET has no body. Its query names members that are single values, each at most once, and none is empty.
struct PlainRequestReader: Sendable {
    private struct Member {
        let name: [UInt8]
        /// The JSON of the name, and a colon.
        let label: [UInt8]
        let schema: TypeSchema

        init(_ field: TypeSchema.Field) {
            name = Array(field.name.utf8)
            label = JSONFragment(string: field.name).bytes + [UInt8(ascii: ":")]
            schema = field.schema
        }
    }

    private let pathMembers: [Member]
    /// At most 64, so that one integer records which of them a query has.
    private let queryMembers: [Member]
    private let labelBytes: Int

    /// Returns nil if the requests of this route need more than their path and query.
    init?(_ structure: TypeSchema.Structure, route: RPCRoute) {
        let names: [String] = route.members
        let others: [TypeSchema.Field] = structure.fields.filter { !names.contains($0.name) }
        let hasRequiredList: Bool = others.contains { !$0.isOptional && RESTValue.element(of: $0.schema) != nil }
        guard route.usesQuery, route.headers.isEmpty, !hasRequiredList else { return nil }
        pathMembers = names.compactMap(structure.field(named:)).map(Member.init)
        // A query can spell a name with these characters only by escapes.
        queryMembers = others.filter { RESTValue.isPlain($0.schema) && !$0.name.contains(where: "%+".contains) }
            .prefix(UInt64.bitWidth).map(Member.init)
        labelBytes = (pathMembers + queryMembers).reduce(0) { $0 + $1.label.count + 3 }
    }

    /// Returns nil unless the request is of the usual kind.
    func object(path: [String], query: String) -> JSONFragment? {
        var json: [UInt8] = []
        json.reserveCapacity(path.reduce(labelBytes + query.utf8.count + 2) { $0 + $1.utf8.count })
        json.append(UInt8(ascii: "{"))
        for (member, value) in zip(pathMembers, path) {
            var text: String = value
            text.withUTF8 { append(member, $0, to: &json) }
        }
        var query: String = query
        guard query.withUTF8({ append(query: $0, to: &json) }) else { return nil }
        json.append(UInt8(ascii: "}"))
        return JSONFragment(accepted: json[...])
    }

    private func append(query: UnsafeBufferPointer<UInt8>, to json: inout [UInt8]) -> Bool {
        var seen: UInt64 = 0
        var start: Int = 0
        while start < query.count {
            let end: Int = query[start...].firstIndex(of: UInt8(ascii: "&")) ?? query.count
            guard let equals = query[start..<end].firstIndex(of: UInt8(ascii: "=")), equals + 1 < end,
                let index = queryMembers.firstIndex(where: { $0.name.elementsEqual(query[start..<equals]) }),
                seen & 1 << index == 0
            else { return false }
            seen |= 1 << index
            let value = UnsafeBufferPointer(rebasing: query[(equals + 1)..<end])
            if value.contains(where: { $0 == UInt8(ascii: "%") || $0 == UInt8(ascii: "+") }) {
                guard var text = URLCoding.decodeField(Array(value)), !text.isEmpty else { return false }
                text.withUTF8 { append(queryMembers[index], $0, to: &json) }
            } else {
                append(queryMembers[index], value, to: &json)
            }
            start = end + 1
        }
        return true
    }

    private func append(_ member: Member, _ value: UnsafeBufferPointer<UInt8>, to json: inout [UInt8]) {
        if json.count > 1 { json.append(UInt8(ascii: ",")) }
        json += member.label
        RESTValue.appendJSON(value, as: member.schema, to: &json)
    }
}
