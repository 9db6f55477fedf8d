import ApusNet
import ApusObservability
import ApusResilience
import ApusTelemetryStore
import AsyncHTTPClient
import Logging
import NIOCore
import NIOHTTP1
import ServiceLifecycle

/// Fetches the metrics of one target again and again, and records `up` for it.
struct Scraper: Service {
    private static let maximumBytes = 16 << 20
    private static let timeout = Duration.seconds(10)
    private static let parsing = SerialWork("apus.console.scrape", maximumWaiting: .max)

    let target: ScrapeTarget
    let interval: Duration
    let store: TelemetryStore
    let logger: Logger

    func run() async {
        try? await cancelWhenGracefulShutdown {
            var wasUp = true
            while true {
                let next = ContinuousClock.now + interval
                wasUp = try await scrape(wasUp: wasUp)
                try await Task.sleep(until: next)
            }
        }
    }

    private func scrape(wasUp: Bool) async throws -> Bool {
        let origin = TelemetryOrigin(service: target.job, instance: target.instance)
        let now = store.nowUnixNanoseconds
        var (records, isUp) = ([MetricRecord](), true)
        do {
            let body = try await Deadline.within(Self.timeout) {
                try await fetch()
            }
            records = try await Self.parsing.perform {
                try PrometheusText.records(Array(buffer: body), origin: origin, unixNanoseconds: now)
            }
        } catch {
            try Task.checkCancellation()
            isUp = false
            if wasUp { logger.warning("cannot scrape", metadata: ["job": "\(target.job)", "error": "\(error)"]) }
        }
        records.removeAll { $0.name == "up" && $0.labels.isEmpty }
        records.append(MetricRecord(origin: origin, name: "up", value: .gauge(isUp ? 1 : 0), unixNanoseconds: now))
        // The next scrape makes up for one that the store is too busy for.
        await store.ingestOrDrop(TelemetryBatch(metrics: records))
        return isUp
    }

    private func fetch() async throws -> ByteBuffer {
        var request = HTTPClientRequest(url: target.url)
        request.headers.add(name: "Accept", value: "text/plain;version=0.0.4")
        let response = try await HTTPClient.console.execute(request, timeout: TimeAmount(Self.timeout))
        guard response.status == .ok else { throw ConsoleError("the target answered \(response.status.code)") }
        return try await response.body.collect(upTo: Self.maximumBytes)
    }
}

extension HTTPClient {
    /// Fails at once where nobody listens, and carries no token to where a redirect points.
    static let console: HTTPClient = .make()
}
