import ApusNet
import ApusOTLP
import ApusObservability
import ApusPrimitives
import ApusText
package import ArgumentParser
import Foundation
import NIOCore
import NIOPosix
package import ServiceLifecycle

/// The life of an application's process, from its command line to its exit status.
package enum AppProcess {
    /// The time that a graceful shutdown may take, after which the services are cancelled.
    package static let shutdownTimeout: Duration = .seconds(30)

    /// Runs a command. An error becomes one line on standard error, and status 64 for an invalid setting, or else 1.
    package static func main(_ root: any ParsableCommand.Type) async {
        FileLimit.raise()
        do {
            var command = try root.parseAsRoot()
            if var command = command as? any AsyncParsableCommand { try await command.run() } else { try command.run() }
        } catch {
            let status = (error as? AppError)?.isInvalidSetting == true ? .validationFailure : root.exitCode(for: error)
            if status.isSuccess || error is ExitCode { root.exit(withError: error) }
            // The usage is left out, since a service manager shows only the last line.
            let message: String =
                (error as? SQLError)?.message ?? (error as? any ExplainableError)?.explanation
                ?? root.message(for: error)
            // The parser quotes an argument that it did not expect, which may be a URL with a password.
            let line: String = "\(root.configuration.commandName ?? "error"): \(message)"
            StandardStream.error.print(error is AppError || error is SQLError ? line : hidingPasswords(in: line))
            root.exit(withError: status)
        }
    }

    static func hidingPasswords(in text: String) -> String {
        text.replacing(/(:\/\/[^:\/@\s]*:)(?!password@)\S*@/) { "\($0.1)…@" }
            .replacing(/password=[^&\s']+/, with: "password=…")
    }

    /// Runs services and the export of telemetry until SIGTERM or SIGINT, and then stops them in reverse order.
    /// SIGHUP calls the `ReloadHandler`s among them.
    ///
    /// - Parameter announcement: waits until the process is ready, and returns the text to print. Then systemd is notified.
    /// - Throws: the error of a service.
    package static func run(
        _ services: [any Service], logger: Logger, announcement: @escaping @Sendable () async throws -> String
    ) async throws {
        let announcer = ClosureService {
            // The service that failed to start reports the error.
            try? await cancelWhenGracefulShutdown {
                StandardStream.output.print(try await announcement())
                await ServiceManager.attend(logger: logger) {
                    for loop in MultiThreadedEventLoopGroup.singleton.makeIterator() { try await loop.submit {}.get() }
                }
            }
            try? await gracefulShutdown()
        }
        try await runServer(
            TelemetryExporter.fromEnvironment() + services + [announcer], shutdownTimeout: shutdownTimeout,
            cancellationTimeout: .seconds(10), logger: logger)
    }

    /// Checks that a port can be opened, so that a process fails before it touches any data.
    ///
    /// - Parameter names: the flags or variables that set the host and the port.
    /// - Throws: `AppError`.
    package static func checkAddress(_ host: String, _ port: Int, names: (host: String, port: String)) async throws {
        do {
            try await Listener.bootstrap { $0.close(promise: nil) }.bind(host: host, port: port).get().close()
        } catch let error as IOError where error.errnoCode == EADDRINUSE {
            throw AppError(
                "port \(port) on \(host) is in use; choose another one with \(names.port), or 0 for any free one")
        } catch let error as IOError where error.errnoCode == EACCES {
            throw AppError("port \(port) requires privileges; choose one above 1023 with \(names.port)")
        } catch {
            throw AppError("cannot listen on \(host):\(port): \(ErrorText.reason(error)); see \(names.host)")
        }
    }
}
