import ApusApp
import ApusTesting
import HTTPTypes
import Testing

@testable import shop

struct PasswordResetPagesTests {
    private let mailer: Fake = MailRPC.send.returning(NoContent())
    private static let newPassword = ["new_password": "another long password"]
    private static let login = ["email": "ada@example.org", "password": "another long password"]

    private static func link(_ text: String, on page: TestResponse) throws -> String {
        let head = try #require(page.text.firstRange(of: "'>\(text)</a>"), "\(page)")
        let link = try #require(page.text[..<head.lowerBound].split(separator: "href='").last)
        return String(link).replacing("&#38;", with: "&")
    }

    /// Submits the form that asks for a link, and returns the link in the new mail and the page after the form.
    private static func requestLink(at path: String, _ browser: FormClient, _ app: TestApp) async throws
        -> (link: String, next: String)
    {
        let next = try #require(await browser.submit(path, ["email": "ada@example.org"]).headers[.location])
        try await app.settled()
        let mail = try #require(app.calls(to: MailRPC.send).last)
        return (String(try #require(mail.text.firstMatch(of: #/(/store/reset\S+)\s/#)).1), next)
    }

    @Test func `a link that cannot work says so before it asks for a password`() async throws {
        try await Shop.test(faking: [mailer]) { app in
            _ = try await app.createAccount()
            let browser = FormClient(app)
            func expectRejected(_ link: String) async throws {
                let next = try #require(await browser.get(link).headers[.location], "\(link)")
                #expect(try await browser.get(next).text.contains("has expired or was already used"))
            }
            let link = try await Self.requestLink(at: "/store/forgot", browser, app).link
            // A mail scanner opens the link first.
            #expect(try await FormClient(app).get(link).status == 200)
            try await expectRejected(String(link.dropLast()))
            #expect(try await browser.submit(link, Self.newPassword).headers[.location] == "/store/login")
            try await expectRejected(link)

            let late = try await Self.requestLink(at: "/store/forgot", browser, app).link
            try await app.advance(by: .seconds(3_600))
            try await expectRejected(late)
        }
    }

    @Test func `the chosen product is added after a reset, also if the first link has expired`() async throws {
        try await Shop.test(faking: [mailer]) { app in
            _ = try await app.createAccount()
            let browser = FormClient(app)
            let login = try #require(
                await browser.submit("/store/products/enamel-mug", ["quantity": "2"]).headers[.location])
            let forgot = try Self.link("Forgot your password?", on: await browser.get(login))
            let first = try await Self.requestLink(at: forgot, browser, app)
            #expect(first.next == login)

            try await app.advance(by: .seconds(3_600))
            let again = try #require(await browser.get(first.link).headers[.location])
            let link = try await Self.requestLink(at: again, browser, app).link
            let next = try #require(await browser.submit(link, Self.newPassword).headers[.location])
            // The first tab still shows the login, which must not add the product again.
            for page in [next, first.next] {
                #expect(try await browser.submit(page, Self.login).headers[.location] == "/store/cart")
            }
            #expect(try await browser.form(at: "/store/checkout").fields["total"] == "2980")
            #expect(try await browser.get(link).headers[.location] == "/store/forgot")
        }
    }

    @Test func `a reset leads to no other site`() async throws {
        try await Shop.test(faking: [mailer]) { app in
            _ = try await app.createAccount()
            let browser = FormClient(app)
            let link = try await Self.requestLink(at: "/store/forgot?next=//a.example", browser, app).link
            let next = try #require(await browser.submit(link, Self.newPassword).headers[.location])
            #expect(next.hasPrefix("/store/login"))
            #expect(try await browser.submit(next, Self.login).headers[.location] == "/")
        }
    }
}
