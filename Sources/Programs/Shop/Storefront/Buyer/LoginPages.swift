import ApusApp

enum LoginPages {
    static let path: String = "/store/login"
    static let signUpPath: String = "/store/signup"
    static let logoutPath: String = "/store/logout"

    /// Returns the URL of a page on the way to a login, with the page to return to and the product that the visitor wanted to add.
    static func url(_ page: String, from request: StoreRequest) -> String {
        let fields: FormFields
        switch request.http.uri.path {
        case path, signUpPath, logoutPath, AccountPages.forgotPath: fields = request.fields
        case AccountPages.resetPath: fields = request.fieldsAfterReset
        default: fields = ["next": request.target == "/" ? "" : request.target]
        }
        return FormFields.url(
            page,
            ["next": fields["next"], "add": fields["add"], "quantity": fields["quantity"], "key": fields["key"]])
    }

    static func add(to routes: StoreRoutes) {
        routes.form(path, for: .anyone, page: loginPage, submit: logIn)
        routes.form(signUpPath, for: .anyone, page: signUpPage, submit: signUp)
        routes.form(logoutPath, for: .buyer, page: logoutPage) { request in
            // The browser discards the only copy of the tokens, even if the auth service is unavailable.
            _ = try? await request.api.asUser { try await $0.auth.call(AuthRPC.logOut) }
            request.api.session = nil
            return .redirect("/", notice: "You are logged out.")
        }
    }

    static func startSession(_ request: StoreRequest) async throws {
        // The API would only say that the address or the password is wrong.
        _ = try EmailAddress(request["email"], field: "email")
        try await request.api.logIn(email: request["email"], password: request["password"])
    }

    /// Returns the login that responds to a form whose session has ended. It is posted to the target of that form.
    static func page(holding form: HeldForm, _ request: StoreRequest) -> StorePage {
        // Leaving this page would lose the form.
        let fields: HTML = """
            \(form.input)\(request.emailField)\(request.passwordField("Password", "password"))<button class='primary'>Log in</button>
            <p><a href='\(AccountPages.forgotPath)' target='_blank'>Forgot your password? Reset it in a new tab</a></p>
            """
        return StorePage(
            title: "Log in", subtitle: "Your session has ended. Log in to continue with what you have entered.",
            isNarrow: true, content: request.form(request.target, class: "card", fields),
            problem: request.problem ?? Problem(status: 401))
    }

    private static func logIn(_ request: StoreRequest) async throws -> StoreRoutes.Outcome {
        try await startSession(request)
        do {
            if !request["add"].isEmpty { try await CartPages.add(request["add"], from: request) }
            return .redirect(request["next"])
        } catch let problem as Problem {
            return .redirect(request["next"], notice: "The product was not added. \(problem.explanation)")
        }
    }

    private static func signUp(_ request: StoreRequest) async throws -> StoreRoutes.Outcome {
        let user: UserAPI.CreateRequest = .init(
            name: request["name"], email: request["email"], password: request["password"])
        do {
            _ = try await request.api.peers.users.call(UserRPC.create, user)
        } catch let problem as Problem where problem.slug == "email-taken" {
            // After a double click, the account is the visitor's own.
            guard let outcome = try? await logIn(request) else { throw problem }
            return outcome
        }
        return try await logIn(request)
    }

    private static func loginPage(_ request: StoreRequest) -> StorePage {
        let fields: HTML = """
            \(request.emailField)\(request.passwordField("Password", "password"))<button class='primary'>Log in</button>
            <p>\(StoreParts.link("Forgot your password?", to: url(AccountPages.forgotPath, from: request)))</p>
            """
        return StorePage(
            title: "Log in",
            subtitle: """
                \(if: !request["add"].isEmpty, "We will then add the product to your cart.<br>")
                New here? \(StoreParts.link("Create an account", to: url(signUpPath, from: request))).
                """, isNarrow: true, content: request.form(url(path, from: request), class: "card", fields))
    }

    private static func logoutPage(_ request: StoreRequest) -> StorePage {
        let form: HTML = request.form(logoutPath, "<button class='primary'>Log out</button>")
        return StorePage(title: "Log out", isNarrow: true, content: form)
    }

    private static func signUpPage(_ request: StoreRequest) -> StorePage {
        let fields: HTML = """
            \(request.field("Name", "name", "required autocomplete='name'"))\(request.emailField)
            \(request.newPasswordField("Password", "password"))<button class='primary'>Create account</button>
            """
        return StorePage(
            title: "Sign up",
            subtitle: "Already have an account? \(StoreParts.link("Log in", to: url(path, from: request))).",
            isNarrow: true, content: request.form(url(signUpPath, from: request), class: "card", fields))
    }
}

extension StoreRequest {
    /// A text input, because browsers reject some international addresses in one of the type `email`.
    var emailField: HTML {
        field(
            "E-mail address", "email",
            "required inputmode='email' autocomplete='username' autocapitalize='none' spellcheck='false'")
    }

    func passwordField(_ label: String, _ name: String) -> HTML {
        field(label, name, type: "password", "required autocomplete='current-password'")
    }

    func newPasswordField(_ label: String, _ name: String) -> HTML {
        field(
            label, name, type: "password", hint: "At least 8 characters.",
            "required minlength='8' autocomplete='new-password'")
    }
}
