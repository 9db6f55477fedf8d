import ApusApp
import Foundation

/// The member that every input with the data of an organisation has.
struct InOrganisation: Codable { let organisation: UUID }

/// The audiences of an organisation's data, for all components.
struct Tenants {
    let members: Audience
    let admins: Audience
    let keys: Audience = .machines.where("key of the organisation") { (input: InOrganisation) in
        Caller.current.subject == Organisations.callerPrefix + input.organisation.uuidString
    }

    init(in app: ComponentContext) {
        let organisations: Peer = app.optionalPeer(Organisations.self)
        // Roles are read for each call instead of being put into tokens, so a change applies immediately.
        @Sendable func roles(_ input: InOrganisation) async throws -> [Role] {
            try await organisations.call(
                Organisations.roles, ByMember(organisation: input.organisation, member: Caller.current.user))
        }
        members = .users.where("member of the organisation") { try await !roles($0).isEmpty }
        admins = .users.where("admin of the organisation") { try await roles($0).contains(.admin) }
    }
}
