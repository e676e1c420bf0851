"""Answers each HTTP request with a query through asyncpg's pool. The pool has one connection, so a leak shows."""

import asyncio

import asyncpg  # type: ignore[import-not-found]

TIMEOUT_SECONDS = 10


async def main() -> None:
    pool = await asyncpg.create_pool(
        "postgres://postgres@db1", ssl=False, min_size=1, max_size=1, command_timeout=TIMEOUT_SECONDS
    )

    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        try:
            async with pool.acquire(timeout=TIMEOUT_SECONDS) as connection:
                await connection.fetchval("select 1")
            status, body = "200 OK", "ok"
        except (OSError, asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError) as error:
            status, body = "503 Service Unavailable", repr(error)
        writer.write(f"HTTP/1.0 {status}\r\n\r\n{body}\n".encode())
        writer.close()

    server = await asyncio.start_server(respond, "0.0.0.0", 8000)
    await server.serve_forever()


asyncio.run(main())
