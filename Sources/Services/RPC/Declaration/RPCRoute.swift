/// The HTTP method and path template with which an RPC method is called over REST.
///
/// An input property that appears in the template is taken from the path, and one in `headers` from its header. All
/// other properties come from the query (for GET, HEAD and DELETE) or from the JSON body.
struct RPCRoute: Hashable, Sendable, CustomStringConvertible {
    enum Segment: Hashable, Sendable {
        case text(String)
        case member(String)
    }

    let method: String
    let segments: [Segment]
    /// Whether the input is sent in the query instead of a body. Path parameters always go in the path.
    let usesQuery: Bool
    /// Sorted by name.
    var headers: [RESTHeader] = []

    /// - Parameter text: a route such as "GET /products/{id}". A malformed route is a programming error, and traps.
    init(_ text: String) {
        let parts = text.split(separator: " ")
        precondition(
            parts.count == 2 && parts[1].hasPrefix("/"),
            "\"\(text)\" must be a method and a path: \"GET /products/{id}\"")
        method = parts[0].uppercased()
        usesQuery = ["GET", "HEAD", "DELETE"].contains(method)
        segments = parts[1].split(separator: "/").map { part in
            part.hasPrefix("{") && part.hasSuffix("}")
                ? .member(String(part.dropFirst().dropLast())) : .text(String(part))
        }
    }

    /// The names of the input's properties that are path parameters.
    var members: [String] {
        segments.compactMap { if case .member(let name) = $0 { name } else { nil } }
    }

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
