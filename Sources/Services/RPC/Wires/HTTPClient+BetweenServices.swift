import ApusNet
import AsyncHTTPClient
import NIOCore

extension HTTPClient.Configuration {
    /// For the calls of a `ServiceClient`.
    static var betweenServices: Self {
        var configuration = standard
        configuration.httpVersion = .http1Only
        // Each attempt has a span already.
        configuration.tracing.tracer = nil
        configuration.timeout.connect = .seconds(1)
        // Shorter than what servers allow, or a request would be sent into a connection that is just being closed.
        configuration.connectionPool.idleTimeout = .seconds(20)
        // More than the standard bulkhead lets through: calls wait there, where it is counted, and not here.
        configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = 512
        return configuration
    }
}
