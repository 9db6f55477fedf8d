import ApusConfig
import ApusCoordination
import ApusPrimitives
import TestSupport
import Testing

@Suite struct ConfigFormatTests {
    private func pairs(_ format: ConfigFormat, _ text: String, profiles: [String] = []) throws -> [String] {
        try format.items(in: text, profiles: profiles).map { "\($0.key)=\($0.value)" }
    }

    @Test func `YAML is flattened, with anchors and merges, and scalars stay as written`() throws {
        let text = "base: &b {port: 010, land: no}\r\ndb:\r\n  <<: *b\r\n  port: 1.10\r\n  hosts: [a, {b: ~}]\r\n"
        #expect(
            try pairs(.yaml, "\u{FEFF}" + text) == [
                "base.port=010", "base.land=no", "db.land=no", "db.port=1.10", "db.hosts[0]=a", "db.hosts[1].b=",
            ])
        #expect(try pairs(.yaml, "# nothing\n---\n") == [])
    }

    @Test func `a YAML document for a profile applies only with it, and replaces whole lists`() throws {
        let text = "a: [1, 2]\n---\nspring.config.activate.on-profile: prod & !eu\na: [3]\n"
        #expect(try pairs(.yaml, text, profiles: ["prod", "eu"]) == ["a[0]=1", "a[1]=2"])
        #expect(try pairs(.yaml, text, profiles: ["prod"]).dropFirst() == ["a[0]=3"])
    }

    @Test func `properties have the separators, escapes and continuations of Java`() throws {
        let text = "# c\\\n! d\n a\t= 1 \rb:2\r\nc 3\nd\ne\\ f\\==\\u00e9\\uD83D\\uDE00\\t\\\\\ng=x,\\\n   #y\\"
        #expect(try pairs(.properties, text) == ["a=1 ", "b=2", "c=3", "d=", "e f==é😀\t\\", "g=x,#y"])
    }

    @Test(arguments: [
        (ConfigFormat.yaml, "a:\n  b: 1\n  b: 2", "line 3: a.b: duplicate key, first in line 2"),
        (.yaml, "a: {b: 1}\na: {c: 1}", "line 2: a: duplicate key"),
        (.yaml, "server:\n  port:\u{A0}80", "line 2: the no-break space"),
        (.yaml, "a: 1\nport: \u{A0}80", "line 2: the no-break space"),
        (.yaml, "port: 80\u{200B}", "line 1: the zero width space"),
        (.yaml, "port: 80\u{3000}# http", "line 1: the ideographic space"),
        (.yaml, "a:\n  -\u{A0}x", "line 2: the no-break"),
        (.yaml, "a:\n- port:\u{202F}80", "line 2: the narrow no-break"),
        (.yaml, "server:\n  port：80", "line 2: the fullwidth colon"),
        (.yaml, "port\u{2009}: 80", "the key has the thin space"),
        (.yaml, "a: 1\nb：2\nc: 3", "line 2 has the fullwidth"),
        (.properties, "a=1\nport:\u{A0}80", "line 2: the no-break space"),
        (.properties, "port=80\u{A0} ", "line 1: the no-break"),
        (.properties, "a=1,\\\n\u{A0}2", "line 2: the no-break"), (.properties, "port：80", "line 1: the full-width ："),
        (
            .properties, String(repeating: "k", count: 999) + "[]=" + String(repeating: ",", count: 999),
            "lists expand to"
        ),
        (.yaml, "a:\n\tb: 1", "line 2: indented with a tab"), (.yaml, "a=1", "line 1: expected keys with values"),
        (.yaml, "a: 1\nb: !word", "line 2: a tag without a value"), (.yaml, "a: &a [*a]", "line 1: an alias without"),
        (.yaml, "a:\n\u{A0}b: 1", "invisible character"), (.yaml, "? [a]\n: 1", "line 1: a key must be text"),
        (.json, "{\"a\": 1,\n\"a\": 2}", "line 2: a: duplicate key"),
        (.json, "{\"a\": 1,\n}", "line 2: expected a key"),
        (.json, "{\"a\": 01}", "line 1: expected a string"),
        (.yaml, "a:\u{A0}1\nb: 2", "the no-break space"), (.json, "// x\n{}", "JSON has no comments"),
        (.properties, "=1", "line 1: the key is empty"),
        (.properties, "a=1\nspring.profiles=(a | b", "line 2: spring.profiles: expected profiles"),
        (.properties, "```ini\na=1\n```", "line 1: remove the Markdown fence"),
        (.json, "[\nNaN]", "line 2: JSON has no NaN"),
        (.properties, "home=C:\\users", "line 1: home: \\u needs"),
    ])
    func `a bad file is rejected with line, key and reason`(format: ConfigFormat, text: String, message: String) async {
        #expect(await configError { try format.items(in: text) }?.description.contains(message) == true)
    }

    @Test func `a repeated key takes its later value, and a list has Spring's shorthand`() throws {
        #expect(try pairs(.yaml, "cache.size: 1\nb: 2\ncache: {size: 10}") == ["cache.size=10", "b=2"])
        #expect(try pairs(.properties, "a=1\nb[]=x, y\na:2") == ["a=2", "b[0]=x", "b[1]=y"])
    }

    @Test func `unusual spaces and colons are kept within text, in quotes and as escapes`() throws {
        #expect(
            try pairs(.yaml, "a: Prix\u{A0}:\u{A0}9\nb: '\u{A0}'\nc:\n- 注意：x # \u{A0}") == [
                "a=Prix\u{A0}:\u{A0}9", "b=\u{A0}", "c[0]=注意：x",
            ])
        #expect(try pairs(.properties, "a=9\u{A0}€：\nb=\\u00A0") == ["a=9\u{A0}€：", "b=\u{A0}"])
    }

    @Test func `size, depth and the expansion of aliases are bounded`() async {
        let doubling = (1..<40).reduce("a0: &a0 x\n") { $0 + "a\($1): &a\($1) [*a\($1 - 1), *a\($1 - 1)]\n" }
        #expect(await configError { try pairs(.yaml, doubling) }?.message.contains("expand") == true)
        for format in [ConfigFormat.yaml, .json] {
            #expect(await configError { try pairs(format, String(repeating: "[", count: 100_000)) }?.line == 1)
        }
        #expect(
            await configError { try pairs(.text, String(repeating: "a", count: ConfigFormat.maximumBytes + 1)) }?.code
                == .invalid)
    }

    @Test(arguments: [ConfigFormat.yaml, .json, .properties])
    func `rendered items read back the same, and damaged files are read or rejected`(format: ConfigFormat) throws {
        var random = SeededRandom(seed: Search.seed(1))
        let steps = [".a", ".b c", "[0]", "[1]", "[x.y]", ".no", ".é:=", ".<<"]
        let values = ["", " x ", "yes", "1", "a\r\nb", "\\\"#", "😀\u{85}", "- a: b"]
        for _ in 0..<Search.count(150, of: 20_000) {
            let keys = Set(
                (0..<6).map { "k" + steps.shuffled(using: &random).prefix($0 % 3 + $0 / 3).joined() }.shuffled(
                    using: &random
                ).prefix(4))
            let items = zip(keys.sorted(), values.shuffled(using: &random)).map { ConfigItem(key: $0, value: $1) }
            var bytes = Array(format.render(items).utf8)
            #expect(try Set(format.items(in: Bytes(bytes).text)) == Set(items))
            bytes[Int.random(in: bytes.indices, using: &random)] = UInt8.random(in: 0...127, using: &random)
            do {
                _ = try format.items(in: Bytes(bytes).text)
            } catch {
                #expect(error.line != nil)
            }
        }
    }

    @Test(arguments: [
        ("'prod & (eu | us)'", true), ("'dev & (us | eu)'", false), ("'!(dev | eu) '", false), ("dev, eu", true),
        ("[dev, test]", false), ("[dev, prod]", true),
    ])
    func `profiles are combined as in Spring`(condition: String, applies: Bool) throws {
        for key in ["spring.config.activate.on-profile", "spring.profiles"] {
            #expect(
                try pairs(.yaml, "\(key): \(condition)\na: 1", profiles: ["prod", "eu"]).contains("a=1") == applies)
        }
    }

    @Test func `a document for a profile in a properties file leaves the others in force`() throws {
        let text = "a=1\nb=1\n#---\nspring.config.activate.on-profile=prod\n#---\n# a heading\n#---\nb=2\n"
        #expect(try pairs(.properties, text) == ["a=1", "b=1"])
        #expect(try pairs(.properties, text, profiles: ["prod"]).last == "b=2")
    }
}
