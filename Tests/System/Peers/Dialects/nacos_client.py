"""nacos-sdk-python 3, over gRPC: nacos_client.py PORT TOKEN FOLDER. NacosSDKTests prepares the server."""
import asyncio
import os
import sys

from v2.nacos import (BatchRegisterInstanceParam, ClientConfigBuilder, ConfigParam, DeregisterInstanceParam,
                      GetServiceParam, GRPCConfig, ListInstanceParam, ListServiceParam, NacosConfigService,
                      NacosException, NacosNamingService, RegisterInstanceParam, SubscribeServiceParam)
from v2.nacos.ai.model.ai_param import GetMcpServerParam, GetPromptParam
from v2.nacos.ai.nacos_ai_service import NacosAIService
from v2.nacos.transport.rpc_client import RpcClient
from v2.nacos.utils.md5_util import md5

PORT, TOKEN, FOLDER = sys.argv[1:]
PATIENCE_MILLISECONDS = 120_000
# The timeout of the SDK's health check has no option, and a busy machine can miss it.
RpcClient.DEFAULT_TIMEOUT_MILLS = PATIENCE_MILLISECONDS


def settings(name):
    grpc = GRPCConfig(grpc_timeout=PATIENCE_MILLISECONDS, capability_negotiation_timeout=PATIENCE_MILLISECONDS)
    return (ClientConfigBuilder().server_address(f"127.0.0.1:{PORT}").grpc_config(grpc).timeout_ms(PATIENCE_MILLISECONDS)
            .log_dir(FOLDER).cache_dir(f"{FOLDER}/{name}"))


async def refused(call, words):
    try:
        await call
    except NacosException as error:
        assert words in error.message, error.message
    else:
        raise AssertionError(f"not refused with: {words}")


async def arrives(queue, wanted):
    while await asyncio.wait_for(queue.get(), PATIENCE_MILLISECONDS / 1000) != wanted:
        pass


def file(**more):
    return ConfigParam(data_id="app.yaml", group="order", **more)


async def configuration():
    client = await NacosConfigService.create_config_service(settings("config").build())
    assert await client.server_health()
    assert await client.get_config(file()) == ""
    text = "# 限额\r\nlimit: 1\r\n"
    assert await client.publish_config(file(content=text))
    assert await client.get_config(file()) == text
    await refused(client.publish_config(file(content="a: 1\na: 2")), "line 2")
    await refused(client.publish_config(file(content="a: 1", cas_md5=md5("other"))), "MD5")
    await refused(client.publish_config(file(content="a: 1", encrypted_data_key="k")), "not supported")

    heard = asyncio.Queue()
    await client.add_listener("app.yaml", "order", lambda tenant, group, name, content: heard.put(content))
    await client.publish_config(file(content="limit: 2", cas_md5=md5(text)))
    await arrives(heard, "limit: 2")
    await client.publish_config(file(content="limit: 3"))
    await arrives(heard, "limit: 3")
    assert await client.remove_config(file())
    await arrives(heard, "")
    assert await client.remove_config(file())


async def permissions_and_gray_release():
    def team(name):
        return settings(name).namespace_id("team").username("ada").password(TOKEN)

    stranger = await NacosConfigService.create_config_service(settings("stranger").namespace_id("team").build())
    for call in stranger.get_config, stranger.publish_config, stranger.remove_config:
        await refused(call(file(content="a: 1")), "token")
    member = await NacosConfigService.create_config_service(team("member").build())
    labels = {"nacos_config_gray_label": "canary"}
    canary = await NacosConfigService.create_config_service(team("canary").app_conn_labels(labels).build())
    await member.publish_config(file(content="a: 1"))
    await member.publish_config(file(content="a: 2", tag="canary"))
    assert (await member.get_config(file()), await canary.get_config(file())) == ("a: 1", "a: 2")


async def naming():
    def instance(port, **more):
        return RegisterInstanceParam(service_name="order", ip="127.0.0.1", port=port, **more)

    def batch(*instances):
        return BatchRegisterInstanceParam(service_name="order", instances=instances)

    provider = await NacosNamingService.create_naming_service(settings("provider").build())
    consumer = await NacosNamingService.create_naming_service(settings("consumer").build())
    heard = asyncio.Queue()

    async def hear(instances):
        await heard.put({each.port: each.weight for each in instances})

    subscription = SubscribeServiceParam(service_name="order", subscribe_callback=hear)
    await consumer.subscribe(subscription)
    native = {8080: 0.5}
    await arrives(heard, native)

    assert await provider.register_instance(instance(7001, cluster_name="east", metadata={"v": "1"}))
    await arrives(heard, native | {7001: 1})
    found = await consumer.list_instances(ListInstanceParam(service_name="order", clusters=["east"], healthy_only=True))
    assert [(each.port, each.metadata) for each in found] == [(7001, {"v": "1"})], found
    assert await provider.update_instance(instance(7001, cluster_name="east", weight=2.125))
    await arrives(heard, native | {7001: 2.125})
    await refused(provider.register_instance(instance(7001, weight=-1)), "weight")
    assert await provider.deregister_instance(DeregisterInstanceParam(service_name="order", ip="127.0.0.1", port=7001))
    await arrives(heard, native)

    await provider.batch_register_instances(batch(instance(7002), instance(7003, healthy=False), instance(7004, enabled=False)))
    await arrives(heard, native | {7002: 1, 7003: 1})
    unhealthy = await consumer.list_instances(ListInstanceParam(service_name="order", healthy_only=False))
    assert [each.port for each in unhealthy] == [7003]
    await provider.batch_deregister_instances(batch(instance(7003)))
    await arrives(heard, native | {7002: 1})

    # A persistent instance is probed, so it is the server itself.
    lasting = dict(service_name="ledger", group_name="bank", ip="127.0.0.1", port=PORT, ephemeral=False)
    await provider.register_instance(RegisterInstanceParam(**lasting))
    await provider.shutdown()
    await arrives(heard, native)
    assert (await consumer.list_services(ListServiceParam())).services == ["order"]
    ledger = await consumer.get_service(GetServiceParam(service_name="ledger", group_name="bank"))
    assert [each.ephemeral for each in ledger.hosts] == [False]
    await consumer.deregister_instance(DeregisterInstanceParam(**lasting))
    assert (await consumer.list_services(ListServiceParam(group_name="bank"))).count == 0
    await consumer.unsubscribe(subscription)


async def unsupported():
    client = await NacosAIService.create_ai_service(settings("ai").build())
    await refused(client.get_mcp_server(GetMcpServerParam(mcp_name="weather")), "not support")
    await refused(client.get_prompt(GetPromptParam(prompt_key="greeting")), "not supported")


async def main():
    await asyncio.gather(configuration(), permissions_and_gray_release(), naming(), unsupported())
    # The shutdown of a config client takes five seconds.
    os._exit(0)


asyncio.run(main())
