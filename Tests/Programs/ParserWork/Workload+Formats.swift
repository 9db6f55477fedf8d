import ApusDocuments
import ApusText

#if DEBUG
    import ApusCSV
    @testable import ApusConfig
    @testable import ApusConsole
    import ApusCoordination
    @testable import ApusDNS
    @testable import ApusDialects
    import ApusRPC
    @testable import ApusSecurity

    extension Workload {
        /// Documents and files.
        static var formats: [Workload] { json + configuration + markup + csv }

        private static var csv: [Workload] {
            func read(_ text: String) throws { _ = try CSVTable(text) { $0 == "a" } }
            return [
                Workload("CSV: cells", 20, { "a," * $0 }, read),
                Workload("CSV: rows", 10, { "a;b\r\n" * $0 }, read),
                Workload("CSV: open quote", 30, rejected: "never closed", { "\"" + "x\"\"" * $0 }, read),
            ]
        }

        private static var json: [Workload] {
            func read(_ text: String) throws {
                _ = try JSONCoding.decode(JSONValue.self, from: text.utf8, strictly: true)
            }
            /// Reads the members in another order than that of the text.
            struct Backwards: Decodable {
                init(from decoder: any Decoder) throws {
                    let members = try decoder.container(keyedBy: PathKey.self)
                    for key in members.allKeys.reversed() { _ = try members.decode(Int.self, forKey: key) }
                }
            }
            func readBackwards(_ text: String) throws {
                _ = try JSONCoding.decode(Backwards.self, from: text.utf8, strictly: true)
            }
            func members(_ count: Int) -> String { "{" + list(count, ",") { "\"k\($0)\":1" } + "}" }
            return [
                Workload("JSON: members", 30, members, read),
                Workload("JSON: members, read backwards", 30, members, readBackwards),
                Workload("JSON: nesting", 6, scales: false, { "[" * $0 + "]" * $0 }, read),
                Workload("JSON: excessive nesting", 100, rejected: "deeper", { "[" * $0 }, read),
                Workload("JSON: long number", 200, { "0." + "1" * $0 }, read),
                Workload("JSON: marks in a name", 200, rejected: "marks", { "{\"\(marks($0))\":1}" }, read),
                Workload(
                    "JSON: escaped marks", 70, rejected: "marks", { "{\"" + #"\u0301\u0316"# * $0 + "\":1}" }, read),
                Workload(
                    "JSON: marks in a value", 2100, scales: false, rejected: "marks", { "\"\(marks($0))\"" }, read),
                Workload("JWT: claims", 20, { Array((#"{"iss":"a","exp":1,"# + members($0).dropFirst()).utf8) }) {
                    _ = try JWTClaims($0)
                },
                Workload("base64", 50, { "QUJD" * $0 }) { try require(Base64URL.decode($0.utf8) != nil) },
            ]
        }

        private static var configuration: [Workload] {
            func yaml(_ text: String) throws { _ = try ConfigFormat.yaml.items(in: text) }
            func properties(_ text: String) throws { _ = try ConfigFormat.properties.items(in: text) }
            func keys(_ count: Int, _ value: String = "1") -> String { list(count) { "k\($0): \(value)\n" } }
            func aliases(_ levels: Int) -> String {
                "a0: &a0 [x]\n" + list(levels) { "a\($0 + 1): &a\($0 + 1) [" + "*a\($0)," * 8 + "]\n" }
            }
            return [
                Workload("YAML: keys", 30, { keys($0) }, yaml),
                // libyaml looks ahead through up to 1,000 levels before it reports the first.
                Workload("YAML: excessive nesting", 1100, rejected: "level", { "[" * $0 }, yaml),
                Workload("YAML: aliases", 8, rejected: "expand", aliases, yaml),
                Workload("YAML: aliases in many documents", 8, rejected: "expand", { ("---\n" + aliases(5)) * $0 }) {
                    _ = try YAMLDocuments.read($0)
                },
                Workload("YAML: merge keys", 15, { "a: &a {x: 1}\n" + keys($0, "{<<: *a}") }, yaml),
                Workload(
                    "YAML: escaped marks", 200, rejected: "marks", { "\"" + #"\u0301\u0316"# * $0 + "\": 1" }, yaml),
                Workload("JSON file: members", 20, { "{" + list($0, ",") { "\"k\($0)\":1" } + "}" }) {
                    _ = try ConfigFormat.json.items(in: $0)
                },
                Workload("properties: keys", 15, { keys($0) }, properties),
                Workload("properties: continued lines", 30, { "k=" + "v\\\n" * $0 }, properties),
                Workload("properties: marks", 200, rejected: "marks", marks, properties),
                Workload("profiles", 30, { "a" + "|!(b&c)" * $0 }) {
                    try require(ProfileExpression.evaluate($0, with: []) != nil)
                },
                Workload(
                    "schema: wildcard after many keys", 12,
                    { (keys($0, "int") + "'x*': int", list($0) { "x\($0): 1\n" }) }
                ) {
                    try ConfigSchema.check(ConfigFormat.yaml.documents(in: $0.1).joined(), against: ConfigSchema($0.0))
                },
                Workload("placeholders", 15, { "${a:${b}}" * $0 }) {
                    var placeholders = SpringPlaceholders(["b": "c"])
                    _ = try placeholders.resolve($0)
                },
            ]
        }

        private static var markup: [Workload] {
            func xml(_ text: String) throws { _ = try EurekaXMLReader.read(Array(text.utf8)) }
            func form(_ text: String) throws { _ = try OAuthForm(Array(text.utf8)) }
            func zone(_ records: String) throws {
                let text = "$ORIGIN z.\n$TTL 1\n@ SOA n m 1 1 1 1 1\n@ NS n\n" + records
                _ = try AuthoritativeZone(ZoneFile(at: "z", origin: nil) { _ in Array(text.utf8) }.lines, file: "z")
            }
            return [
                Workload("XML: elements", 12, { "<r>" + list($0) { "<e\($0) a='1'/>" } + "</r>" }, xml),
                Workload("XML: references", 20, { "<r>" + "&lt;<!-- - -->" * $0 + "</r>" }, xml),
                Workload("XML: marks", 70, rejected: "marks", { "<r>" + "&#769;&#790;" * $0 + "</r>" }, xml),
                Workload("form: fields", 30, { list($0, "&") { "k\($0)=%41" } }, form),
                Workload("form: marks", 200, scales: false, rejected: "marks", { marks($0) + "=1" }, form),
                Workload("Consul filter", 15, { list($0, " or ") { "a == \($0)" } }) { _ = try ConsulFilter($0) },
                Workload("zone: names", 8, { list($0) { "h\($0) A 192.0.2.1\n" } }, zone),
                Workload("zone: records of one name", 8, { list($0) { "h TXT t\($0)\n" } }, zone),
                Workload("zone: generated records", 8, { "$GENERATE 1-\($0) h${0,4,x} PTR t$\n" }, zone),
                Workload("zone: service parameters", 8, { "h SVCB 1 . " + list($0, " ") { "key\($0 + 9)=v" } }, zone),
                Workload("zone: Base64 in words", 30, { "h OPENPGPKEY" + String(repeating: " abcd", count: $0) }, zone),
                Workload("metrics text: labels", 20, { "m{" + list($0, ",") { "l\($0)=\"v\"" } + "} 1" }) {
                    _ = try PrometheusText(Array($0.utf8), isOpenMetrics: false)
                },
                Workload("remote write: samples", 20, { "\n\u{7}\n\u{3}\n\u{1}a\u{12}\0" * $0 }) {
                    var decoder = RemoteWriteDecoder(maxCachedSeries: 10)
                    _ = try decoder.batch(Array($0.utf8))
                },
            ]
        }
    }
#endif
