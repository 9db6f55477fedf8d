import ApusGRPC
import ApusPrimitives
import Logging
import ServiceLifecycle

/// Runs the OTLP server on its default port, and tolerates that another collector may be using that port.
struct OptionalGRPCServer: Service {
    let server: GRPCServer
    let logger: Logger

    func run() async {
        do {
            try await server.run()
        } catch {
            guard !Task.isCancelled else { return }
            logger.warning(
                "cannot receive OTLP over gRPC; choose a port with --grpc-port",
                metadata: ["error": "\(ErrorText.describe(error))"])
            try? await gracefulShutdown()
        }
    }
}
