import ApusCoordination
import ApusHosting
public import Foundation

extension HTML {
    /// A colour with a meaning. Also state the meaning in text, for accessibility.
    public enum Tone: String, Sendable {
        case plain, good, warning, bad, accent
    }

    /// The most rows that a table shows.
    package static let maximumRows = 500

    public static func badge(_ text: String, _ tone: Tone = .plain) -> HTML {
        "<span class='badge \(tone.rawValue)'>\(text)</span> "
    }

    public static func notice(_ text: String, _ tone: Tone) -> HTML {
        "<p class='notice \(tone.rawValue)' role='\(tone == .bad ? "alert" : "status")'>\(text)</p>"
    }

    /// A prominent number with a label. Zero has no tone.
    public static func figure(_ count: Int, _ label: String, _ tone: Tone = .plain) -> HTML {
        figure(String(count), label, count == 0 ? .plain : tone)
    }

    public static func figure(_ value: String, _ label: String, _ tone: Tone = .plain) -> HTML {
        "<div class='figure \(tone.rawValue)'><b>\(value)</b> \(label)</div>"
    }

    /// A row of `figure`s.
    public static func figures(_ figures: [HTML]) -> HTML { "<div class='figures'>\(figures)</div>" }

    public static func card(_ heading: String, _ content: HTML) -> HTML {
        "<section class='card'><h2>\(heading)</h2>\(content)</section>"
    }

    /// Says that there is nothing to show.
    public static func empty(_ text: String) -> HTML { "<p class='empty'>\(text)</p>" }

    /// Shows the first `maximumRows` rows, and says how many it left out. On a phone, each row is a block.
    public static func table<Row>(
        _ columns: [String], _ rows: [Row], whenEmpty: String, cells: (Row) -> [HTML]
    ) -> HTML {
        guard !rows.isEmpty else { return empty(whenEmpty) }
        let head: [HTML] = columns.map { "<th scope='col'>\($0)</th>" }
        let body: [HTML] = rows.prefix(maximumRows).map { row in
            let cells: [HTML] = zip(columns, cells(row)).map { "<td data-column='\($0)'>\($1)</td>" }
            return "<tr>\(cells)</tr>"
        }
        return """
            <div class='scroll'><table><thead><tr>\(head)</tr></thead><tbody>\(body)</tbody></table></div>
            \(if: rows.count > maximumRows, empty("Showing \(maximumRows) of \(rows.count)."))
            """
    }

    /// A heading, and under it as many `tile`s in a row as fit.
    public static func tiles(_ heading: String, _ tiles: [HTML], whenEmpty: String) -> HTML {
        """
        <section><h2 class='over'>\(heading)</h2>
        \(tiles.isEmpty ? "<div class='card'>\(empty(whenEmpty))</div>" : "<div class='tiles'>\(tiles)</div>" as HTML)</section>
        """
    }

    public static func tile(_ title: String, caption: String = "", _ content: HTML) -> HTML {
        "<div class='tile'><h3>\(title) <small>\(caption)</small></h3>\(content)</div>"
    }

    /// Numbers side by side, each under its label.
    public static func facts(_ facts: [(label: String, value: String, tone: Tone)]) -> HTML {
        let items: [HTML] = facts.map {
            "<div class='\($0.tone.rawValue)'><dt>\($0.label)</dt><dd>\($0.value)</dd></div>"
        }
        return "<dl class='facts'>\(items)</dl>"
    }

    /// The steps of a process, from left to right.
    public static func steps(_ steps: [(name: String, state: String, tone: Tone)]) -> HTML {
        let items: [HTML] = steps.map {
            "<li class='\($0.tone.rawValue)'><b>\($0.name)</b> <span>\($0.state)</span></li>"
        }
        return "<ol class='steps'>\(items)</ol>"
    }

    /// A line of coloured text.
    public static func remark(_ text: String, _ tone: Tone) -> HTML { "<p class='remark \(tone.rawValue)'>\(text)</p>" }

    /// - Parameter target: a path of the console; never untrusted text.
    public static func link(_ text: String, to target: String) -> HTML { "<a href='\(target)'>\(text)</a>" }

    /// A link that looks like a button.
    public static func button(_ text: String, to target: String) -> HTML {
        "<a class='button' href='\(target)'>\(text)</a>"
    }

    public static func input(_ label: String, name: String, value: String = "", _ attributes: HTML = "") -> HTML {
        "<label>\(label)<input name='\(name)' value='\(value)' autocomplete='off' \(attributes)></label>"
    }

    public static func select(
        _ label: String, name: String, _ options: [(value: String, text: String)], chosen: String
    ) -> HTML {
        let isKnown = options.contains { $0.value == chosen }
        let items: [HTML] = (isKnown ? options : options + [(chosen, chosen)]).map {
            "<option value='\($0.value)'\(if: $0.value == chosen, " selected")>\($0.text)</option>"
        }
        return "<label>\(label)<select name='\(name)'>\(items)</select></label>"
    }

    public static func hidden(_ name: String, _ value: String) -> HTML {
        "<input type='hidden' name='\(name)' value='\(value)'>"
    }

    /// A search box for `Visit.filter`.
    public static func filter(_ visit: Visit) -> HTML {
        """
        <form role='search'><input type='search' name='q' value='\(visit["q"])' placeholder='Filter' aria-label='Filter'></form>
        """
    }

    /// Shows a time in UTC, to the second.
    public static func time(_ date: Date) -> HTML {
        let exact = date.ISO8601Format()
        return "<time datetime='\(exact)'>\(exact.replacing("T", with: " ").replacing("Z", with: " UTC"))</time>"
    }
}

extension HTML.StringInterpolation {
    /// A coordinate, to a hundredth.
    mutating func appendInterpolation(at number: Double) {
        appendInterpolation(number.isFinite ? (number * 100).rounded() / 100 : 0)
    }
}

extension String {
    /// Masks a value whose key suggests a secret, for values that cannot be marked as secret.
    func masked(ifSecretKey key: String) -> String {
        key.suggestsSecret ? "••••••" : self
    }

    var suggestsSecret: Bool {
        let key = lowercased()
        return ["passw", "secret", "token", "credential"].contains { key.contains($0) } || key.hasSuffix("key")
    }

    func with(_ query: KeyValuePairs<String, String>) -> String {
        FormFields.url(self, query)
    }

    var percentEncoded: String { ConfigLayout.escaped(self) }

    func shortened(to length: Int) -> String { count > length ? "\(prefix(length - 1))…" : self }
}

extension Date {
    package init(unixMilliseconds: Int64) { self.init(timeIntervalSince1970: Double(unixMilliseconds) / 1e3) }
    init(unixNanoseconds: Int64) { self.init(timeIntervalSince1970: Double(unixNanoseconds) / 1e9) }

    var unixMilliseconds: Int64 { Int64((timeIntervalSince1970 * 1e3).rounded()) }
}
