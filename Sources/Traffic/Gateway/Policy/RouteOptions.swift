/// The options of a route that do not affect routing. Unset `limits`, `access` and `cors` come from `GatewaySettings`.
package struct RouteOptions: Sendable {
    package var limits: RouteLimits = RouteLimits()
    package var access: AccessPolicy?
    package var cors: CORSPolicy?
    package var cache: ResponseCache?
    package var compression: ResponseCompression?
    package var partitionKey: PartitionKeySource?

    package init() {}

    /// A description of each option, for the output of `RequestExplainer`. The text is nil if the option is not set.
    var explanation: [(topic: String, text: String?)] {
        [
            ("limits", limits.summary),
            ("access", access?.summary),
            ("cors", cors?.summary),
            ("cache", cache.map { "responses that allow it, up to \($0.maxEntryBytes) bytes each" }),
            ("compression", compression.map { "gzip, level \($0.level), from \($0.minimumBytes) bytes" }),
            ("partition", partitionKey.map { "by \($0)" }),
        ]
    }
}

extension GatewayRoute {
    var options: RouteOptions {
        var options = RouteOptions()
        options.limits = limits
        options.access = access
        options.cors = cors
        options.cache = cache
        options.compression = compression
        options.partitionKey = partitionKey
        return options
    }
}
