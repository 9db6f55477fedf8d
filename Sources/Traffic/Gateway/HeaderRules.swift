import ApusHTTP
import ApusTraffic

/// Changes to the headers of the requests or responses of a route.
///
/// Values can contain variables, such as `$remote_addr` and `${http_user_agent}`; docs/guides/traffic/gateway.md lists
/// them. If a value contains variables and expands to an empty string, the header is not sent.
public struct HeaderRules: Hashable, Sendable {
    private(set) var changes: HeaderChanges = HeaderChanges()

    /// - Parameters:
    ///   - set: headers that replace those of the same name. In a request, `Host` may be one of them.
    ///   - add: headers that are sent in addition to any of the same name.
    /// - Throws: `GatewayError` for an invalid name or value, and for a framing or hop-by-hop header, such as
    ///   `Content-Length` or `Connection`.
    public init(
        set: KeyValuePairs<String, String> = [:], add: KeyValuePairs<String, String> = [:], remove: [String] = []
    ) throws(GatewayError) {
        for (name, value) in set { changes.set.append(try Self.header(name, value, allowsHost: true)) }
        for (name, value) in add { changes.add.append(try Self.header(name, value)) }
        for name in remove { changes.remove.append(try Self.header(name, "").name) }
    }

    private static func header(_ name: String, _ value: String, allowsHost: Bool = false) throws(GatewayError)
        -> HeaderChanges.Header
    {
        guard Field.isValid((name, value)) else {
            throw .invalid(
                "the header \(name.debugDescription) has an invalid name, or a control character in its value")
        }
        guard FieldKind(name).isEditable || allowsHost && FieldKind(name) == .host else {
            throw .invalid("the gateway manages the header \(name) itself")
        }
        let template = HeaderTemplate(dollars: value) { name, _ in HeaderTemplate.parts(ofVariable: name) }
        return HeaderChanges.Header(name: name.lowercased(), written: value, template: template)
    }
}
