"""The examples for calls in python/README.md: a gRPC service that stores a text, and passes it on to another one."""

import os
from concurrent.futures import ThreadPoolExecutor

import grpc
from nemcon.sqlalchemy import enlist
from sqlalchemy import create_engine

engine = create_engine("postgresql+psycopg:" + os.environ["DATABASE_URL"].partition(":")[2])
# PAGE: enlist(engine
# PAGE: grpc.server(
sell_there = grpc.insecure_channel("orders:50051", [("grpc.enable_http_proxy", 0)]).unary_unary("/shop.Shop/Sell")


def sell(text, context):
    def work():
        with engine.begin() as connection:
            connection.exec_driver_sql("INSERT INTO item VALUES (%s)", (text.decode(),))
        return sell_there(text)

    return service.atomic(work, attempts=2)


methods = {"Sell": grpc.unary_unary_rpc_method_handler(sell)}
server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("shop.Shop", methods)])
port = server.add_insecure_port("127.0.0.1:0")
server.start()
print(f"127.0.0.1:{port}", flush=True)
server.wait_for_termination()
