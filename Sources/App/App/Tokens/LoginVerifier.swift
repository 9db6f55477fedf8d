import ApusPrimitives
import ApusSecurity
import ServiceLifecycle

/// Turns the bearer tokens of an application's `LoginProvider`s into callers, on all ports of a process.
package final class LoginVerifier: Sendable {
    private struct Issuer {
        let rules: LoginProvider.Issuer
        let keys: IssuerKeys
        var tokens: JWTVerifier
        let revocations: Revocations?
        /// Whether a client's request reads the store, instead of relying on the watch.
        let readsStore: Bool
        let users: UserNamespace

        init(_ rules: LoginProvider.Issuer, of users: UserNamespace, in environment: ComponentEnvironment) {
            self.rules = rules
            self.users = users
            keys = IssuerKeys(of: rules, in: environment)
            var claimRules = JWTRules(
                issuers: rules.names.flatMap(JWTRules.names(ofIssuer:)), audiences: rules.audiences)
            claimRules.acceptsClientAsAudience = !rules.isFromVariable && rules.sessions == nil
            claimRules.requiresStandardTypes = !claimRules.acceptsClientAsAudience
            tokens = JWTVerifier(claimRules, keys: keys.published, clock: environment.clock)
            if rules.sessions != nil {
                tokens.algorithms = [.es256]
                tokens.requiresAccessTokenHeader = true
            }
            revocations = rules.sessions.map {
                Revocations(store: environment.store, prefix: $0.settings.revocationPrefix, logger: environment.logger)
            }
            let runsPartitions: Bool = environment.runtime()?.data.isPartitioned == true
            readsStore = !runsPartitions || rules.sessions?.partitionsReadStore == true
        }
    }

    /// A verified token, with all that its next use needs. It is a class, so that a lookup retains one object.
    private final class Checked: Sendable {
        let token: JWTVerifier.Verified
        let caller: Caller
        let verifier: JWTVerifier
        let revocations: Revocations?
        let readsStore: Bool
        let sessionID: String?
        /// The client whose removal also ends the token.
        let clientID: String?

        init(_ token: JWTVerifier.Verified, of caller: Caller, from issuer: Issuer) {
            self.token = token
            self.caller = caller
            verifier = issuer.tokens
            revocations = issuer.revocations
            readsStore = issuer.readsStore
            sessionID = caller.sessionID
            clientID = caller.isMachine ? token.claims.clientID : nil
        }
    }

    /// Anybody can cause a warning, so each kind is logged once in this interval, with a limited part of the token.
    private static let warningInterval: Duration = .seconds(10)
    private static let maxLoggedBytes: Int = 200

    private let issuers: [Issuer]
    private let verifiers: [(verify: LoginProvider.Verify, users: UserNamespace)]
    private let environment: ComponentEnvironment
    private let checked: CheckedTokens<Checked> = CheckedTokens(maxBytes: 8 << 20)
    private let nextWarnings: Locked<[String: MonotonicTime]> = Locked([:])

    /// - Throws: `AppError` for an issuer that is listed twice, and for sources whose user IDs can collide.
    package init(_ providers: [LoginProvider], in environment: ComponentEnvironment) throws {
        self.environment = environment
        verifiers = providers.compactMap { provider in
            provider.verify.map { ($0, UserNamespace(of: provider, among: providers)) }
        }
        issuers = providers.compactMap { provider in
            provider.issuer.map { Issuer($0, of: UserNamespace(of: provider, among: providers), in: environment) }
        }
        try DeclaredName.checkDistinct(issuers.flatMap(\.rules.names)) { "the issuer \($0) is listed twice" }
        try UserNamespace.checkDisjoint(providers)
    }

    var services: [any Service] { issuers.compactMap(\.revocations) }

    /// The services that keep the keys of the application's own sessions at hand.
    var prefetchers: [any Service] {
        issuers.compactMap { issuer in
            issuer.rules.component.map { issuer.keys.prefetching(from: $0.name, in: AppContext(environment)) }
        }
    }

    package var authenticate: Caller.Authenticate { { try await self.caller(for: $0) } }

    func revocations(of component: String) -> Revocations? {
        issuers.first { $0.rules.component?.name == component }?.revocations
    }

    /// Begins to fetch the keys of the outside providers. The first request then need not wait for them, and the log
    /// shows a wrong issuer at the start. The components that issue sessions are not running yet.
    func preloadKeys() {
        for issuer in issuers where issuer.rules.component == nil { issuer.keys.published.preload() }
    }

    /// Returns the caller of a token. An unknown one that is not a JWT is anonymous, so that a route can have API keys.
    ///
    /// - Parameter isForwarded: whether a peer sends it, whose request has just been checked against the store.
    /// - Throws: `Problem` 401 for a rejected token, and 503 while keys or revocations are unavailable; a verifier's error.
    package func caller(for text: String, isForwarded: Bool = false) async throws -> Caller {
        do {
            guard let known = checked[text], try known.verifier.recheck(known.token) else {
                return try await verify(text, isForwarded: isForwarded)
            }
            return try await admit(known, isForwarded: isForwarded)
        } catch {
            throw Problem.ofTokenCheck(error)
        }
    }

    /// It is not inlined, so that a cached token needs only a small async frame.
    @inline(never)
    private func verify(_ text: String, isForwarded: Bool) async throws -> Caller {
        let parsed: Result<JSONWebToken, any Error> = Result { try JSONWebToken(text) }
        let token: JSONWebToken? = try? parsed.get()
        let name: String = token?.claimedIssuer ?? ""
        if let token, let issuer = try await issuer(named: name) {
            let known: Checked = try await check(token, of: issuer)
            checked.remember(text, known)
            return try await admit(known, isForwarded: isForwarded)
        }
        for (verify, users) in verifiers {
            // A call to a peer must not pass the token on, or it would be verified without end.
            if let caller = try await Caller.anonymously({ try await verify(text, environment) }) {
                return try place(caller, in: users)
            }
        }
        if case .failure(let error) = parsed {
            if error as? TokenError == .malformed { return .anonymous }
            throw error
        }
        warn("a token has another issuer", found: [name], expected: issuers.flatMap(\.rules.names))
        throw TokenError.issuer
    }

    private func issuer(named name: String) async throws -> Issuer? {
        if let issuer = issuers.first(where: { $0.rules.names.contains(name) }) { return issuer }
        if let issuer = issuers.first(where: { $0.tokens.issuers.contains(name) }) { return issuer }
        for var issuer in issuers {
            guard try await issuer.rules.sessions?.oauthURL?(AppContext(environment)).text == name else { continue }
            issuer.tokens.issuers = [name]
            return issuer
        }
        return nil
    }

    private func check(_ token: JSONWebToken, of issuer: Issuer) async throws -> Checked {
        do {
            let (verified, members) = try await issuer.tokens.verify(token)
            return Checked(verified, of: try caller(of: verified.claims, members, from: issuer), from: issuer)
        } catch let error as TokenError where error == .audience {
            let found: [String] = issuer.tokens.rules.audiences(of: try JWTClaims(token.payload))
            warn(
                "a token of \(issuer.rules.names[0]) has another audience", found: found,
                expected: issuer.rules.audiences)
            throw error
        } catch let error as TokenError where error == .noAudience {
            warn(
                "a token of \(issuer.rules.names[0]) has no audience; add the claim aud in the provider's settings",
                found: [], expected: issuer.rules.audiences)
            throw error
        } catch let error as TokenError where error == .algorithm(notAmong: issuer.tokens.algorithms) {
            warn(
                "a token of \(issuer.rules.names[0]) is not signed with an asymmetric key; choose one in the provider's settings",
                found: [token.algorithm], expected: issuer.tokens.algorithms.map(\.rawValue))
            throw error
        }
    }

    private func caller(of claims: JWTClaims, _ members: [String: JSONValue], from issuer: Issuer) throws -> Caller {
        let rules: LoginProvider.Issuer = issuer.rules
        if claims.isAnonymousSignIn, !rules.allowsAnonymousUsers {
            warn("an anonymous sign-in counts as no token", found: rules.names, expected: ["allowsAnonymousUsers"])
            return .anonymous
        }
        guard let user = claims.subject, !user.isEmpty else { return .anonymous }
        if rules.isFromVariable {
            return try place(Caller(user: user, scopes: claims.scopes, claims: claims.texts), in: issuer.users)
        }
        let nested = LoginClaims(members)
        var texts: [String: String] = nested.texts
        var scopes: [String]? = nested.scopes(in: rules.scopeClaims)
        // A user who logs in may choose any name, including that of the token's client.
        let isLogin: Bool = claims.issuer == rules.sessions?.settings.issuer
        texts[Caller.machineClaim] = !isLogin && (nested.isMachine || claims.isOfGoogleServiceAccount) ? "true" : nil
        texts[SessionSettings.componentClaim] = rules.component?.name
        // An OAuth client is always limited to its scopes, even if it has none.
        if rules.sessions != nil, !isLogin { scopes = scopes ?? [] }
        let caller = Caller(user: user, scopes: scopes, claims: texts)
        // The ID of a session is checked when it begins, because another source's user may exchange a token for one.
        return try rules.component == nil ? place(caller, in: issuer.users) : issuer.users.addingPrefix(to: caller)
    }

    private func place(_ caller: Caller, in users: UserNamespace) throws -> Caller {
        if let subject = caller.subject, users.isReserved(subject) {
            warn("a token names a user of another login source", found: [subject], expected: ["sharingUsers()"])
            throw Problem.unauthorized("The access token names a user of another login.")
        }
        return users.addingPrefix(to: caller)
    }

    @inline(__always)
    private func admit(_ known: Checked, isForwarded: Bool) async throws -> Caller {
        guard let revocations = known.revocations else { return known.caller }
        let readsStore: Bool = known.readsStore && !isForwarded
        guard let id = known.sessionID, try await !revocations.contains(sessionID: id, readsStore: readsStore) else {
            throw TokenError.revoked
        }
        if let client = known.clientID, try await revocations.contains(sessionID: client, readsStore: readsStore) {
            throw TokenError.revoked
        }
        return known.caller
    }

    private func warn(_ message: String, found: [String], expected: [String]) {
        let now: MonotonicTime = environment.time.now()
        guard nextWarnings.withLock({ $0[message] ?? now }) <= now else { return }
        nextWarnings.withLock { $0[message] = now + Self.warningInterval }
        let text = String(decoding: found.joined(separator: ", ").utf8.prefix(Self.maxLoggedBytes), as: UTF8.self)
        environment.logger.warning(
            "\(message)", metadata: ["found": "\(text)", "expected": "\(expected.joined(separator: ", "))"])
    }
}

extension AppRuntime {
    /// Makes the hosts that are added later verify these tokens, and returns the services that must run for that.
    mutating func accept(_ providers: [LoginProvider], preloadsKeys: Bool) throws -> [any Service] {
        guard !providers.isEmpty else { return [] }
        let environment: ComponentEnvironment = makeEnvironment(for: ComponentInstance(layout.application))
        let verifier: LoginVerifier = try LoginVerifier(providers, in: environment)
        if preloadsKeys { verifier.preloadKeys() }
        settings.verifier = verifier
        // Only an RPC call has that value, and those on the private port come from peers.
        settings.host.authenticate = {
            try await verifier.caller(for: $0, isForwarded: Caller.incomingAuthorization != nil)
        }
        return verifier.services + (preloadsKeys ? verifier.prefetchers : [])
    }
}
