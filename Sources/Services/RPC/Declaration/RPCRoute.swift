/// Method and path template of a call by REST.
///
/// Members of the input that the template names come from the path, the others from the query (GET, HEAD, DELETE) or the JSON body.
struct RPCRoute: Hashable, Sendable, CustomStringConvertible {
    enum Segment: Hashable, Sendable {
        case text(String)
        case member(String)
    }

    /// The HTTP method, in upper case.
    let method: String
    let segments: [Segment]

    /// - Parameter text: such as "GET /products/{id}". It is a constant in the source, so a malformed one traps.
    init(_ text: String) {
        let parts = text.split(separator: " ")
        precondition(
            parts.count == 2 && parts[1].hasPrefix("/"),
            "\"\(text)\" must be a method and a path: \"GET /products/{id}\"")
        method = parts[0].uppercased()
        segments = parts[1].split(separator: "/").map { part in
            part.hasPrefix("{") && part.hasSuffix("}")
                ? .member(String(part.dropFirst().dropLast())) : .text(String(part))
        }
    }

    /// Members of the input that are part of the path.
    var members: [String] {
        segments.compactMap { if case .member(let name) = $0 { name } else { nil } }
    }

    /// Whether the rest of the input is in the query, not in a body.
    var usesQuery: Bool { ["GET", "HEAD", "DELETE"].contains(method) }

    /// The path template, such as "/products/{id}".
    var path: String {
        segments.reduce(into: segments.isEmpty ? "/" : "") { path, segment in
            switch segment {
            case .text(let text): path += "/\(text)"
            case .member(let name): path += "/{\(name)}"
            }
        }
    }

    var description: String { "\(method) \(path)" }
}
