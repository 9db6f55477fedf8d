"""py-eureka-client against a dialect server. Usage: eureka_client.py PORT"""
import asyncio
import sys

from py_eureka_client import eureka_basic as rest
from py_eureka_client.eureka_client import EurekaClient

from registry_support import eventually, same

PORT = int(sys.argv[1])
URL = f"http://127.0.0.1:{PORT}/eureka"
METADATA = {"note": 'Grüße <&> "😀"', "zone": "b"}
rest._DEFAULT_TIME_OUT = 120  # a busy machine can miss its 5 s, and there is no option for them


def client(name, port, **options):
    # With both addresses given, the client does not look up its own.
    return EurekaClient(
        eureka_server=URL, app_name="billing", instance_id=name, instance_host="127.0.0.1", instance_ip="127.0.0.1",
        instance_port=port, duration_in_secs=3600, metadata=dict(METADATA), **options)


async def status(name):
    return (await rest.get_app_instance(URL, "BILLING", name)).status


async def main():
    # The first instance names the dialect server's port, so that there is something to call.
    first, second = client("b:1", PORT, renewal_interval_in_secs=1), client("b:2", 82, renewal_interval_in_secs=3600)
    await first.start()
    same(await first.do_service("BILLING", "/v1/catalog/datacenters", return_type="json", timeout=120), ["dc1"])

    def seen():
        return sorted(i.instanceId for i in first.applications.get_application("BILLING").up_instances)

    await second.start()
    eventually(lambda: seen() == ["b:1", "b:2"])
    found = await rest.get_app_instance(URL, "billing", "b:2")
    same((found.port.port, found.leaseInfo.durationInSecs, found.metadata["note"]), (82, 3600, METADATA["note"]))
    same((await rest.get_vip(URL, "billing")).appsHashcode, "UP_2_")
    same((await rest.get_secure_vip(URL, "other")).applications, [])

    await second.status_update("OUT_OF_SERVICE")
    await second.register()
    same(await status("b:2"), "OUT_OF_SERVICE")
    same((await rest.get_applications(URL)).appsHashcode, "OUT_OF_SERVICE_1_UP_1_")
    await second.delete_status_override()
    same(await status("b:2"), "UP")
    await second.register(status="STARTING")
    same(await status("b:2"), "STARTING")

    await rest.cancel(URL, "BILLING", "b:2")
    await second.send_heartbeat()  # refused, so it registers again
    same(await status("b:2"), "UP")

    await second.stop()
    delta = await rest.get_delta(URL)
    same((delta.get_application("BILLING").get_instance("b:2").actionType, delta.appsHashcode), ("DELETED", "UP_1_"))
    eventually(lambda: seen() == ["b:1"])
    await first.stop()


asyncio.run(main())
