import ApusApp
import ApusRPC
import ApusSQL
import ApusSecurity
import Testing

@testable import shop

@Suite struct UserServiceTests {
    let clock = MovableClock()

    func service(cost: PasswordHash.Cost = Fixtures.cheapCost) async throws -> UserService {
        UserService(
            store: UserStore(database: try await Fixtures.database(UserStore.migrations)),
            hasher: PasswordHasher { cost },
            clock: clock.clock)
    }

    static func request(
        name: String = "Ada", email: String = "ada@example.org", password: String = "correct horse"
    ) -> UserAPI.CreateRequest {
        UserAPI.CreateRequest(name: name, email: email, password: password)
    }

    @Test func `creates and finds a user`() async throws {
        let service = try await service()
        let user = try await service.create(Self.request(name: "  Ada Lovelace ", email: " Ada@Example.ORG "))
        #expect(user.name == "Ada Lovelace")
        #expect(user.email == "ada@example.org")
        #expect(try await service.store.user(id: user.id) == user)
        #expect(try await service.store.user(id: "nobody") == nil)
    }

    @Test func `an address is taken once, in any case`() async throws {
        let service = try await service()
        _ = try await service.create(Self.request())
        let problem = try await #require(throws: Problem.self) {
            try await service.create(Self.request(email: "ADA@example.org"))
        }
        #expect(problem.status == 409)
        #expect(problem.slug == "email-taken")
    }

    @Test func `only one of many concurrent sign-ups gets the address`() async throws {
        let service = try await service()
        let created = await withTaskGroup(of: Bool.self) { group in
            for _ in 0..<10 {
                group.addTask { (try? await service.create(Self.request())) != nil }
            }
            return await group.reduce(0) { $0 + ($1 ? 1 : 0) }
        }
        #expect(created == 1)
    }

    @Test(arguments: [
        (Self.request(name: ""), "name"), (Self.request(name: "   "), "name"),
        (Self.request(name: String(repeating: "a", count: 101)), "name"), (Self.request(name: "a\u{0}b"), "name"),
        (Self.request(email: "ada"), "email"), (Self.request(email: "ada@localhost"), "email"),
        (Self.request(email: "a@b@c.de"), "email"), (Self.request(email: "a b@c.de"), "email"),
        (Self.request(email: ".a@c.de"), "email"), (Self.request(email: "a@-c.de"), "email"),
        (Self.request(email: String(repeating: "a", count: 250) + "@c.de"), "email"),
        (Self.request(password: "1234567"), "password"),
        (Self.request(password: String(repeating: "p", count: 129)), "password"),
    ])
    func `a field over its limits is named`(request: UserAPI.CreateRequest, field: String) async throws {
        let service = try await service()
        let problem = try await #require(throws: Problem.self) { try await service.create(request) }
        #expect(problem.status == 422)
        #expect(problem.extensions["field"] == .string(field))
    }

    @Test func `all invalid fields are named together`() async throws {
        let service = try await service()
        let problem = try await #require(throws: Problem.self) {
            try await service.create(Self.request(name: "", email: "x", password: ""))
        }
        guard case .array(let errors) = problem.extensions["errors"] else {
            Issue.record("no list of errors")
            return
        }
        #expect(errors.count == 3)
    }

    @Test func `a password is right or wrong, an unknown user the same as a wrong password`() async throws {
        let service = try await service()
        let user = try await service.create(Self.request())
        #expect(try await service.logIn(.init(email: "ADA@example.org", password: "correct horse")).userID == user.id)
        for request in [
            UserAPI.VerifyRequest(email: "ada@example.org", password: "wrong horse"),
            UserAPI.VerifyRequest(email: "bob@example.org", password: "correct horse"),
            UserAPI.VerifyRequest(email: "nonsense", password: "correct horse"),
            UserAPI.VerifyRequest(email: "ada@example.org", password: ""),
        ] {
            let problem = try await #require(throws: Problem.self) { try await service.logIn(request) }
            #expect(problem == Problem.invalidCredentials)
        }
    }

    @Test func `a login renews the hash when the cost was changed`() async throws {
        let store = UserStore(database: try await Fixtures.database(UserStore.migrations))
        let old = UserService(
            store: store, hasher: PasswordHasher { Fixtures.cheapCost }, clock: clock.clock)
        _ = try await old.create(Self.request())
        let dearer = PasswordHash.Cost(log2N: 5, r: 8, p: 1)
        let new = UserService(store: store, hasher: PasswordHasher { dearer }, clock: clock.clock)
        _ = try await new.logIn(.init(email: "ada@example.org", password: "correct horse"))
        let stored = try await store.account(email: "ada@example.org")
        #expect(stored?.passwordHash?.cost == dearer)
        _ = try await new.logIn(.init(email: "ada@example.org", password: "correct horse"))
    }
}
