"""Sites, and Scrapy in a child process.

make test-python starts the operator and a gateway (test/operator/python_test.go) with these proxies:

    kind=fixed     five local proxies
    pool=de        a pool of five, which replaces a member after one ban
    kind=vendor    one External proxy with non-ASCII credentials and a limit of one lease, which refuses refused.test
    kind=rotating  the endpoint of a vendor with an exit for each ID in the user name
"""

import itertools
import json
import os
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace

from egress_proxies import Client

API, TOKEN = os.environ["EGRESS_API"], os.environ["DISCOVERY_TOKEN"]
LIMIT = 180  # seconds after which a test counts as hung
client = Client(API, TOKEN)
# Cooldowns are kept by host, so each server has an address of its own.
addresses = (f"127.1.0.{n}" for n in itertools.count(1))


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        request = SimpleNamespace(
            method=self.command, path=self.path, headers=self.headers, body=body, exit=self.client_address[0]
        )
        with self.server.lock:
            self.server.requests.append(request)
            response = self.server.respond(request)
        if response is None:
            return
        status, headers, content = response
        self.send_response(status)
        for name, value in {"Content-Type": "text/html", "Content-Length": len(content), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_POST = do_DELETE = do_GET

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 128


def page(_request=None):
    return 200, {}, b"page"


class Case(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.dir = Path(directory.name)

    def serve(self, respond=page):
        """Start a server. respond returns status, headers and body, or None to close the connection."""
        server = Server((next(addresses), 0), Handler)
        server.respond, server.requests, server.lock = respond, [], threading.Lock()
        server.host = server.server_address[0]
        server.url = f"http://{server.host}:{server.server_port}"
        server.pages = lambda count: [f"{server.url}/{n}" for n in range(count)]
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return server

    def start(self, urls, *, python_path=None, **settings):
        settings = {
            "DOWNLOADER_MIDDLEWARES": {"egress_proxies.scrapy.LeaseMiddleware": 740},
            "EGRESS_API": API,
            "EGRESS_TOKEN": TOKEN,
            "EGRESS_SELECTOR": {"kind": "fixed"},
            "TELNETCONSOLE_ENABLED": False,
            **settings,
        }
        (self.dir / "plan.json").write_text(json.dumps({"urls": urls, "settings": settings}))
        (self.dir / "result.json").unlink(missing_ok=True)
        env = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
        env["PYTHONPATH"] = str(python_path or env["PYTHONPATH"])
        command = [sys.executable, "-B", "-m", "scrapy", "runspider", str(Path(__file__).with_name("spider.py"))]
        with open(self.dir / "log", "w") as log:
            process = subprocess.Popen(command, cwd=self.dir, env=env, stdout=log, stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def finish(self, process, *, exit_code=0, tracebacks=False):
        """Return the pages, failures, stats and log of a crawl, after the checks that hold for every crawl."""
        process.wait(LIMIT)
        log = self.log()
        self.assertEqual(process.returncode, exit_code, log[-5000:])
        self.assertNotIn(TOKEN, log)
        if not tracebacks:
            self.assertNotIn("Traceback", log)
        return SimpleNamespace(**json.loads((self.dir / "result.json").read_text()), log=log)

    def crawl(self, urls, *, exit_code=0, tracebacks=False, **settings):
        return self.finish(self.start(urls, **settings), exit_code=exit_code, tracebacks=tracebacks)

    def log(self):
        return (self.dir / "log").read_text()

    def eventually(self, condition):
        deadline = time.monotonic() + LIMIT
        while not condition():
            self.assertLess(time.monotonic(), deadline, "the condition was never met")
            time.sleep(0.02)

    def cooldowns(self, host):
        return client.call("GET", f"/v1/cooldowns?target={host}")["cooldowns"]

    def leases(self, host):
        return [lease for lease in client.call("GET", "/v1/leases")["leases"] if lease.get("target") == host]

    def ban_fixed_proxies(self, host):
        for proxy in client.call("GET", "/v1/proxies?attr.kind=fixed")["proxies"]:
            report = {"proxy": f"{proxy['namespace']}/{proxy['name']}", "target": host, "result": "banned"}
            client.call("POST", "/v1/cooldowns", report)
