"""Asks for each path once, as Chrome would, and prints the responses."""

import asyncio
import json
import sys
import time

from curl_cffi import AsyncSession, CurlError


async def main(site, proxy, authority, job):
    paths = iter(job["paths"])

    async def work(session):
        for path in paths:
            began = time.monotonic()
            try:
                response = await session.get(site + path)
                result = {"status": response.status_code, "body": response.text}
            except CurlError as error:
                print(error, file=sys.stderr, flush=True)
                result = {"status": 0}
            result.update(path=path, seconds=time.monotonic() - began)
            print("response", json.dumps(result), file=sys.stderr, flush=True)

    async with AsyncSession(impersonate="chrome", proxy=proxy, verify=authority, timeout=180) as session:
        await asyncio.gather(*(work(session) for _ in range(job["clients"])))


asyncio.run(main(*sys.argv[1:4], json.loads(sys.argv[4])))
