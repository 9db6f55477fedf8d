import ApusText
import Foundation
import Testing

@Suite struct PlainTextTests {
    @Test(arguments: [
        // (typed, plain)
        ("Zoe\u{308}", "Zoë"), ("A\u{30A}ngstro\u{308}m", "Ångström"),
        ("Jean\u{2011}Luc", "Jean-Luc"), ("Jean\u{2013}Luc", "Jean-Luc"), ("\u{2212}5", "-5"),
        ("a\u{2043}b\u{207B}c", "a-b-c"),
        ("Ada\u{A0}Lovelace", "Ada Lovelace"), ("Ada\u{202F}Lovelace", "Ada Lovelace"), ("a\tb", "a b"),
        ("東京\u{3000}都", "東京 都"), ("٤٢", "42"), ("４２", "42"), ("४२", "42"),
        ("Ada\u{2800}Lovelace", "Ada Lovelace"), ("one\u{2028}two\u{85}three", "one\ntwo\nthree"),
        ("Ada\u{FFFC}", "Ada"), ("f\u{2061}x", "fx"), ("نامه\u{200C}ای", "نامه\u{200C}ای"),
        ("\u{FEFF}Ada", "Ada"), ("\u{202A}Ada\u{202C}", "Ada"), ("co\u{AD}op", "coop"), ("a\u{200B}b", "ab"),
        ("👨‍👩‍👧‍👦", "👨‍👩‍👧‍👦"), ("Ada — the first", "Ada — the first"), ("two\nlines", "two\nlines"), ("O’Brien", "O’Brien"),
    ])
    func aNormalFormForWhatKeyboardsBring(typed: String, plain: String) {
        #expect(Array(typed.plain.unicodeScalars) == Array(plain.unicodeScalars))
        #expect(Array(plain.plain.unicodeScalars) == Array(plain.unicodeScalars), "the form of the form is itself")
    }

    @Test(arguments: [
        (" nest\u{2014}box ", "nest-box"), ("ｎｅｓｔ－ｂｏｘ", "nest-box"), ("nest\u{200D}box", "nestbox"),
        ("o’brien", "o'brien"),
        ("\u{2007}1 0\r\n", "1 0"), ("ﬁeld", "field"),
    ])
    func codesHaveAProgramsCharacters(typed: String, code: String) {
        #expect(typed.plainCode == code)
    }

    /// Password hashes and IDs are made from these results, so a change would lock users out. Never update the digests.
    @Test func `the normal forms of all characters of Unicode 15 are fixed`() {
        let scalars = (0...0xE0FFF as ClosedRange<UInt32>).compactMap(Unicode.Scalar.init).filter {
            ($0.properties.age?.major ?? .max) <= 15 && $0.properties.generalCategory != .privateUse
        }
        let texts = stride(from: 0, to: scalars.count, by: 256).map { start in
            String(String.UnicodeScalarView(scalars[start...].prefix(256).flatMap { ["e", $0] }))
        }
        func digest(_ texts: [String]) -> UInt64 {
            texts.joined().utf8.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }
        }
        #expect(digest(texts.map(\.plain)) == 0x15E8_8D61_2622_AA61)
        #expect(digest(texts.map(\.plainCode)) == 0xCC93_D4CE_A0AB_24FA)
        let marks = [200, 3000].map { "a" + String(repeating: "\u{301}\u{316}", count: $0) }
        #expect(digest(marks.map(\.plain)) == 0x244C_EE6C_8E5B_0945)
    }

    @Test func whatCannotBeSeenIsTrimmedAndAnEmojiStaysWhole() {
        #expect("\u{3164} \u{200D}\n".trimmed.isEmpty)
        #expect("\t ❤️ ".trimmed.unicodeScalars.elementsEqual("❤️".unicodeScalars))
        #expect("🏴󠁧󠁢󠁥󠁮󠁧󠁿 ".trimmed == "🏴󠁧󠁢󠁥󠁮󠁧󠁿")
    }
}

@Suite struct HostNameTests {
    @Test(arguments: [
        ("Müller.example", "xn--mller-kva.example"), ("mu\u{308}ller.example", "xn--mller-kva.example"),
        ("XN--MLLER-KVA.example", "xn--mller-kva.example"), ("пример.рф", "xn--e1afmkfd.xn--p1ai"),
        ("例え。jp", "xn--r8jz45g.jp"), ("example.com.", "example.com"), (" EXAMPLE.com ", "example.com"),
        ("faß.de", "xn--fa-hia.de"), ("نامه\u{200C}ای.com", "xn--mgba3gch31f060k.com"),
        ("ｅｘａｍｐｌｅ．ｃｏｍ", "example.com"), ("my\u{2011}shop.com", "my-shop.com"), ("\u{202A}a.com\u{202C}", "a.com"),
    ])
    func oneSpelling(typed: String, name: String) {
        #expect(HostName.canonical(typed) == name)
    }

    @Test(arguments: [
        "", ".", "a..b", "-a.com", "a-.com", "a_b.com", "a b.com", "müller.example/path", "müller:80", "ü@b.com",
        "a℀b.com",
        String(repeating: "a", count: 64) + ".com", String(repeating: "aa.", count: 90) + "com",
        "%6D\u{FC}ller.example",
    ])
    func noName(typed: String) {
        #expect(HostName.canonical(typed) == nil)
    }
}
