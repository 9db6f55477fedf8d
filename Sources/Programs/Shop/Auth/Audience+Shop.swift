import ApusApp

extension Audience {
    /// The part of an input or a path that names an account.
    private struct InAccount: Decodable {
        let id: String
    }

    /// Users who have logged in, and the OAuth clients to which they have granted the scope.
    static func buyers(_ scope: ShopScope) -> Audience { .users(within: scope.rawValue) }

    /// Users with the merchant role, and the programs that the operator has registered with the scope `merchant`.
    static func merchants(in app: ComponentContext) -> Audience {
        let users: Peer = app.optionalPeer(Users.self)
        // Any buyer can grant the scope. The role is not in the token, so revoking it takes effect immediately.
        let people: Audience = buyers(.merchant).where("merchant") { (_: NoContent) in
            let account: UserAPI.UserResponse? = try await users.call(UserRPC.find, Caller.current.user).user
            guard account?.merchant == true else { throw Problem.forbidden("This account is not a merchant.") }
            return true
        }
        return people.or(.machines(with: ShopScope.merchant.rawValue))
    }

    /// Users who have logged in themselves. No scope gives an OAuth client this access.
    static let loggedInUsers: Audience = Audience.users.where("logged in") { (_: NoContent) in
        Caller.current.scopes == nil
    }

    /// Those of the callers whose own account the input names. Others do not learn whether that account exists.
    var owningTheAccount: Audience {
        self.where("owner of the account") { (input: InAccount) in
            try Identifiers.recordID(input.id) == Caller.current.user
        }
    }
}
