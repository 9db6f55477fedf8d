import ApusJSON
import ApusPrimitives

/// Enforces an `AccessPolicy`.
///
/// Rate limits per address are checked before the credentials, which limits how fast a client can guess credentials.
/// Rate limits that all clients share are checked last, so that rejected requests do not count against those limits.
struct AccessFilter: RequestFilter, Sendable {
    typealias Limit = (limit: RateLimit, counter: RequestCounter)

    private let addresses: AddressRules
    private let credentials: CredentialCheck?
    private let early: [Limit]
    private let late: [Limit]

    init(addresses: AddressRules, credentials: CredentialCheck?, limits given: [Limit]) {
        var names: Set<String> = []
        let limits = given.filter { names.insert($0.limit.name).inserted }
        (self.addresses, self.credentials) = (addresses, credentials)
        early = limits.filter { $0.limit.key == .address }
        let others = limits.filter { $0.limit.key != .address }
        late = others.filter { $0.limit.key != nil } + others.filter { $0.limit.key == nil }
    }

    func inspect(_ request: Request) -> Verdict {
        let client = addresses.client(of: request)
        do throws(Problem) {
            guard addresses.admits(client, of: request) else {
                throw .forbidden("Requests from this address are not allowed.")
            }
            try count(early, request, client, nil)
            guard let credentials else { return admit(request, client, .success(nil)) }
            switch try credentials.identify(request) {
            case .principal(let principal): return admit(request, client, .success(principal))
            case .newToken(let token):
                return request.decide {
                    await credentials.verify(token)
                } then: {
                    admit(request, client, $0.map(Optional.some))
                }
            }
        } catch {
            return .reply(LocalReply(error))
        }
    }

    private func admit(_ request: Request, _ client: IPAddress?, _ found: Result<Principal?, Problem>) -> Verdict {
        do throws(Problem) {
            let principal = try found.get()
            if let principal { try credentials?.authorize(principal, for: request) }
            try count(late, request, client, principal)
            return .pass
        } catch {
            return .reply(LocalReply(error))
        }
    }

    private func count(_ limits: [Limit], _ request: Request, _ client: IPAddress?, _ principal: Principal?)
        throws(Problem)
    {
        for (limit, counter) in limits {
            let bucket: RequestCounter.Bucket =
                switch (limit.key, principal) {
                case (nil, _): .all
                case (.user, let principal?): .text([principal.issuer, principal.name].hashValue)
                case (.user, nil), (.address, _): .address(client?.subscriber)
                case (.header(let name), _): .text(value(of: name, in: request).hashValue)
                }
            if let rejection = counter.rejection(for: bucket) { throw rejection }
        }
    }

    private func value(of header: String, in request: Request) -> String? {
        (credentials?.sets(header) == true ? request.headers(header) : request.receivedHeaders(header)).first
    }
}

extension Request {
    /// Returns a header's values as the client sent them. Access checks must use this instead of `head`, because
    /// editing a request removes untrusted `X-Forwarded-*` headers from `head`, and a deny rule may match on those.
    func receivedHeaders(_ name: String) -> [String] { (received ?? head).values(of: name) }
}
