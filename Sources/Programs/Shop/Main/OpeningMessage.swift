import ApusApp
import ApusCluster
import ApusDeployment
import Foundation

/// The message that the shop prints at startup, with the first steps for a user.
enum OpeningMessage {
    static func text(of opening: Opening) -> String? {
        let data: DataSettings = opening.settings.data
        var lines: [String] = []
        if opening.settings.instances.contains(where: { $0.component == Mailer.name }) {
            lines.append(MailSettings(opening.settings.variables).summary(data: data.directory.path))
        }
        if let dashboard = opening.instances.first(where: { $0.id.hasPrefix(Dashboard.name) }) {
            lines.append("The operator's dashboard is at \(dashboard.url)\(Dashboard.path)")
        }
        guard let url = opening.urls.first else { return lines.isEmpty ? nil : lines.joined(separator: "\n") }
        let command: String = [
            ProcessCommand.ownProgram, "merchants", "add", "YOUR_EMAIL", "--data", data.directory.path,
        ]
        .map { $0.contains(/[^\w\/.-]/) ? "'\($0.replacing("'", with: #"'\''"#))'" : $0 }.joined(separator: " ")
        return """
            Open it in a browser, sign up, and buy something with a test card.
            To manage products and orders at \(url)/merchant, sign up and then run this\
            \(data.database == nil ? "" : " with the shop's database settings"):
              \(command)
            \(lines.joined(separator: "\n"))

            To order through the JSON API instead, paste this:

            \(journey(url: url).split(separator: "\n").map { "  " + $0 }.joined(separator: "\n"))

            Card 4000000000000002 is declined: order with it to watch the saga being compensated.
            Ctrl-C stops the shop; its data is kept.
            """
    }

    /// Returns commands that place an order. They need a POSIX shell, curl and sed.
    static func journey(url: String) -> String {
        #"""
        SHOP=\#(url) JSON='content-type: application/json'
        curl -sS -w '\n' $SHOP/users -H "$JSON" -d '{"name":"Ada","email":"ada@example.com","password":"swifts sleep aloft"}'
        TOKEN=$(curl -sS $SHOP/auth/login -H "$JSON" -d '{"email":"ada@example.com","password":"swifts sleep aloft"}' | sed 's/.*"access_token":"\([^"]*\)".*/\1/')
        curl -sS -w '\n' $SHOP/cart -H "authorization: Bearer $TOKEN" -H "$JSON" -d '{"product_id":"nest-box","quantity":2}'
        ORDER=$(curl -sS $SHOP/orders -H "authorization: Bearer $TOKEN" -H "$JSON" -H "idempotency-key: $(date +%s)" -d '{"card_number":"4242424242424242"}' | sed 's/.*"id":"\([^"]*\)".*/\1/')
        sleep 1; curl -sS -w '\n' $SHOP/orders/$ORDER -H "authorization: Bearer $TOKEN"
        """#
    }
}
