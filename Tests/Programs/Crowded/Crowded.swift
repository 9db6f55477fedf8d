import ApusApp
import Foundation

/// An application with default settings, which `OverloadTests` put under the load of one client.
@main
struct Crowded: App {
    static let components: [any Component.Type] = [Streams.self, Connections.self, Sizes.self, Greetings.self]

    static var middleware: [any MiddlewareProtocol<Request, Response, ServiceContext>] {
        ProcessInfo.processInfo.environment["CROWDED_MIDDLEWARE"] == nil ? [] : [NoStore()]
    }
}
