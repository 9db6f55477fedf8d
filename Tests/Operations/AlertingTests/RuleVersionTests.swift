import ApusAlerting
import ApusPromQL
import Foundation
import TestSupport
import Testing

struct RuleVersionTests {
    @Test func `a rule test gives the results of the version that it is set to`() throws {
        let folder = try TemporaryDirectory()
        let rules: String = """
            groups:
            - name: g
              rules:
              - {record: a.count, expr: 'count_over_time({"a.b"}[120])', labels: {c.d: e}}
            """
        let test: String = """
            rule_files: [rules.yml]
            tests:
            - input_series: [{series: '{"a.b"}', values: 1x5}]
              promql_expr_test:
              - {expr: '{"a.count"}', eval_time: 5m, exp_samples: [{labels: '{"a.count", "c.d"="e"}', value: 2}]}
            """
        try rules.write(toFile: folder.file("rules.yml"), atomically: false, encoding: .utf8)
        try test.write(toFile: folder.file("test.yml"), atomically: false, encoding: .utf8)
        var file = try RuleTestFile(file: folder.file("test.yml"))
        #expect(file.run().map { $0.hasSuffix(" 3") } == [true])
        file.promQLVersion = .v3
        #expect(file.run() == [])
    }
}
