import ApusDocuments
import ApusGateway
import ApusText
import ApusTraffic

extension CORSPolicy {
    /// Reads the fields that Istio and the Gateway API have in common.
    init(_ fields: PolicyFields, origins: [TextMatch], maxAge: Duration?, otherPreflights: OtherPreflights) throws {
        func names(_ key: String) throws -> [String] {
            try (fields[key]?.strings() ?? []).flatMap { $0.split(separator: ",").map(\.trimmed) }
        }
        try self.init(
            matching: origins, methods: names("allowMethods"), headers: names("allowHeaders"),
            exposedHeaders: names("exposeHeaders"), allowsCredentials: fields["allowCredentials"]?.bool() ?? false,
            maxAge: maxAge ?? .seconds(5), otherPreflights: otherPreflights)
    }

    init(_ fields: PolicyFields) throws {
        try self.init(
            origins: fields.require("origins").strings(),
            methods: fields["methods"]?.strings() ?? ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"],
            headers: fields["headers"]?.strings() ?? ["Authorization", "Content-Type"],
            exposedHeaders: fields["exposedHeaders"]?.strings() ?? [],
            allowsCredentials: fields["allowsCredentials"]?.bool() ?? false,
            maxAge: fields["maxAge"]?.duration() ?? .seconds(600),
            allowsPrivateNetwork: fields["allowsPrivateNetwork"]?.bool() ?? false)
    }
}
