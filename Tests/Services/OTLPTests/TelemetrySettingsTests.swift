import ApusOTLP
import ApusObservability
import Testing

struct TelemetrySettingsTests {
    @Test func `without an endpoint, or when disabled, nothing is sent`() {
        #expect(TelemetrySettings(environment: ["OTEL_EXPORTER_OTLP_ENDPOINT": " "]).destinations.isEmpty)
        let disabled = ["OTEL_EXPORTER_OTLP_ENDPOINT": "http://127.0.0.1:1", "OTEL_SDK_DISABLED": "TRUE"]
        #expect(TelemetrySettings(environment: disabled).destinations.isEmpty)
    }

    @Test func `a signal's own variables come before the common ones`() {
        let settings = TelemetrySettings(environment: [
            "OTEL_EXPORTER_OTLP_ENDPOINT": "http://127.0.0.1:1/base/",
            "OTEL_EXPORTER_OTLP_HEADERS": "Authorization=Basic%20YQ==, b=",
            "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT": "127.0.0.1:2", "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL": "grpc",
            "OTEL_EXPORTER_OTLP_INSECURE": "true", "OTEL_LOGS_EXPORTER": "none", "OTEL_SERVICE_NAME": "a",
            "OTEL_RESOURCE_ATTRIBUTES": "service.name=b,zone=east", "OTEL_TRACES_SAMPLER": "parentbased_traceidratio",
            "OTEL_TRACES_SAMPLER_ARG": "0.25",
        ])
        #expect(
            settings.destinations.mapValues(\.url) == [
                .traces: "http://127.0.0.1:2", .metrics: "http://127.0.0.1:1/base/v1/metrics",
            ])
        #expect(settings.destinations[.metrics]?.headers == ["authorization": "Basic YQ==", "b": ""])
        #expect(
            settings.service == "a" && settings.resource == [.init("zone", "east")] && settings.sampling.share == 0.25)
        #expect(settings.warnings.isEmpty)
    }

    @Test(arguments: [
        ("OTEL_EXPORTER_OTLP_ENDPOINT", "hunter2:4318"), ("OTEL_TRACES_SAMPLER_ARG", "nan"),
        ("OTEL_TRACES_SAMPLER_ARG", "1%"),
        ("OTEL_METRIC_EXPORT_INTERVAL", "5s"), ("OTEL_EXPORTER_OTLP_HEADERS", "hunter2"),
        ("OTEL_EXPORTER_OTLP_PROTOCOL", "udp"),
    ])
    func `an invalid value is reported once without quoting it, and stops nothing`(name: String, value: String) {
        let settings = TelemetrySettings(
            environment: ["OTEL_EXPORTER_OTLP_ENDPOINT": "http://127.0.0.1:1"].merging([name: value]) { $1 })
        #expect(
            settings.warnings.count == 1 && settings.warnings[0].hasPrefix(name)
                && !settings.warnings[0].contains(value))
        #expect(settings.sampling == TraceSampling())
    }
}
