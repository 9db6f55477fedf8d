public import ApusHosting
import ApusJSON
import HTTPTypes
public import Hummingbird
import NIOCore

extension OperatorSettings {
    /// The path of the routes that `addRoutes` adds.
    public static let path: String = "/internal/settings"

    private struct Change: Decodable, Sendable {
        let value: JSONValue
    }

    /// Adds a JSON API: `GET` on `path` lists the settings, `PUT` on `path/NAMESPACE/KEY` with `{"value": …}` sets one,
    /// and `DELETE` resets it. The errors are those of `set` and `reset`.
    ///
    /// The routes do not authenticate their callers, so keep them off public ports.
    public func addRoutes(to router: Router<ServiceContext>) {
        let one: RouterPath = RouterPath("\(Self.path)/:namespace/:key")
        router.get(RouterPath(Self.path)) { _, _ in try Self.response(["settings": self.settings]) }
        router.put(one) { request, context in
            let change: Change = try await request.decodeStrictly(as: Change.self, context: context)
            return try await Self.response(
                self.set(
                    context.parameters.require("key"), in: context.parameters.require("namespace"), to: change.value,
                    by: Self.author(context)))
        }
        router.delete(one) { _, context in
            try await Self.response(
                self.reset(
                    context.parameters.require("key"), in: context.parameters.require("namespace"),
                    by: Self.author(context)))
        }
    }

    private static func author(_ context: ServiceContext) -> String {
        "API at \(context.remoteAddress?.ipAddress ?? "an unknown address")"
    }

    private static func response(_ value: some Encodable) throws -> Response {
        Response(
            status: .ok, headers: [.contentType: "application/json", .cacheControl: "no-store"],
            body: ResponseBody(byteBuffer: ByteBuffer(bytes: try JSONCoding.encodeQuickly(value))))
    }
}
