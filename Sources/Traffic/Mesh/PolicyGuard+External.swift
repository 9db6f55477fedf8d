import ApusAuthorization
import ApusPrimitives
import ApusResilience

extension PolicyGuard {
    /// Asks the providers of the matching `CUSTOM` policies, one after the other. Unless one of them denies the request,
    /// the other policies then decide on it with the providers' changes.
    func decide(_ request: MeshRequest, asking gate: ExternalGate, by enforcement: Enforcement) async -> MeshVerdict {
        var grant = gate.removingForged(from: request)
        // A plaintext request to a strict port is rejected below, so no provider is asked.
        let lacksTLS: Bool = request.principal == nil && enforcement.peers.strictPolicy(port: request.port) != nil
        let matches: [Authorizer.CustomMatch] =
            lacksTLS ? [] : gate.matches(grant.applied(to: request), trustedProxies: trustedProxies)
        for match in matches {
            ledger.noteMatch(enforcement.ledgerEntries[match.position])
            func deny(_ status: Int, _ message: String, response: ExternalResponse? = nil) -> MeshVerdict {
                var denial = MeshVerdict.Denial(status: status, rule: match.rule, message: message)
                denial.response = response
                return log.reject(request, denial)
            }
            guard let provider = gate.providers[match.provider] else {
                return deny(403, "RBAC: access denied: the provider \(match.provider) is not defined")
            }
            let subject = ExternalCheck.Subject(request, for: provider.check, trustedProxies: trustedProxies)
            guard let message = provider.check.message(about: subject) else {
                return deny(403, "RBAC: access denied: an HTTP provider cannot check this request")
            }
            var errorResponse: ExternalResponse?
            do {
                switch try await providers.ask(provider, message, about: subject) {
                case .allow(let changes): grant.merge(changes)
                case .error(let response):
                    errorResponse = response
                    throw MeshError("it sent an error response with status \(response.status)")
                case .deny(let response):
                    let status = response.status >= 400 ? response.status : 403
                    return deny(status, "RBAC: access denied by the authorization service", response: response)
                }
            } catch {
                // A caller must not be able to make the check fail open by setting a short deadline.
                let wasCutShort =
                    Task.isCancelled
                    || Deadline.current?.remaining(at: TimeSource.continuous.now()) ?? .seconds(1) <= .zero
                log.note(
                    .providerError, request, rule: match.rule,
                    denial: .init(
                        status: 503, rule: match.rule, message: "\(provider.name): \(ErrorText.describe(error))"))
                if provider.check.failsOpen, !wasCutShort { continue }
                let status = provider.check.statusOnError
                return deny(status, "the authorization service is unavailable", response: errorResponse)
            }
        }
        return await decide(grant.applied(to: request), by: enforcement).after(grant)
    }
}
