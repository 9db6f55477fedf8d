import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusAlerting

@Suite struct MailReceiverTests {
    @Test(.tags(.system)) func `a mail has HTML, text or both, and goes to a list of addresses`() async throws {
        let bench: RuleBench = try RuleBench()
        try bench.write("mail.tmpl", #"{{ define "email.default.subject" }}About {{ .Receiver }}{{ end }}"#)
        try await MailServer.run { server in
            let routing: AlertRouting = try bench.routing(
                """
                email_configs: [{to: 'a@example.com, "Lind, Eva" <b@example.com>'}, \
                {to: '{{ range .Alerts }}{{ .Labels.service }}@example.com,{{ end }}', \
                html: '<p>{{ (index .Alerts 0).Annotations.summary }}</p>', threading: {enabled: true, thread_by_date: none}, \
                headers: {to: 'Ops <ops@example.com>', Reply-To: 'Zoë <z@example.com>', Content-Type: text/html}}, \
                {to: 'Team: c@example.com (Cy), "D \\"E\\" <F>" <d@example.com>;', text: plain}]
                """,
                top: """
                    templates: ['*.tmpl']
                    global: {smtp_smarthost: '127.0.0.1:\(server.port)', smtp_require_tls: false, \
                    smtp_from: '"Ops, EU" <apus@example.com>', smtp_auth_username: '', smtp_auth_password: ''}
                    """)
            #expect(routing.warnings.map { $0.contains("Content-Type: is ignored") } == [true])
            #expect(try await SampleNotice().deliver(routing) == [])
            let mails: [MailServer.Mail] = try server.mails()
            let names: [[String]] = mails.map { $0.to.map { $0.replacing("@example.com", with: "") } }
            try #require(names == [["a", "b"], ["cart", "order"], ["c", "d"]])
            #expect(mails[0].headers["To"] == #"a@example.com, "Lind, Eva" <b@example.com>"#)
            #expect(mails[0].headers["From"] == #""Ops, EU" <apus@example.com>"#)
            #expect(mails[0].subject == "About a" && mails[0].text.hasPrefix("FIRING Down"))
            #expect(mails[0].html?.contains("summary:</i> &lt;b&gt;") == true)
            #expect(mails[0].html?.contains(#"<a href="http://console.test/alerts">"#) == true)
            #expect(
                mails[1].html == "<p>&lt;b&gt;&#34;it&#39;s&#34; &amp; 1&#43;1&lt;/b&gt;</p>" && mails[1].text == "")
            #expect(mails[1].headers["To"] == "Ops <ops@example.com>")
            #expect(mails[1].headers["Reply-To"] == "Zoë <z@example.com>")
            #expect(mails[1].headers["References"]?.hasPrefix("<alert-") == true)
            #expect(mails[2].text == "plain" && mails[2].html == nil)
            #expect(mails[2].headers["To"] == #"c@example.com, "D \"E\" <F>" <d@example.com>"#)
        }
    }

    @Test(.tags(.system)) func `a retry to addresses from a template skips those that have the mail`() async throws {
        try await MailServer.run(.implicitTLS) { server in
            try server.respond(["order@x": "450 greylisted"])
            let routing: AlertRouting = try RuleBench().routing(
                """
                email_configs: [{to: '{{ range .Alerts }}{{ .Labels.service }}@x,{{ end }}', from: a@x, \
                smarthost: '127.0.0.1:\(server.port)', force_implicit_tls: true, auth_username: \(MailServer.user), \
                auth_identity: \(MailServer.user), auth_password: '\(MailServer.password)', \
                tls_config: {ca_file: \(server.authorityFile), server_name: localhost, min_version: TLS13}}]
                """)
            #expect(try await SampleNotice().deliver(routing) == ["the mail server rejected order@x: 450 greylisted"])
            #expect(try server.mails().map(\.to) == [["cart@x"]])
        }
    }

    @Test(arguments: ["${EMAIL}", "Lind, Eva <b@x>", "a@x b@x", "\"Lind <b@x>", "<a@x> <b@x>", "a@x\\r\\nBcc: b@x"])
    func `an invalid address is reported when the file is read and when a mail is due`(to: String) async throws {
        let port: Int = try await freePorts(1)[0]
        let routing: AlertRouting = try RuleBench().routing(
            "email_configs: [{to: '\(to)', from: a@x, smarthost: '127.0.0.1:\(port)'}]")
        #expect(routing.warnings.map { $0.contains("expected mail addresses") } == [true])
        #expect(try await SampleNotice().deliver(routing).map { $0.hasPrefix("'to' is not a list") } == [true])
    }
}
