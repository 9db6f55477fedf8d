import ApusApp
import ApusHosting
import ApusRPC
import Hummingbird

/// The user service over HTTP.
struct UserRoutes: Sendable {
    let service: UserService
    let verifier: TokenVerifier

    func add(to router: Router<ServiceContext>) {
        router.post("/users") { request, context in try await create(request, context) }
        router.get("/users/:id") { request, context in try await show(request, context) }
        router.post("/internal/credentials/verify") { request, context in try await verify(request, context) }
    }

    private func create(_ request: Request, _ context: ServiceContext) async throws -> Response {
        let user = try await service.create(try await request.decodeStrictly(context: context))
        var response = try Response.json(UserAPI.UserResponse(user), status: .created)
        response.headers[.location] = "/users/\(user.id)"
        return response
    }

    /// Users can only see themselves; the response for another ID does not reveal whether that user exists.
    private func show(_ request: Request, _ context: ServiceContext) async throws -> Response {
        let caller = try await verifier.caller(of: request, needing: ShopScope.profile.rawValue)
        guard try context.identifier("id") == caller.user else {
            throw Problem.forbidden("You can only view your own account.")
        }
        guard let user = try await service.user(id: caller.user) else {
            throw Problem.notFound("This account no longer exists.")
        }
        return try Response.json(UserAPI.UserResponse(user))
    }

    private func verify(_ request: Request, _ context: ServiceContext) async throws -> Response {
        let userID = try await service.verify(try await request.decodeStrictly(context: context))
        return try Response.json(UserAPI.VerifyResponse(userID: userID))
    }
}
