extension WrittenTime {
    /// A run of digits or of letters, in lower case.
    struct Token {
        let text: String
        let isNumber: Bool
        /// The separator right before it, or a space if there is none.
        var mark: Unicode.Scalar = " "

        var digits: Int { text.utf8.count }
        var value: Int { Int(text) ?? .max }
        /// Whether it looks like `CST` or `IST`, which stand for several zones.
        var mayBeZone: Bool { (3...4).contains(text.utf8.count) && text.hasSuffix("t") }

        func slice(_ range: Range<Int>) -> Token {
            Token(text: String(text.dropFirst(range.lowerBound).prefix(range.count)), isNumber: true)
        }

        /// Returns nil if the text has a symbol that no time has. The name of a zone in brackets is ignored.
        static func split(_ text: String) -> [Token]? {
            var tokens: [Token] = []
            var run: String = ""
            var isNumber: Bool = false
            var mark: Unicode.Scalar = " "
            func endRun() {
                if !run.isEmpty { tokens.append(Token(text: run, isNumber: isNumber, mark: mark)) }
                run = ""
                mark = " "
            }
            for scalar in text.lowercased().unicodeScalars {
                switch scalar {
                case "0"..."9", "a"..."z", "\u{C0}"..."\u{FFFF}":
                    if !run.isEmpty, isNumber != (scalar <= "9") { endRun() }
                    isNumber = scalar <= "9"
                    run.unicodeScalars.append(scalar)
                case " ", "-", "/", ".", ",", ":", "@", "+", "_":
                    endRun()
                    mark = scalar
                case "(", "[":
                    endRun()
                    return tokens
                default: return nil
                }
            }
            endRun()
            return tokens
        }
    }

    /// The names of the months in English, German, French, Spanish, Italian, Portuguese and Dutch, and their
    /// abbreviations. `jui` is missing, because it begins two French months.
    static let months: [String: Int] = {
        let names: [String] = [
            "january januar jänner janvier enero gennaio janeiro januari",
            "february februar février febrero febbraio fevereiro februari",
            "march märz mrz mars marzo março maart mrt", "april avril abril aprile", "may mai mayo maggio maio mei",
            "june juni juin junio giugno junho", "july juli juillet julio luglio julho", "august août agosto augustus",
            "september septembre septiembre settembre setembro", "october oktober octobre octubre ottobre outubro",
            "november novembre noviembre novembro", "december dezember décembre diciembre dicembre dezembro",
        ]
        var months: [String: Int] = [:]
        for (index, line) in names.enumerated() {
            for name in line.split(separator: " ") {
                for length in 3...name.count { months[String(name.prefix(length))] = index + 1 }
            }
        }
        months["jui"] = nil
        return months
    }()

    /// Whether a word stands for the afternoon. `a` and `p` begin `a.m.` and `p.m.`.
    static let halfDays: [String: Bool] = [
        "am": false, "a": false, "上午": false, "午前": false, "오전": false,
        "pm": true, "p": true, "下午": true, "午後": true, "오후": true,
    ]

    /// The hours ahead of UTC.
    static let zones: [String: Double] = [
        "z": 0, "utc": 0, "gmt": 0, "wet": 0, "west": 1, "bst": 1, "cet": 1, "cest": 2, "mez": 1, "mesz": 2, "eet": 2,
        "eest": 3, "msk": 3, "sgt": 8, "hkt": 8, "jst": 9, "kst": 9, "aest": 10, "aedt": 11, "nzst": 12, "nzdt": 13,
        "est": -5, "edt": -4, "mst": -7, "mdt": -6, "pst": -8, "pdt": -7,
    ]

    static let clockWords: Set<String> = ["h", "时", "時", "分"]

    static let fillers: Set<String> = Set(
        """
        t m at of de à um uhr klo kl st nd rd th 年 月 日 分 秒 년 월 일 mon tue wed thu fri sat sun monday tuesday wednesday \
        thursday friday saturday sunday mo di mi do fr sa so montag dienstag mittwoch donnerstag freitag samstag sonntag
        """.split(separator: " ").map(String.init))
}
