/// Finds the token in the headers of a request or the metadata of a call, in one pass over them.
package struct TokenHeaders: Sendable {
    /// The result for the fields that have been read so far.
    package struct Search {
        package fileprivate(set) var token: BearerToken?
        fileprivate var hasAuthorization: Bool = false

        package init() {}
    }

    /// The schemes besides Bearer, and the names of the headers, in lowercase.
    private let schemes: [String]
    private let names: [String]

    package init(_ places: [TokenPlace]) {
        schemes = places.filter { $0.kind == .authorization }.map { $0.name.lowercased() }
        names = places.filter { $0.kind == .header }.map { $0.name.lowercased() }
    }

    /// Whether only `Authorization: Bearer` has tokens.
    var isStandard: Bool { schemes.isEmpty && names.isEmpty }

    /// Returns whether a field can have a token, given its name in lowercase.
    package func reads(_ name: String) -> Bool { name == BearerToken.fieldName || names.contains(name) }

    /// Adds a field for which `reads` is true to a search.
    ///
    /// - Throws: 400 for a malformed token. Also 400 for two different tokens or two `Authorization` fields, because a
    ///   proxy in front of this service may have verified another one than would be used here.
    package func read(_ value: String, of name: String, into search: inout Search) throws(Problem) {
        var found: BearerToken?
        if name == BearerToken.fieldName {
            guard !search.hasAuthorization else { throw BearerToken.repeatedField }
            search.hasAuthorization = true
            found = try BearerToken(field: value, scheme: "bearer")
            for scheme in schemes where found == nil { found = try BearerToken(field: value, scheme: scheme) }
            // Some APIs take a token without any scheme.
            if found == nil, names.contains(name), !value.isEmpty, !value.utf8.contains(UInt8(ascii: " ")) {
                found = try BearerToken(value)
            }
        } else if !value.isEmpty {
            found = try BearerToken(value, field: name)
        }
        guard let found else { return }
        if let earlier = search.token, earlier != found {
            throw .badRequest("A call must not have two different tokens.", field: name)
        }
        search.token = found
    }

    /// Returns the call's token as the only `Authorization` field, or no field if it has none.
    ///
    /// - Parameter values: returns the values of a field.
    func normalizedFields(_ values: (String) -> [String]) throws(Problem) -> [String] {
        var search: Search = Search()
        for name in [BearerToken.fieldName] + names.filter({ $0 != BearerToken.fieldName }) {
            for value in values(name) { try read(value, of: name, into: &search) }
        }
        return search.token.map { [$0.field] } ?? []
    }
}
