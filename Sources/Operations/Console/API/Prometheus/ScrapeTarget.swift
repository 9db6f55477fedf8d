import Foundation

/// An endpoint whose metrics the console scrapes, as Prometheus would.
package struct ScrapeTarget: Hashable, Sendable {
    package let job: String
    package let url: String
    /// The host and the port of the URL.
    package let instance: String
    /// Prometheus's `honor_labels`: the target's own `job` and `instance` labels stay, and do not become `exported_…`.
    package var honorsLabels: Bool = false
    /// Prometheus's `honor_timestamps`: a sample keeps the timestamp that the target gives it.
    package var honorsTimestamps: Bool = true
    /// The path of a file with a bearer token, or with a whole `Authorization` value such as `Basic …`. It is read for
    /// each scrape, and is not sent to another scheme, host or port after a redirect.
    package var tokenFile: String?
    /// The user name for Basic authentication, without a colon. `tokenFile` is ignored if it is set.
    package var user: String?
    /// The path of a file with the password of `user`; nil for an empty password. It is read and sent like `tokenFile`.
    package var passwordFile: String?

    /// Parses `etcd=http://127.0.0.1:2379/metrics`, where `http://` and `/metrics` are optional; nil if it is invalid.
    package init?(_ text: String) {
        let job = text.prefix { $0 != "=" }
        let address = text.dropFirst(job.count + 1)
        guard !job.isEmpty, !job.contains("/"),
            var parts = URLComponents(string: address.contains("://") ? String(address) : "http://\(address)"),
            ["http", "https"].contains(parts.scheme), let host = parts.host, !host.isEmpty, parts.user == nil,
            case let port = parts.port ?? (parts.scheme == "https" ? 443 : 80), (1...65_535).contains(port)
        else { return nil }
        if parts.path.isEmpty { parts.path = "/metrics" }
        guard let url = parts.string else { return nil }
        (self.job, self.url, instance) = (String(job), url, "\(host):\(port)")
    }
}
