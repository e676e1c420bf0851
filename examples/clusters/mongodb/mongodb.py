"""A client of the replica set. Usage: mongodb.py init | put SERVER,... KEY | list SERVER"""

import sys

from pymongo import MongoClient  # type: ignore[import-not-found]


def initiate() -> None:
    members = [{"_id": number, "host": f"s{number}"} for number in (1, 2, 3)]
    MongoClient("s1", directConnection=True).admin.command("replSetInitiate", {"_id": "rs", "members": members})


def put(servers: str, key: str) -> None:
    client = MongoClient(servers.split(","), replicaSet="rs", w="majority", serverSelectionTimeoutMS=50000)
    client.t.t.insert_one({"_id": key})


def print_keys(server: str) -> None:
    client = MongoClient(server, directConnection=True, readPreference="secondaryPreferred")
    print(*sorted(document["_id"] for document in client.t.t.find()))


match sys.argv[1:]:
    case ["init"]:
        initiate()
    case ["put", servers, key]:
        put(servers, key)
    case ["list", server]:
        print_keys(server)
    case _:
        sys.exit(__doc__)
