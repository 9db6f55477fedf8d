import ApusHTTP

/// Targeted cache headers, which address only the caches of the service's own operator.
extension CacheControl {
    /// The header in which a service sets the lifetime for nginx's cache. It is not passed on to clients.
    static let accelExpires: String = "x-accel-expires"

    /// Returns the directives that replace `Cache-Control` and `Expires`, or nil if no targeted header is valid.
    ///
    /// A header that forbids storing wins. Otherwise the order is `CDN-Cache-Control`, `Surrogate-Control`,
    /// `X-Accel-Expires`.
    /// - Parameter date: the `Date` of the response, in seconds since 1970.
    static func targeted(in response: StoredResponse, general: CacheControl, date: Int64) -> CacheControl? {
        let all = [
            response["cdn-cache-control"].flatMap(structured), response["surrogate-control"].flatMap(surrogate),
            response[accelExpires].flatMap { accel($0, general: general, date: date) },
        ].compactMap(\.self)
        return all.first(where: \.forbidsStoring) ?? all.first
    }

    /// Parses a dictionary of Structured Fields. An empty or invalid one is ignored (RFC 9213, section 2.1).
    private static func structured(_ value: String) -> CacheControl? {
        var control = CacheControl(nil)
        for member in members(of: value.lowercased()) {
            let name = member.prefix { $0 != "=" && $0 != ";" }
            let argument = member[name.endIndex...].prefix { $0 != ";" }.dropFirst()
            let isString = argument.count > 1 && argument.first == "\"" && argument.last == "\""
            guard name.first?.isLetter == true, name.utf8.allSatisfy(ASCII.isToken),
                isString || !argument.contains(" "), !member.hasSuffix("=")
            else { return nil }
            // A quoted number keeps its quotes, and so counts as zero.
            control.directives[String(name)] = argument == "?0" ? nil : String(argument)
        }
        return control.directives.isEmpty ? nil : control
    }

    /// Parses `no-store` and `max-age=N+M` of the W3C's Edge Architecture, in which M is the time for which a stale
    /// response can stand in for an error. Directives for a named device and those about ESI are left out.
    private static func surrogate(_ value: String) -> CacheControl? {
        let own = elements(of: value.lowercased()).filter { !$0.contains(";") }
        let control = CacheControl(own.joined(separator: ",").replacing("+", with: ",stale-if-error="))
        return control.forbidsStoring || control.has("max-age") || control.has("no-cache") ? control : nil
    }

    /// Parses `X-Accel-Expires`: seconds, or `@` and a time since 1970. As in nginx, `Cache-Control` still says when
    /// stale responses may be served.
    private static func accel(_ value: String, general: CacheControl, date: Int64) -> CacheControl? {
        guard let number = UInt32(value.trimmingPrefix("@")) else { return nil }
        let lifetime = Int64(number) - (value.hasPrefix("@") ? date : 0)
        var control = CacheControl(lifetime > 0 ? "max-age=\(lifetime)" : "no-store")
        for name in ["stale-while-revalidate", "stale-if-error"] { control.directives[name] = general.directives[name] }
        return control
    }
}
