/// The name of a column, and what it suggests about the column.
struct ColumnHeading {
    private static func set(_ words: String) -> Set<String> { Set(words.split(separator: " ").map(String.init)) }

    private static let timeWords: Set<String> = set(
        """
        time timestamp datetime date ts t epoch unixtime clock zeit zeitstempel zeitpunkt uhrzeit datum heure \
        horodatage fecha hora ora tijd tid 时间 時間 日期 日付 時刻 日時
        """)
    /// Words that only say how a time is written, as in `Time (UTC)`, `unix_ms` or `@timestamp per 30 seconds`.
    private static let timeQualifiers: Set<String> = set(
        "stamp unix utc gmt local iso of per s ms us ns sec second seconds millis minute minutes hour hours day")
    private static let seriesWords: Set<String> = set(
        """
        series serie metric name host hostname instance server node pod container service job device sensor item key \
        tags group query scope region endpoint field measurement
        """)
    private static let idWords: Set<String> = set("id itemid hostid")

    /// The words in lower case, without digits and punctuation.
    let words: [String]

    init(_ name: String) {
        words = name.lowercased().split { !$0.isLetter }.map(String.init)
    }

    /// Whether it is a name such as `Time` or `timestamp_ms`, as opposed to `response time` or `created`.
    var isTime: Bool {
        words.contains(where: Self.timeWords.contains)
            && words.allSatisfy { Self.timeWords.contains($0) || Self.timeQualifiers.contains($0) }
    }

    var startsWithTime: Bool { words.first.map(Self.timeWords.contains) ?? false }
    var endsWithTime: Bool { words.last.map { $0 == "at" || Self.timeWords.contains($0) } ?? false }
    var isSeries: Bool { isID || words.last.map(Self.seriesWords.contains) ?? false }
    var isID: Bool { words.last.map(Self.idWords.contains) ?? false }

    func isOne(of names: String...) -> Bool { words.count == 1 && names.contains(words[0]) }
}
