"""Runs the saga as a workflow of Temporal, with the clients and the worker in one process."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

from temporalio import activity, workflow
from temporalio.client import Client
from temporalio.runtime import Runtime, TelemetryConfig
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

import transfer

# Long enough that nothing is repeated because it has queued.
TIMEOUT = timedelta(minutes=2)
CONNECT_ATTEMPTS = 300


@workflow.defn
class Transfer:
    @workflow.run
    async def run(self, number: int, is_local: bool) -> None:
        for step in transfer.STEPS:
            if is_local:
                await workflow.execute_local_activity("step", args=[step, number], start_to_close_timeout=TIMEOUT)
            else:
                await workflow.execute_activity("step", args=[step, number], start_to_close_timeout=TIMEOUT)


async def connect(address: str) -> Client:
    """Waits for the server, which listens before it is ready."""
    quiet = Runtime(telemetry=TelemetryConfig(logging=None))
    for _ in range(CONNECT_ATTEMPTS - 1):
        try:
            return await Client.connect(address, runtime=quiet)
        except RuntimeError:
            await asyncio.sleep(0.2)
    return await Client.connect(address, runtime=quiet)


async def main() -> None:
    flags = transfer.parser()
    flags.add_argument("--local", action="store_true", help="use local activities, which are stored only at the workflow's end")
    arguments = flags.parse_args()
    banks, server = transfer.Banks(arguments), await connect(arguments.address)

    @activity.defn(name="step")
    def step(name: str, number: int) -> None:
        banks.run(name, number)

    @activity.defn(name="step")
    async def empty_step(name: str, number: int) -> None:
        """Needs no thread."""

    async def saga(number: int) -> None:
        await server.execute_workflow(
            Transfer.run, args=[number, arguments.local], id=str(number), task_queue="transfers", request_eager_start=True, task_timeout=TIMEOUT
        )

    async def client() -> None:
        for number in measurement.sagas():
            await saga(number)

    async with Worker(
        server,
        task_queue="transfers",
        workflows=[Transfer],
        activities=[empty_step if banks.is_empty else step],
        activity_executor=ThreadPoolExecutor(arguments.clients),
        max_concurrent_activities=arguments.clients,
        workflow_runner=UnsandboxedWorkflowRunner(),
    ):
        await saga(0)
        measurement = transfer.Measurement(arguments)
        await asyncio.gather(*(client() for _ in range(arguments.clients)))
        measurement.report(banks)


if __name__ == "__main__":
    asyncio.run(main())
