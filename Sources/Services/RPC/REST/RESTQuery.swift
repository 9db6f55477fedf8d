import ApusText
import Foundation

/// The parameters of a query, and their conversion to JSON.
struct RESTQuery {
    struct Parameter {
        /// The name without its `suffix`.
        let name: String
        /// The part of the name that selects an element or a member, as in `ids[]`, `ids[0]`, `filter[a]` or `filter.a`.
        let suffix: String
        /// Nil if the parameter has no equals sign.
        let value: String?

        /// Whether the parameter is only a name.
        var isBare: Bool { value == nil && suffix.isEmpty }
    }

    var parameters: [Parameter]

    /// - Parameter isMember: whether the input has a member of that name, which is then not split at a bracket or a dot.
    init(_ query: String, isMember: (String) -> Bool) {
        parameters = query.utf8.split(separator: UInt8(ascii: "&")).map { pair in
            let parts: [String] = pair.split(
                separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false
            )
            .map(Self.decoded)
            var name: String = parts[0]
            for separator in "[.".utf8 {
                guard let end = name.utf8.firstIndex(of: separator), !isMember(name) else { continue }
                name = String(decoding: name.utf8[..<end], as: UTF8.self)
            }
            let suffix = String(decoding: parts[0].utf8.dropFirst(name.utf8.count), as: UTF8.self)
            return Parameter(name: name, suffix: suffix, value: parts.count > 1 ? parts[1] : nil)
        }
    }

    private static func decoded(_ bytes: Substring.UTF8View) -> String {
        let text = String(Substring(bytes))
        guard bytes.contains(where: { $0 == UInt8(ascii: "%") || $0 == UInt8(ascii: "+") }) else { return text }
        return URLCoding.decodeField(Array(bytes)) ?? text.replacingOccurrences(of: "+", with: " ")
    }

    /// The parameters of each name, in the order in which the names first occur.
    var groups: [(name: String, parameters: [Parameter])] {
        guard parameters.count > 1 else { return parameters.map { ($0.name, [$0]) } }
        var byName: [String: [Parameter]] = Dictionary(grouping: parameters, by: \.name)
        return parameters.compactMap { first in byName.removeValue(forKey: first.name).map { (first.name, $0) } }
    }

    /// Converts the parameters of one name to JSON. A list may be `a=1&a=2`, `a[]=1&a[]=2` or `a[0]=1&a[1]=2`, and the
    /// empty list is `a[]`, without an equals sign.
    ///
    /// - Parameter skipsEmpty: whether to leave out empty values of a type that has none, such as a number.
    /// - Returns: nil if that leaves no value, and the member is not a list.
    /// - Throws: `Problem` 422 for another suffix, and for several values of a member that is not a list.
    static func json(of parameters: [Parameter], as schema: TypeSchema?, skipsEmpty: Bool) throws -> JSONFragment? {
        let first: Parameter = parameters[0]
        let name: String = first.name
        if parameters.count == 1, first.suffix == "[]", first.value == nil { return .array([]) }
        let element: TypeSchema? = RESTValue.element(of: schema)
        let isList: Bool = element != nil || schema == nil && !first.suffix.isEmpty
        for (index, parameter) in parameters.enumerated() where !parameter.suffix.isEmpty {
            if isList, parameter.suffix == "[]" || parameter.suffix == "[\(index)]" { continue }
            let form: String = isList ? "1&\(name)=2" : RESTValue.isPlain(schema) ? "VALUE" : "JSON"
            throw Problem.unprocessable("\"\(name)\" must be sent in the form \(name)=\(form).", field: name)
        }
        let values: [String] = parameters.map { $0.value ?? "" }
            .filter { !$0.isEmpty || !skipsEmpty || RESTValue.canBeEmpty(schema) }
        if isList { return .array(values.map { RESTValue.json($0, as: element) }) }
        guard values.count <= 1 else {
            throw Problem.unprocessable("\"\(name)\" is given \(values.count) times.", field: name)
        }
        return values.first.map { RESTValue.json($0, as: schema) }
    }
}

extension Problem {
    /// The response to `?owner=`. To take it for a missing parameter would turn a filter into one that matches everything.
    package static func emptyParameter(_ name: String) -> Problem {
        .unprocessable("\"\(name)\" is empty. Give it a value, or leave it out.", field: name)
    }
}
