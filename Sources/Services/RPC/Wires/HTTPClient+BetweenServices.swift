import ApusNet
import AsyncHTTPClient
import NIOCore

extension HTTPClient.Configuration {
    static var betweenServices: Self {
        var configuration = standard
        configuration.httpVersion = .http1Only
        // Disable the HTTP client's tracing, because `ServiceClient` already creates a span for each attempt.
        configuration.tracing.tracer = nil
        configuration.timeout.connect = .seconds(1)
        // Shorter than the servers' idle timeout, so that a request is not sent on a connection that is closing.
        configuration.connectionPool.idleTimeout = .seconds(20)
        // Keep this above the default bulkhead's limit on concurrent calls. Excess calls then wait in the bulkhead,
        // where metrics show them, instead of in the connection pool.
        configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = 512
        return configuration
    }
}
