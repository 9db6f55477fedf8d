import ApusDocuments
import ApusTraffic

/// The way in which a file format writes variables in header values.
enum HeaderSyntax {
    /// `$remote_addr` and `${env:NAME}`. Other dollar signs are text.
    case native(PolicyDraft)
    /// Envoy's `%NAME%`. A literal percent sign is `%%`.
    case istio
    /// The same variables as `istio`, as in Envoy-based implementations. Other percent signs are literal.
    case gatewayAPI

    func header(named name: String, _ node: PolicyNode) throws -> HeaderChanges.Header {
        let text = try node.headerValue()
        return HeaderChanges.Header(name: name, written: text, template: try template(text, at: node))
    }

    private func template(_ text: String, at node: PolicyNode) throws -> HeaderTemplate {
        switch self {
        case .istio: return try HeaderTemplate(envoy: text, isStrict: true, at: node)
        case .gatewayAPI: return try HeaderTemplate(envoy: text, isStrict: false, at: node)
        case .native(let draft):
            return try HeaderTemplate(dollars: text) { name, isUsed in
                if let value = try draft.environment.value(of: name, isUsed: isUsed, at: node) {
                    guard value.isHeaderValue else { throw node.error("${\(name)} contains a control character") }
                    return [.text(value)]
                }
                let parts = HeaderTemplate.parts(ofVariable: name)
                if parts == nil, isUsed, name.contains("_") || text.contains("${\(name)}") {
                    draft.warn(
                        node,
                        "\(name.debugDescription) is not a variable, so it is sent as it is written; "
                            + "a value from the environment is written ${env:NAME}")
                }
                return parts
            }
        }
    }
}
