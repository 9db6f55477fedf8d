import HTTPTypes

extension ComponentContext {
    /// Adds routes to `router` behind the check of their audience, and records it for `describe` and the contract.
    private struct AudienceRoutes: RouterMethods {
        typealias Context = ServiceContext

        let app: ComponentContext
        let audience: Audience

        func on<Responder: HTTPResponder>(_ path: RouterPath, method: HTTPRequest.Method, responder: Responder) -> Self
        where Responder.Context == Context {
            let route: String = "\(method.rawValue) \(path)"
            app.declare { $0.audiences[route] = audience }
            app.checkRules(of: audience, for: "the route '\(route)'") { try $0.checkApplies(toPath: path.description) }
            let check: AudienceCheck = app.check(of: audience)
            let hasRules: Bool = !audience.rules.isEmpty
            let checked: CallbackResponder<ServiceContext> = CallbackResponder { request, context in
                try await context.runningCalls {
                    try check.checkToken()
                    if hasRules { try await check.checkRules(for: .path(context.parameters)) }
                    return try await responder.respond(to: request, context: context)
                }
            }
            _ = app.router.on(path, method: method, responder: checked)
            return self
        }

        /// The group around it keeps its own middleware, and never calls this.
        func add(middleware: any MiddlewareProtocol<Request, Response, Context>) -> Self { self }
    }

    /// Returns a group of `router` whose routes admit only this audience. Its rules read the parameters of their paths.
    public func router(for audience: Audience) -> RouterGroup<ServiceContext> {
        AudienceRoutes(app: self, audience: audience).group()
    }

    func check(of audience: Audience) -> AudienceCheck {
        AudienceCheck(audience, places: environment.login.tokenPlaces)
    }

    /// Returns a copy of a service for the public port, whose methods admit only this audience.
    func restricting(_ service: RPCService, to audience: Audience) -> RPCService {
        let check: AudienceCheck = check(of: audience)
        var restricted: RPCService = service
        for method in service.outlines where !audience.rules.isEmpty {
            restricted = applyingRules(of: check, to: method.signature, taking: method.input, in: restricted)
        }
        return audience.needsToken ? restricted.checkingCallers { try check.checkToken() } : restricted
    }

    /// Returns the function that runs the rules of an audience for an input, where the rows of its key are.
    ///
    /// - Parameter name: the method or the route that has this input.
    func rules<Input: Codable & Sendable>(of check: AudienceCheck, for input: Input.Type, of name: String)
        -> @Sendable (Input) async throws -> Void
    {
        checkRules(of: check.audience, for: "'\(name)'") { try $0.checkApplies(to: input) }
        guard partitionKey != nil else { return { try await check.checkRules(for: .input($0)) } }
        // The owner cannot tell the front's call of the method from a peer's, so the rules are a method of their own.
        let method: RPCMethod<Input, NoContent> = RPCMethod("ApusAudiences." + DeclaredName.escaping(name), .safe)
        let service: RPCService = service(for: method, hasCaller: check.audience.needsToken) { input in
            try await check.checkRules(for: .input(input))
            return NoContent()
        }
        if partition != nil { addInternal(service) }
        return { input in
            if !check.admitsWithoutRules { _ = try await service.call(method, input) }
        }
    }

    private func applyingRules<Input: Codable & Sendable>(
        of check: AudienceCheck, to method: RPCSignature, taking input: Input.Type, in service: RPCService
    ) -> RPCService {
        guard method.streaming == .none else {
            reject(
                "the method '\(method.name)'", because: AppError("it has streams, so its audience cannot have a rule"))
            return service
        }
        return service.checkingInput(input, of: method.name, by: rules(of: check, for: input, of: method.name))
    }

    /// Fails the start if `check` throws for a rule.
    func checkRules(of audience: Audience, for subject: String, _ check: (AudienceRule) throws -> Void) {
        do { try audience.rules.forEach(check) } catch { reject("the audience of \(subject)", because: error) }
    }
}
