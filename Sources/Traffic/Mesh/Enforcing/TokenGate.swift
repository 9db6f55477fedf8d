import ApusAuthorization
import ApusPatterns
import ApusResilience
import ApusSecurity
import ApusText
import Foundation
import Logging

/// The `RequestAuthentication`s of a workload: a request without a token passes, and one with a bad token gets 401.
struct TokenGate: Sendable {
    /// A header, query parameter or cookie in which some rules expect a token.
    private struct Source {
        let name: TokenRule.Location
        var readers: [(location: TokenRule.Location, issuer: TokenIssuer)] = []
    }

    /// The token at one location, as each rule reads it. The text is nil if a header lacks the rule's prefix.
    private typealias Presented = (source: TokenRule.Location, readings: [(text: String?, issuer: TokenIssuer)])

    private var issuers: [TokenIssuer] = []
    private var sources: [Source] = []
    /// The headers that are derived from tokens. A caller's own copies are removed.
    private let outputHeaders: [String]

    init(_ policies: [MeshPolicy], after previous: TokenGate?, time: TimeSource, clock: WallClock, logger: Logger) {
        for policy in policies {
            guard case .requestAuthentication(let rules) = policy.spec else { continue }
            for rule in rules {
                let known = (previous?.issuers ?? []) + issuers
                let issuer =
                    known.first { $0.rule == rule && $0.policy == policy.title }
                    ?? TokenIssuer(rule, policy: policy.title, after: known, time: time, clock: clock, logger: logger)
                issuers.append(issuer)
                for location in rule.locations {
                    let index = sources.firstIndex { $0.name == location.withoutPrefix } ?? sources.count
                    if index == sources.count { sources.append(Source(name: location.withoutPrefix)) }
                    sources[index].readers.append((location, issuer))
                }
            }
        }
        outputHeaders = Set(issuers.flatMap { $0.rule.claimHeaders.keys } + issuers.compactMap(\.rule.payloadHeader))
            .sorted()
    }

    /// Checks the request's tokens against the cache. Returns `.pending` unless every token is known to be valid.
    func remembered(_ http: MeshRequest.HTTP, path: RequestPath) -> MeshVerdict {
        var admission = Admitting(path: path, removing: outputHeaders)
        for (source, readings) in presented(in: http, path: path) {
            let known = readings.lazy.compactMap { text, issuer in
                text.flatMap(issuer.remembered).map { (token: $0, rule: issuer.rule) }
            }
            guard let (token, rule) = known.first(where: { _ in true }) else { return .pending }
            admission.add(token, from: source, by: rule)
        }
        return .allow(admission.result)
    }

    func verify(_ http: MeshRequest.HTTP) async -> MeshVerdict {
        guard let path = http.normalizedPath else { return .deny(.malformed) }
        var admission = Admitting(path: path, removing: outputHeaders)
        sources: for (source, readings) in presented(in: http, path: path) {
            var (rule, message) = (readings[0].issuer.policy, "the token's header lacks its prefix")
            var isIssuerKnown = false
            for case (let text?, let issuer) in readings {
                do {
                    admission.add(try await issuer.verify(text), from: source, by: issuer.rule)
                    continue sources
                } catch {
                    // Prefer the error from the rule of the token's own issuer, which is the useful one.
                    if isIssuerKnown { continue }
                    isIssuerKnown = error as? TokenError != .issuer
                    rule = issuer.policy
                    message = (error as? TokenError)?.detail ?? "the keys of the token's issuer cannot be fetched"
                    if error is TokenIssuer.AnonymousSignInError { message = "the token is of an anonymous sign-in" }
                }
            }
            return .deny(.init(status: 401, rule: rule, message: message))
        }
        return .allow(admission.result)
    }

    private func presented(in http: MeshRequest.HTTP, path: RequestPath) -> [Presented] {
        sources.compactMap { source in
            guard let value = source.name.value(in: http, query: path.query) else { return nil }
            let readings = source.readers.compactMap { location, issuer -> (text: String?, issuer: TokenIssuer)? in
                switch location {
                case .bearer:
                    return AuthorizationHeader.bearerToken(in: value).map { ($0, issuer) }
                case .header(_, let prefix):
                    return (
                        value.hasPrefix(prefix) ? String(value.dropFirst(prefix.count).drop { $0 == " " }) : nil, issuer
                    )
                case .parameter, .cookie:
                    return (value, issuer)
                }
            }
            return readings.isEmpty ? nil : (source.name, readings)
        }
    }
}

/// Collects the changes that the tokens make to their request.
private struct Admitting {
    private let path: RequestPath
    private var query: Substring?
    private var admission = MeshVerdict.Admission()

    init(path: RequestPath, removing headers: [String]) {
        (self.path, query, admission.removedHeaders) = (path, path.query, headers)
    }

    /// If there are several tokens, the claims come from the first.
    mutating func add(_ token: TokenIssuer.Verified, from source: TokenRule.Location, by rule: TokenRule) {
        if admission.claims == nil { (admission.claims, admission.addedHeaders) = (token.claims, token.headers) }
        guard !rule.forwardsToken else { return }
        if case .header(let name, _) = source { admission.removedHeaders.append(name) }
        if case .parameter(let name) = source {
            let others = (query ?? "").split(separator: "&").filter { $0.parameter.name != name }
            query = others.isEmpty ? nil : others.joined(separator: "&")[...]
        }
    }

    var result: MeshVerdict.Admission {
        var result = admission
        if path.isChanged || query?.utf8.count != path.query?.utf8.count {
            result.path = path.normalized + (query.map { "?\($0)" } ?? "")
        }
        return result
    }
}

extension TokenRule.Location {
    /// The location without its prefix, so that it is equal for all rules that read the same value.
    fileprivate var withoutPrefix: Self {
        switch self {
        case .bearer: .header("authorization", prefix: "")
        case .header(let name, _): .header(name, prefix: "")
        case .parameter, .cookie: self
        }
    }

    /// Joins repeated values into an invalid token, because the service might read a different one than was verified.
    fileprivate func value(in http: MeshRequest.HTTP, query: Substring?) -> String? {
        var values: [String] = []
        switch self {
        case .bearer: return http.header("authorization")
        case .header(let name, _): return http.header(name)
        case .parameter(let name):
            for pair in query?.split(separator: "&").map(\.parameter) ?? [] where pair.name == name {
                values.append(pair.value)
            }
        case .cookie(let name):
            var seen: Set<String> = []
            for pair in http.header("cookie")?.split(whereSeparator: { $0 == ";" || $0 == "," }) ?? [] {
                let parts = pair.split(separator: "=", maxSplits: 1).map { $0.trimmingCharacters(in: [" ", "\""]) }
                if parts.count == 2, parts[0] == name, seen.insert(parts[1]).inserted { values.append(parts[1]) }
            }
        }
        return values.isEmpty ? nil : values.joined(separator: ",")
    }
}

extension Substring {
    fileprivate var parameter: (name: String, value: String) {
        func decoded(_ text: Substring) -> String {
            String(decoding: PathReadings.decoded(Array(text.utf8)), as: UTF8.self)
        }
        let name = prefix { $0 != "=" }
        return (decoded(name), decoded(self[name.endIndex...].dropFirst()))
    }
}
