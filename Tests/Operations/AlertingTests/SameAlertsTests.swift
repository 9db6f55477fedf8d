import ApusDocuments
import ApusPrimitives
import ApusPromQL
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusAlerting

/// Runs the same rule tests in promtool and in Apus.
@Suite(.tags(.system)) struct SameAlertsTests {
    private let bench: RuleBench

    init() throws { bench = try RuleBench() }

    /// Returns the documentation directory of Debian's etcd-server package.
    private func etcdDocuments() async throws -> String {
        let script = """
            dpkg-deb --fsys-tarfile "${ETCD_SERVER_DEB:-${XDG_CACHE_HOME:-$HOME/.cache}/apus/etcd-server.deb}" |
                tar -x --wildcards '*_alert.rules.yml*' '*/etcd-mixin/*' && gunzip -r usr
            """
        try await ForeignProgram(["sh", "-c", script], in: bench.folder.url).run()
        return bench.folder.file("usr/share/doc/etcd-server")
    }

    @Test(.tags(.prove)) func `promtool accepts the built-in rules, and their tests pass in both`() async throws {
        let rules = try RuleSet()
        for text in [PlatformRules.file.text, ServerRules.file.text, rules.yaml] {
            try await ForeignProgram(["promtool", "check", "rules", "--lint-fatal", bench.write("rules.yml", text)])
                .run()
        }
        var tests: String = ""
        for name in ["platform.test.yml", "servers.test.yml"] {
            let text = try String(contentsOf: RuleBench.files.appending(path: name), encoding: .utf8)
            try await bench.expectBothPass(bench.write("test.yml", text))
            tests += text
        }
        #expect(rules.groups.flatMap(\.rules).map(\.name).filter { !tests.contains("alertname: \($0)\n") } == [])
    }

    @Test func `the tests that come with etcd's mixin pass in both`() async throws {
        let folder = URL(filePath: try await etcdDocuments() + "/etcd-mixin")
        try await ForeignProgram(
            ["jsonnet", "-o", "mixin.yaml", "-e", "(import 'mixin.libsonnet').prometheusAlerts"], in: folder
        ).run()
        try await bench.expectBothPass(folder.appending(path: "test.yaml").path)
    }

    @Test(arguments: ["op-guide/etcd3_alert.rules.yml", "v2/etcd_alert.rules.yml"])
    func `every rule of Debian's etcd-server fires and ends at the same minutes`(file: String) async throws {
        let path = try await etcdDocuments() + "/" + file
        var input: [(series: String, values: [Double])] = []
        // The cluster is unhealthy from minute 3 to minute 22.
        func add(_ name: String, _ labels: String = "", sums: Bool = true, healthy: Double, unhealthy: Double) {
            var total = 0.0
            let values = (0..<40).map { minute in
                total = (sums ? total : 0) + ((3...22).contains(minute) ? unhealthy : healthy)
                return total
            }
            input.append(("\(name){job='etcd',instance='a',\(labels)}", values))
        }
        for member in 1...3 { add("up", "member='\(member)'", sums: false, healthy: 1, unhealthy: member == 1 ? 1 : 0) }
        add("etcd_server_has_leader", sums: false, healthy: 1, unhealthy: 0)
        add("process_open_fds", healthy: 0, unhealthy: 40)
        add("process_max_fds", sums: false, healthy: 1024, unhealthy: 1024)
        for name in ["leader_changes_seen", "proposals_failed", "proposal_failed"] {
            add("etcd_server_\(name)_total", healthy: 0, unhealthy: 7_000)
        }
        add("grpc_server_handled_total", "grpc_method='Put',grpc_code='OK'", healthy: 500, unhealthy: 300)
        add("grpc_server_handled_total", "grpc_method='Put',grpc_code='Unavailable'", healthy: 0, unhealthy: 70)
        for (method, code, count) in [("GET", 500, 20.0), ("PUT", 403, 70)] {
            add("etcd_http_received_total", "method='\(method)'", healthy: 100, unhealthy: 100)
            add("etcd_http_failed_total", "method='\(method)',code='\(code)'", healthy: 0, unhealthy: count)
        }
        for name in [
            "grpc_server_handling_seconds", "etcd_network_peer_round_trip_time_seconds",
            "etcd_disk_wal_fsync_duration_seconds",
            "etcd_disk_backend_commit_duration_seconds", "etcd_http_successful_duration_seconds",
            "etcd_http_successful_duration_second", "etcd_wal_fsync_durations_seconds",
        ] {
            for (bound, count) in [("0.1", 70.0), ("2", 100), ("+Inf", 100)] {
                add("\(name)_bucket", "grpc_type='unary',le='\(bound)'", healthy: 100, unhealthy: count)
            }
        }
        let firing = try await bench.compare(rules: path, input: input)
        let alerting = try RuleSet(files: [path], builtIn: false).groups.flatMap(\.rules).count(where: \.isAlerting)
        #expect(Set(firing.joined().map(\.rule)).count == alerting)
        #expect(firing[1].isEmpty && firing[39].count <= 3)
    }

    @Test(arguments: Search.seeds(1, of: 1...40))
    func `alerts on random series are pending, fire and end at the same minutes`(seed: UInt64) async throws {
        var random = SeededRandom(seed: seed)
        var rules = "groups:\n- name: g\n  rules:\n  - {record: twice, expr: x * 2, labels: {from: rule}}\n"
        for (index, (hold, keep)) in [("0s", "0s"), ("90s", "0s"), ("0s", "2m"), ("2m", "150s")].enumerated() {
            rules +=
                "  - {alert: A\(index), expr: twice > 2, for: \(hold), keep_firing_for: \(keep), annotations: {v: '{{ $value }}'}}\n"
        }
        rules += "  - {alert: Many, expr: 'count(ALERTS{alertname=~\"A.\"}) > 4', labels: {count: '{{ $value }}'}}\n"
        let choices: [Double] = [0, 1, 2, 3, 4, 5, Sample.staleValue]
        let input: [(series: String, values: [Double])] = (0..<3).map { series in
            (
                series: "x{n='\(series)'}",
                values: (0..<40).map { _ in choices.randomElement(using: &random) ?? 0 }
            )
        }
        let firing = try await bench.compare(rules: bench.write("rules.yml", rules), input: input)
        #expect(Set(firing.joined().map(\.rule)).count == 5)
    }

    @Test func `templates give the same texts`() async throws {
        let templates = #"""
            {{ $value }} {{ .Value }} {{ $labels.host }} {{ .Labels.none }}| {{ $labels }} {{ index $labels "n" }} {{ $externalLabels.a }}
            {{ humanize $value }} {{ $value | humanize1024 }} {{ $value | humanizeDuration }} {{ $value | humanizePercentage }}
            {{ if lt $value 1e10 }}{{ $value | humanizeTimestamp }}{{ end }} {{ humanize "1500" }} {{ "1h30m" | parseDuration }}
            {{ printf "%.2f %8.3f|%-8.1f|%08.2f %+.0f %e %g %.3g %v %%" $value $value $value $value $value $value $value $value $value }}
            {{ printf "%s %q %5s|%-5s|%.2s %d %03d %x %t" "a" "b\"" "c" "d" "efg" 12 7 255 true }} {{ printf "%d %.1f %s" 1.5 "ab" }}
            {{ $value | printf "%.1f" | printf "(%s)" }} {{ print 1 2 "a" 3 .5 }} {{ println "a" -1 }} {{ printf "a" 1 }}
            {{ if gt $value 100.0 }}big{{ else if eq $labels.n "0" "1" }}first{{ else }}other{{ end }}
            {{ if and $labels.host (not $labels.none) }}y{{ end }} {{ or $labels.none "default" }} {{ len $labels }} {{ ne 1 2 }}
            a  {{- " b " -}}  c {{/* nothing */}} {{- /* less */ -}} d } {{ `raw\n` }} {{ "é\t" }} {{ slice "abcdef" 1 3 }}
            {{ range $name, $text := $labels }}{{ $name }}={{ $text }};{{ end }}{{ range $labels }}{{ . }}{{ break }}{{ end }}
            {{ with query "sum(x{n=~'0|1'})" }}{{ . | first | value }}{{ end }} {{ with query "none" }}a{{ else }}b{{ end }}
            {{ range $i, $s := query "x" | sortByLabel "n" }}{{ if eq $i 1 }}{{ continue }}{{ end }}{{ .Labels.n }}:{{ $s.Value }} {{ end }}
            {{ with printf "x{n='%s'}" $labels.n | query }}{{ first . | label "host" }} {{ (index . 0).Labels.n }} {{ $.Value }}{{ end }}
            {{ $a := 1 }}{{ if true }}{{ $a = 2 }}{{ $a := 3 }}{{ end }}{{ $a }} {{ define "t" }}<{{ .arg1 }}>{{ end }}{{ template "t" (args 1 2) }}
            {{ $labels.host | stripPort }} {{ $labels.host | stripDomain }} {{ stripPort "[::1]:80" }} {{ stripDomain "10.0.0.1:80" }}
            {{ reReplaceAll "([a-z]+)\\." "${1}_" $labels.host }} {{ match "ex.m" $labels.host }} {{ "ab cD-e_f" | title }} {{ toUpper "aé" }}
            {{ graphLink "up{a='b'} > 1" }} {{ tableLink "up" }} {{ "a b&c" | urlquery }} {{ "A" | toLower | safeHtml }}
            """#.split(separator: "\n")
        let annotations = templates.enumerated().map { "      t\($0): \(String($1).quoted)\n" }.joined()
        let path = try bench.write(
            "rules.yml", "groups:\n- name: g\n  rules:\n  - alert: A\n    expr: x\n    annotations:\n" + annotations)
        let values: [Double] = [
            0, 1, -0.25, 0.000_012_345, 59.999, 3_725, 999_999, 1_234_567, 1_435_065_584.128, -90_061, 1e18, .infinity,
        ]
        let input = values.enumerated().map { (series: "x{n='\($0)',host='db.example.com:5432'}", values: [$1]) }
        let texts = try await bench.compare(rules: path, input: input)[0].flatMap(\.alert.annotations.values)
        #expect(texts.count == values.count * templates.count && !texts.contains { $0.contains("<error") })
    }

    @Test func `a service level alerts when its budget burns`() async throws {
        let levels = """
            service_levels:
            - name: orders
              objective: 99.9%
              errors: sum(rate(requests_total{status="500"}[$window]))
              total: sum(rate(requests_total[$window]))
              labels: {team: shop}
            - name: all-bad
              objective: 99
              good: sum(rate(none_total[$window]))
              total: sum(rate(requests_total[$window]))
            """
        let path = try bench.write(
            "rules.yml", RuleSet(files: [bench.write("levels.yml", levels)], builtIn: false).yaml)
        let text = try String(contentsOfFile: path, encoding: .utf8)
        for (window, rate) in [
            ("1h", 0.0144), ("5m", 0.0144), ("6h", 0.006), ("30m", 0.006), ("1d", 0.003), ("3d", 0.001),
        ] {
            #expect(text.contains("rate\(window){slo=\"orders\"} > \(rate)"))
        }
        // A tenth of the events fail from minute 80 on.
        let bad = (0..<90).map { Double(max($0 - 80, 0) * 100) }
        let good = bad.enumerated().map { Double($0 * 1_000) - $1 }
        let firing = try await bench.compare(
            rules: path, input: [("requests_total{status='500'}", bad), ("requests_total{status='200'}", good)])
        func minutes(_ labels: Labels) -> [Int] {
            firing.indices.filter { firing[$0].contains { $0.alert.labels == labels } }
        }
        // The longer windows cover the whole series, of which over 0.1 % is bad at minute 81 and over 0.6 % at 86.
        #expect(
            minutes(["alertname": "ErrorBudgetBurnsFast", "slo": "orders", "severity": "critical", "team": "shop"])
                == Array(86..<90))
        #expect(
            minutes(["alertname": "ErrorBudgetBurnsSlowly", "slo": "orders", "severity": "warning", "team": "shop"])
                .first == 81)
        #expect(minutes(["alertname": "ErrorBudgetBurnsFast", "slo": "all-bad", "severity": "critical"]).first == 1)
    }

    @Test func `a test that does not hold fails in both, with its line`() async throws {
        try bench.write("rules.yml", RuleSet().yaml)
        let tests = """
            rule_files: ['rule*.yml']
            tests:
            - interval: 1m
              input_series: [{series: up, values: 3-1x3 _x2 stale 1e1+1e-1x1}]
              alert_rule_test: [{eval_time: 4m30s, alertname: InstanceDown}]
              promql_expr_test:
              - {expr: up, eval_time: 8m, exp_samples: [{labels: up, value: 10.1}]}
              - {expr: up, eval_time: 6m, exp_samples: [{labels: up, value: 0}]}
            """
        let path = try bench.write("test.yml", tests)
        let failures = try RuleTestFile(file: path).run()
        #expect(
            failures.map { $0.prefix { $0 != "\n" } } == ["\(path):5: InstanceDown at 4m30s", "\(path):8: up at 6m"])
        let output = try await ForeignProgram(["promtool", "test", "rules", path]).outcome().output
        #expect(output.components(separatedBy: "got:").count == 3)
    }
}
