"""A client of JSON over HTTP, with one connection for each request."""

import json
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from typing import Any

TIMEOUT_SECONDS = 10


def request(host: str, path: str, body: object = None) -> Any:
    """Sends a GET, or a POST if there is a body. After an OSError, the request may or may not take effect."""
    connection = HTTPConnection(host, timeout=TIMEOUT_SECONDS)
    try:
        if body is None:
            connection.request("GET", path)
        else:
            connection.request("POST", path, json.dumps(body))
        response = connection.getresponse()
        result = json.load(response)
    except (OSError, HTTPException, ValueError) as error:
        raise ConnectionError(f"{host}{path}: {error}") from None
    finally:
        connection.close()
    if response.status != HTTPStatus.OK:
        raise ConnectionError(f"{host}{path}: {response.status} {result}")
    return result
