/// The request or response body of an ordinary (non-RPC) HTTP route, as OpenAPI describes it.
public struct RouteBody: Sendable {
    enum Kind: Sendable {
        case json(TypeSchema?, isOptional: Bool)
        case events(TypeSchema?, isOptional: Bool)
        case other(schema: JSONValue)
    }

    private static let binary: String = "application/octet-stream"
    /// The schema of a file. swift-openapi-generator needs `contentMediaType`; openapi-python-client needs `format`.
    private static let file: JSONValue = ["type": "string", "format": "binary", "contentMediaType": .string(binary)]

    let contentTypes: [String]
    let kind: Kind

    /// Describes a JSON body of `type`. If `type` is an `Optional`, a request may omit the body.
    public static func json(_ type: any Decodable.Type) -> RouteBody {
        let kind: Kind = .json(TypeSchema.withAllCases(type), isOptional: type is any OptionalValue.Type)
        return RouteBody(contentTypes: ["application/json"], kind: kind)
    }

    /// Server-sent events whose data is JSON of this type.
    public static func events(_ type: any Decodable.Type) -> RouteBody {
        let kind: Kind = .events(TypeSchema.withAllCases(type), isOptional: type is any OptionalValue.Type)
        return RouteBody(contentTypes: ["text/event-stream"], kind: kind)
    }

    /// Describes a body of raw bytes of these content types, such as "text/csv" or "image/*".
    /// `application/octet-stream` is always added, because every OpenAPI client generator supports it.
    ///
    /// If you pass no content types, an upload may have any content type except multipart.
    public static func raw(_ contentTypes: String...) -> RouteBody {
        RouteBody(contentTypes: contentTypes.map { $0.lowercased() } + [binary], kind: .other(schema: file))
    }

    /// A multipart form with these text fields, files and file lists. The handler must validate the parts itself.
    public static func multipart(fields: [String] = [], files: [String] = [], fileLists: [String] = []) -> RouteBody {
        var parts: [String: JSONValue] = [:]
        for name in fields { parts[name] = ["type": "string"] }
        for name in files { parts[name] = file }
        for name in fileLists { parts[name] = ["type": "array", "items": file] }
        let schema: JSONValue = ["type": "object", "properties": .object(parts)]
        return RouteBody(contentTypes: ["multipart/form-data"], kind: .other(schema: schema))
    }

    /// Throws `Problem` 415 unless this body accepts the given `Content-Type`.
    package func check(_ contentType: String?) throws {
        let given: String = HeaderValue(contentType ?? Self.binary).essence
        let patterns: [String] = [given, "\(given.prefix { $0 != "/" })/*", "*/*"]
        if contentTypes == [Self.binary], !given.hasPrefix("multipart/") { return }
        if patterns.contains(where: { contentTypes.contains($0) }) { return }
        throw Problem.unsupportedMediaType(contentType, accepted: contentTypes)
    }
}
