"""An HTTP server that prints its port, and then the times of each request and of its query."""

# ruff: noqa: T201  (the test reads this output)
import asyncio
import random
import sys
import time


async def main():
    dice, connections = random.Random(1), asyncio.Semaphore(8)

    async def serve(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        start = time.time()
        async with connections:
            asked = time.time()
            query = float(sys.argv[1]) * dice.uniform(0.5, 1.5)
            await asyncio.sleep(query)  # lab: allow-sleep it stands for the database
        print(start, asked, time.time(), flush=True)
        writer.write(b"HTTP/1.0 204 No Content\r\n\r\n")
        writer.close()

    server = await asyncio.start_server(serve, "127.0.0.1", 0, backlog=128)
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(main())
