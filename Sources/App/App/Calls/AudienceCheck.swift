/// Decides whether an audience admits `Caller.current`: first by the token alone, and then by the rules.
final class AudienceCheck: RouterMiddleware {
    typealias Context = ServiceContext

    let audience: Audience
    private let missingToken: Problem

    /// - Parameter places: the application's places for tokens, which a 401 names.
    init(_ audience: Audience, places: [TokenPlace]) {
        self.audience = audience
        missingToken = .tokenMissing(besides: places)
    }

    /// Rejects a caller whom no input can admit, so that the input need not be decoded.
    func checkToken() throws {
        let caller: Caller = Caller.current
        guard !audience.alternatives.contains(where: { $0.includes(caller) }) else { return }
        guard caller.subject != nil else { throw missingToken }
        if let scope = audience.alternatives.lazy.compactMap({ $0.scope(for: caller) }).first {
            throw Problem.insufficientScope(scope)
        }
        guard audience.isPlain else { throw denial }
        throw Problem.forbidden("This access token does not belong to a user.")
    }

    /// Whether the caller is admitted whatever the input is.
    var admitsWithoutRules: Bool {
        let caller: Caller = Caller.current
        return audience.alternatives.contains { $0.rules.isEmpty && $0.includes(caller) }
    }

    /// Throws unless the caller passes all rules of an alternative that includes its token.
    func checkRules(for source: AudienceRule.Source) async throws {
        guard !admitsWithoutRules else { return }
        let caller: Caller = Caller.current
        var firstError: (any Error)?
        for alternative in audience.alternatives where alternative.includes(caller) {
            do {
                if try await Self.all(alternative.rules, admit: source) { return }
            } catch {
                firstError = firstError ?? error
            }
        }
        throw firstError ?? (caller.subject == nil ? missingToken : denial)
    }

    /// Checks only the token of a request.
    func handle(
        _ request: Request, context: ServiceContext,
        next: @concurrent (Request, ServiceContext) async throws -> Response
    ) async throws -> Response {
        try await context.runningCalls {
            try checkToken()
            return try await next(request, context)
        }
    }

    private var denial: Problem { .forbidden("This call is only for \(audience.text).") }

    private static func all(_ rules: [AudienceRule], admit source: AudienceRule.Source) async throws -> Bool {
        for rule in rules where try await !rule.admits(source) { return false }
        return true
    }
}
