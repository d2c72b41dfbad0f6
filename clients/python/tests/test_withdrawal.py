"""An acquire that ends early leaves no lease, against the real operator behind a relay that hides disconnects."""

import http.client
import signal
import threading
from contextlib import closing
from unittest import mock
from urllib.parse import urlsplit

from rig import API, LIMIT, TOKEN, Case, client

from egress_proxies import Cancellation, CancelledError, Client


def forward(request):
    with closing(http.client.HTTPConnection(urlsplit(API).netloc, timeout=LIMIT)) as connection:
        connection.request(request.method, request.path, request.body, dict(request.headers))
        with connection.getresponse() as response:
            return response.status, {}, response.read()


class Withdrawal(Case):
    def relay(self, first, later=forward):
        """Return a client whose first request is handled by first and the others by later, and the relay's host."""

        def respond(request):
            handle = first if len(server.requests) == 1 else later
            server.lock.release()  # Later requests must be able to overtake this one.
            try:
                return handle(request)
            finally:
                server.lock.acquire()

        patient = mock.patch("egress_proxies._client.CLEANUP_TIMEOUT", LIMIT)  # The machine may be busy.
        patient.start()
        self.addCleanup(patient.stop)
        server = self.serve(respond)
        return Client(server.url, TOKEN, timeout=LIMIT), server.host

    def test_a_cancelled_wait_ends_on_the_operator(self):
        only = {"kind": "vendor"}  # one proxy, with a limit of one lease
        self.addCleanup(client.release, client.acquire(selector=only))
        cancellation, statuses = Cancellation(), []

        def cancel_and_forward(request):
            cancellation.cancel()
            statuses.append(forward(request)[0])

        def forward_until_the_wait_ends(request):
            # The test cannot see when the operator has queued the first request.
            self.eventually(lambda: forward(request) and statuses)

        relayed, host = self.relay(cancel_and_forward, forward_until_the_wait_ends)
        with self.assertRaises(CancelledError):
            relayed.acquire(host, selector=only, wait=30, wait_per_try=30, cancellation=cancellation)
        self.eventually(lambda: statuses)
        self.assertEqual(statuses, [503])  # A wait that runs out gets 409.

    def test_a_grant_that_crosses_the_cancellation_is_released(self):
        cancellation = Cancellation()

        def forward_and_cancel(request):
            response = forward(request)
            cancellation.cancel()
            return response

        relayed, host = self.relay(forward_and_cancel)
        with self.assertRaises(CancelledError):
            relayed.acquire(host, selector={"kind": "fixed"}, cancellation=cancellation)
        self.assertEqual(self.leases(host), [])

    def test_a_grant_that_crosses_ctrl_c_is_released(self):
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        interrupted = threading.Event()

        def forward_and_interrupt(request):
            forward(request)
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
            interrupted.wait(LIMIT)

        relayed, host = self.relay(forward_and_interrupt)
        with self.assertRaises(KeyboardInterrupt):
            relayed.acquire(host, selector={"kind": "fixed"})
        interrupted.set()
        self.assertEqual(self.leases(host), [])

    def test_a_lost_grant_is_released_when_acquire_gives_up(self):
        def lose_the_response(request):
            self.assertEqual(forward(request)[0], 201)

        relayed, host = self.relay(lose_the_response)
        with self.assertRaises(OSError):
            relayed.acquire(host, selector={"kind": "fixed"}, wait=0)
        self.assertEqual(self.leases(host), [])
