import ApusApp
import Foundation

/// The elements that several pages of the storefront have. `StoreAssets.style` has their classes.
enum StoreParts {
    /// A colour with a meaning. Also state the meaning in text, for accessibility.
    enum Tone: String, Sendable {
        case plain, good, warning, bad, accent
    }

    static let logo: HTML = """
        <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32" aria-hidden="true">
        <rect width="32" height="32" rx="8" fill="#3558d4"/>
        <path fill="#fff" d="M16 6q2 1 2 4 8 1 11 11-5-6-11-6l-.6 5 2 7-3.4-4-3.4 4 2-7-.6-5q-6 0-11 6 3-10 11-11 0-3 2-4z"/></svg>
        """

    static let favicon: HTML =
        "<link rel='icon' href='data:image/svg+xml;base64,\(Data(logo.text.utf8).base64EncodedString())'>"

    static func badge(_ text: String, _ tone: Tone = .plain) -> HTML {
        "<span class='badge \(tone.rawValue)'>\(text)</span> "
    }

    static func notice(_ text: String, _ tone: Tone) -> HTML {
        "<p class='notice \(tone.rawValue)' role='\(tone == .bad ? "alert" : "status")'>\(text)</p>"
    }

    /// A prominent value with a label.
    static func figure(_ value: String, _ label: String) -> HTML {
        "<div class='figure plain'><b>\(value)</b> \(label)</div>"
    }

    static func figure(_ count: Int, _ label: String) -> HTML { figure(String(count), label) }

    static func figures(_ figures: [HTML]) -> HTML { "<div class='figures'>\(figures)</div>" }

    static func card(_ heading: String, _ content: HTML) -> HTML {
        "<section class='card'><h2>\(heading)</h2>\(content)</section>"
    }

    static func empty(_ text: String) -> HTML { "<p class='empty'>\(text)</p>" }

    /// On a phone, each row is a block.
    static func table<Row>(_ columns: [String], _ rows: [Row], whenEmpty: String, cells: (Row) -> [HTML]) -> HTML {
        guard !rows.isEmpty else { return empty(whenEmpty) }
        let head: [HTML] = columns.map { "<th scope='col'>\($0)</th>" }
        let body: [HTML] = rows.map { row in
            "<tr>\(zip(columns, cells(row)).map { "<td data-column='\($0)'>\($1)</td>" })</tr>"
        }
        return "<div class='scroll'><table><thead><tr>\(head)</tr></thead><tbody>\(body)</tbody></table></div>"
    }

    static func steps(_ steps: [(name: String, state: String, tone: Tone)]) -> HTML {
        let items: [HTML] = steps.map {
            "<li class='\($0.tone.rawValue)'><b>\($0.name)</b> <span>\($0.state)</span></li>"
        }
        return "<ol class='steps'>\(items)</ol>"
    }

    static func link(_ text: String, to target: String) -> HTML { "<a href='\(target)'>\(text)</a>" }

    /// A link that looks like a button.
    static func button(_ text: String, to target: String) -> HTML { "<a class='button' href='\(target)'>\(text)</a>" }

    static func select(_ label: String, name: String, _ options: [(value: String, text: String)], chosen: String)
        -> HTML
    {
        let isKnown: Bool = options.contains { $0.value == chosen }
        let items: [HTML] = (isKnown ? options : options + [(chosen, chosen)]).map {
            "<option value='\($0.value)'\(if: $0.value == chosen, " selected")>\($0.text)</option>"
        }
        return "<label>\(label)<select name='\(name)'>\(items)</select></label>"
    }

    static func hidden(_ name: String, _ value: String) -> HTML {
        "<input type='hidden' name='\(name)' value='\(value)'>"
    }

    /// Shows a time in UTC, to the second.
    static func time(_ date: Date) -> HTML {
        let exact: String = date.ISO8601Format()
        return "<time datetime='\(exact)'>\(exact.replacing("T", with: " ").replacing("Z", with: " UTC"))</time>"
    }
}
