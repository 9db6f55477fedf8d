import ApusTesting
import Foundation
import HTTPTypes
import TestSupport
import Testing

@testable import courses

/// The organisations of the example, which must learn and change nothing of each other.
struct CoursesTenantTests {
    /// The parts of `contract.json` that say who may call what.
    private struct Contract: Decodable {
        struct Method: Decodable { let audience: String, route: String? }
        struct Component: Decodable { let methods: [Method], routes: [String], routeAudiences: [String: String]? }

        let components: [Component]

        var audiences: [(route: String, audience: String)] {
            components.flatMap { component in
                component.methods.compactMap { method in method.route.map { ($0, method.audience) } }
                    + component.routes.map { ($0, component.routeAudiences?[$0] ?? "anyone") }
            }
        }
    }

    private struct Tenant {
        let id: UUID, key: NewKey, booking: UUID
    }

    private static let contractFile = ForeignProgram.repository.appending(path: "Examples/Courses/contract.json")

    /// The routes that name no organisation, with the statuses for an outsider and for an outsider's key.
    private static let shared: [String: [Int]] = [
        "POST /accounts": [422, 422], "POST /auth/login": [422, 422], "POST /auth/refresh": [422, 422],
        "POST /auth/logout": [403, 403], "GET /.well-known/jwks.json": [200, 200], "POST /organisations": [422, 403],
        "GET /courses": [200, 200], "GET /courses/{id}": [404, 404], "PUT /courses/{id}": [403, 403],
        "GET /courses/{id}/cover": [404, 404], "PUT /courses/{id}/cover": [403, 403],
        "GET /courses/{id}/handout": [404, 403], "PUT /courses/{id}/handout": [403, 403], "GET /bookings": [200, 403],
        "PUT /bookings/{id}": [409, 403], "DELETE /bookings/{id}": [404, 403], "GET /updates": [200, 403],
        "POST /hooks/payments": [401, 401],
    ]

    private func found(_ name: String, with course: Course, in app: TestApp) async throws -> Tenant {
        let admin = "\(name)-admin"
        let id = try await app.call(Organisations.create, NewOrganisation(name: name), as: admin).id
        let staff = Membership(organisation: id, member: "\(name)-staff", role: .member)
        try await app.call(Organisations.setMember, staff, as: admin)
        let request = StaffBookingRequest(organisation: id, id: UUID(), course: course.id)
        try await app.call(Bookings.bookAsStaff, request, as: staff.member)
        let key = try await app.call(Organisations.createKey, InOrganisation(organisation: id), as: admin)
        return Tenant(id: id, key: key, booking: request.id)
    }

    private func run(_ body: (TestApp, Course, _ acme: Tenant, _ rival: Tenant) async throws -> Void) async throws {
        try await Courses.test(startingAt: Courses.testStart, secrets: Courses.testSecrets) { app in
            let course = Course.sample(seats: 10)
            try await app.call(Catalog.publish, course, as: "root", scopes: ["admin"])
            try await body(app, course, found("acme", with: course, in: app), found("rival", with: course, in: app))
        }
    }

    @Test func `the contract file is current`() async throws {
        try await Courses.checkContract(at: Self.contractFile.path)
    }

    @Test func `no method or route serves the members or the key of another organisation`() async throws {
        // The contract is written anew, so that a method cannot be missing from it.
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        let file = directory.file("contract.json")
        try await ForeignProgram(["-i", try BuiltProgram.url("courses").path, "contract", file]).run()
        let contract = try JSONDecoder().decode(Contract.self, from: Data(contentsOf: URL(filePath: file)))
        try await run { app, course, acme, rival in
            for (route, audience) in contract.audiences {
                let words = route.components(separatedBy: " ")
                let target = words[1].replacing("{organisation}", with: "\(acme.id)").replacing(
                    "{member}", with: "rival-staff"
                )
                .replacing("{id}", with: "\(route.contains("/keys/") ? acme.key.id : acme.booking)")
                // A valid input, so that only the audience can reject it.
                var body: String? = words[0] == "GET" || words[0] == "DELETE" ? nil : "{}"
                if words[0] == "PUT", route.contains("/bookings/") { body = #"{"course":"\#(course.id)"}"# }
                if words[0] == "PUT", route.contains("/members/") { body = #"{"role":"admin"}"# }

                var statuses: [Int] = []
                for user in ["rival-staff", "rival-admin", nil] {
                    var headers: HTTPFields = [.init("Prefer")!: "wait=0"]
                    headers[.init("X-API-Key")!] = user == nil ? rival.key.secret : nil
                    let response = try await app.request(
                        .init(words[0])!, target, headers: headers, body: body, as: user)
                    #expect(!response.text.contains("acme"), "\(route): \(response.text)")
                    statuses.append(response.status)
                }
                let isOfTenant = route.contains("{organisation}")
                let expected = try #require(isOfTenant ? [403, 403] : Self.shared[route], "decide about \(route)")
                #expect(statuses == [expected[0], expected[0], expected[1]], "\(route)")
                #expect(audience.contains("of the organisation") == isOfTenant, "\(route) is for \(audience)")
            }

            // The rival's own organisation does not lend access to the key of another.
            try await app.call(
                Organisations.revokeKey, ByKey(organisation: rival.id, id: acme.key.id), as: "rival-admin")
            let all = OrganisationListing(organisation: acme.id, cursor: nil, limit: nil)
            let members = try await app.call(Organisations.listMembers, all, token: acme.key.secret).items
            #expect(members.map(\.member) == ["acme-admin", "acme-staff"])
            let bookings = try await app.call(Bookings.listOfStaff, all, token: acme.key.secret).items
            #expect(bookings.map(\.id) == [acme.booking])
            #expect(bookings.map(\.status) == [.held])
        }
    }

    @Test func `a change of a role or a key applies immediately, and the last admin stays`() async throws {
        try await run { app, _, acme, _ in
            let base = "/organisations/\(acme.id)"
            let key: HTTPFields = [.init("X-API-Key")!: acme.key.secret]
            #expect(try await app.request(.get, "\(base)/bookings", as: "acme-staff").status == 403)
            #expect(try await app.request(.post, "\(base)/keys", headers: key).status == 403)
            #expect(try await app.request(.delete, "\(base)/members/acme-admin", as: "acme-admin").status == 409)

            let promoted = Membership(organisation: acme.id, member: "acme-staff", role: .admin)
            try await app.call(Organisations.setMember, promoted, as: "acme-admin")
            #expect(try await app.request(.delete, "\(base)/members/acme-admin", as: "acme-staff").status == 204)
            #expect(try await app.request(.get, "\(base)/members", as: "acme-admin").status == 403)

            #expect(try await app.request(.get, "\(base)/keys", as: "acme-staff").decode() == [acme.key.id])
            #expect(try await app.request(.get, "\(base)/bookings", headers: key).status == 200)
            #expect(try await app.request(.delete, "\(base)/keys/\(acme.key.id)", as: "acme-staff").status == 204)
            #expect(try await app.request(.get, "\(base)/bookings", headers: key).status == 401)
        }
    }
}
