import ApusApp

struct UserRoutes: Sendable {
    let service: UserService
    let jobs: AccountJobs
    let auth: Peer

    func add(to app: ComponentContext) {
        let router: RouteCollection<ServiceContext> = app.router
        router.post("/users") { request, context -> Response in
            let user = try await service.create(try await request.decodeStrictly(context: context))
            var response = try Response.json(UserAPI.UserResponse(user), status: .created)
            response.headers[.location] = "/users/\(user.id)"
            return response
        }
        app.router(for: Audience.buyers(.profile).owningTheAccount).get("/users/:id") { _, _ -> Response in
            guard let user = try await service.store.user(id: Caller.current.user) else {
                throw UserService.accountGone
            }
            return try Response.json(UserAPI.UserResponse(user))
        }
        let owners: RouterGroup<ServiceContext> = app.router(for: Audience.loggedInUsers.owningTheAccount)
        owners.delete("/users/:id") { request, context -> Response in
            let body: UserAPI.DeleteRequest = try await request.decodeStrictly(context: context)
            return try await respond(to: service.delete(Caller.current.user, password: body.password))
        }
        owners.post("/users/:id/password") { request, context -> Response in
            let caller: Caller = Caller.current
            let body: UserAPI.ChangePasswordRequest = try await request.decodeStrictly(context: context)
            return try await respond(to: service.changePassword(of: caller.user, body, keeping: caller.sessionID))
        }
        router.post("/users/password-resets") { request, context -> Response in
            let body: UserAPI.ResetRequest = try await request.decodeStrictly(context: context)
            let email: EmailAddress = try EmailAddress(body.email, field: "email")
            try await jobs.requestReset(for: service.store.account(email: email.text)?.id)
            return Response(status: .accepted)
        }
        router.post("/users/password-resets/check") { request, context -> Response in
            let body: UserAPI.CheckResetRequest = try await request.decodeStrictly(context: context)
            _ = try await service.account(resetToken: body.token)
            return .noContent
        }
        router.post("/users/password-resets/confirm") { request, context in
            try await respond(to: service.reset(request.decodeStrictly(context: context)))
        }
    }

    /// Tries to end the earlier sessions before the response. If that fails, the job of the change ends them.
    private func respond(to change: CredentialVersion) async -> Response {
        _ = try? await Deadline.within(.seconds(2)) { try await auth.call(AuthRPC.endSessions, change) }
        return .noContent
    }
}
