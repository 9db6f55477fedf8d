import ApusApp

enum AccountPages {
    static let path: String = "/store/account"
    static let forgotPath: String = "/store/forgot"
    static let resetPath: String = "/store/reset"
    private static let deletePath: String = "/store/account/delete"

    static func add(to routes: StoreRoutes) {
        routes.form(path, for: .buyer, page: accountPage) { request in
            let password: String = request["new_password"]
            do {
                try await request.api.asUser {
                    let change: UserAPI.ChangePasswordRequest = try .init(
                        id: Caller.current.user, currentPassword: request["current_password"], newPassword: password)
                    return try await $0.users.call(UserRPC.changePassword, change)
                }
            } catch let problem as Problem where problem.status == 409 || problem.slug == "wrong-password" {
                // After a double click, the first request has already changed it.
                let email: String = try await request.api.user().email
                do { try await request.api.logIn(email: email, password: password) } catch { throw problem }
            }
            return .redirect(path, notice: "Your password has been changed.")
        }
        routes.form(deletePath, for: .buyer, page: deletePage) { request in
            let deletion: UserAPI.DeleteRequest = .init(password: request["password"])
            try await request.api.asUser { try await $0.users.call(UserRPC.delete, deletion) }
            request.api.session = nil
            return .redirect("/", notice: "Your account has been deleted.")
        }
        routes.form(forgotPath, for: .anyone, page: forgotPage) { request in
            _ = try await request.api.peers.users.call(UserRPC.requestReset, .init(email: request["email"]))
            return .redirect(
                LoginPages.url(LoginPages.path, from: request),
                notice: "If this address has an account, we have sent it a link to reset the password.",
                afterReset: LoginPages.url("", from: request))
        }
        routes.form(resetPath, for: .anyone, show: showReset) { request in
            let reset: UserAPI.ConfirmResetRequest = .init(
                token: request["token"], newPassword: request["new_password"])
            _ = try await request.api.peers.users.call(UserRPC.confirmReset, reset)
            request.api.session = nil
            return .redirect(
                LoginPages.url(LoginPages.path, from: request),
                notice: "Your password has been changed. Log in with the new one.", afterReset: "")
        }
    }

    private static func accountPage(_ request: StoreRequest) async throws -> StorePage {
        let user: UserAPI.UserResponse = try await request.api.user()
        // The hidden address tells a password manager which entry to update.
        let fields: HTML = """
            <h2>Change your password</h2><input hidden autocomplete='username' value='\(user.email)'>
            \(request.passwordField("Current password", "current_password"))\(request.newPasswordField("New password", "new_password"))
            <button class='primary'>Change password</button>
            """
        return StorePage(
            title: "Your account", subtitle: "<bdi>\(user.name)</bdi> · <bdi>\(user.email)</bdi>", isNarrow: true,
            content:
                "\(request.form(path, class: "card", fields))<p>\(StoreParts.link("Delete your account", to: deletePath))</p>"
        )
    }

    private static func deletePage(_ request: StoreRequest) -> StorePage {
        let fields: HTML = """
            \(request.passwordField("Password", "password"))<button class='danger'>Delete account</button>\(StoreParts.button("Keep account", to: path))
            """
        return StorePage(
            title: "Delete your account",
            subtitle: """
                This cannot be undone. The shop keeps your orders, without your name and addresses, \
                so it cannot deliver those that it has not sent yet.
                """,
            isNarrow: true, content: request.form(deletePath, class: "card", fields))
    }

    private static func forgotPage(_ request: StoreRequest) -> StorePage {
        StorePage(
            title: "Reset your password", subtitle: "We will send you a link to choose a new one.", isNarrow: true,
            content: request.form(
                LoginPages.url(forgotPath, from: request), class: "card",
                "\(request.emailField)<button class='primary'>Send link</button>"))
    }

    /// Returns whether the link is known not to work. If the user service is unavailable, the form's submission decides.
    private static func hasInvalidToken(_ request: StoreRequest) async -> Bool {
        if request["token"].isEmpty { return true }
        if let problem = request.problem { return problem.fieldErrors["token"] != nil }
        do {
            _ = try await request.api.peers.users.call(UserRPC.checkReset, .init(token: request["token"]))
            return false
        } catch {
            return (error as? Problem)?.fieldErrors["token"] != nil
        }
    }

    private static func showReset(_ request: StoreRequest) async -> StoreRoutes.Outcome {
        if await hasInvalidToken(request) {
            return .redirect(
                LoginPages.url(forgotPath, from: request),
                notice: "This link is incomplete, has expired or was already used. "
                    + "If you have just set a password, log in with it. Otherwise, request a new link.")
        }
        let fields: HTML = """
            \(StoreParts.hidden("token", request["token"]))\(request.newPasswordField("New password", "new_password"))
            <button class='primary'>Set password</button>
            """
        let form: HTML = request.form(resetPath, class: "card", fields)
        return .page(StorePage(title: "Choose a new password", isNarrow: true, content: form))
    }
}
