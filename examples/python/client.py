"""Calls, events, queues and jobs, with the standard library of Python 3.8 or later.

    MPREG_AUTH_TOKENS='{"demo":"s3cret"}' bin/mpreg server start --port 7400 --enable-queue
    MPREG_TOKEN=s3cret python3 examples/python/client.py ws://127.0.0.1:7400

It takes ws://, wss:// and tcp:// URLs. tcp:// carries no token, so it suits a node without
credentials on the same machine. For wss://, SSL_CERT_FILE names your certificate authority.
Each message is one JSON object: see docs/reference/protocol.md.
"""

import base64
import collections
import contextlib
import json
import os
import socket
import ssl
import struct
import sys
import threading
import time
import uuid
from urllib.parse import urlsplit


class NodeError(Exception):
    """The node rejected a request, or the function or job failed."""


def describe(error):
    """The message of an error is often general, and its details give the reason."""
    if not isinstance(error, dict):
        return error
    return ": ".join(str(part) for part in (error["message"], error.get("details")) if part)


class TcpConnection:
    """Each message is a length of four bytes, followed by that many bytes."""

    def __init__(self, address):
        is_secure = address.scheme == "wss"
        port = address.port or (443 if is_secure else 80)
        # Longer than the 30 seconds after which the node itself answers with a timeout.
        self._socket = socket.create_connection((address.hostname, port), timeout=35)
        if is_secure:
            context = ssl.create_default_context()
            self._socket = context.wrap_socket(self._socket, server_hostname=address.hostname)
        self._input = self._socket.makefile("rb")

    def close(self):
        self._input.close()
        self._socket.close()

    def send(self, data):
        self._socket.sendall(struct.pack("!I", len(data)) + data)

    def receive(self):
        (size,) = struct.unpack("!I", self._read(4))
        return self._read(size)

    def _read(self, size):
        data = self._input.read(size)
        if len(data) < size:
            raise ConnectionError("the node closed the connection")
        return data


class WebSocketConnection(TcpConnection):
    """The part of RFC 6455 that a client of a node needs.

    It answers pings only while it reads, so the node drops a program that makes no request for
    about 40 seconds. A library such as `websockets` has no such limit. While a handler of
    `consume_one` runs, the client makes such requests by itself.
    """

    BINARY, CLOSE, PING, PONG = 2, 8, 9, 10

    def __init__(self, address, token):
        super().__init__(address)
        lines = [
            f"GET {address.path or '/'} HTTP/1.1",
            f"Host: {address.netloc}",
            "Upgrade: websocket",
            "Connection: Upgrade",
            "Sec-WebSocket-Version: 13",
            f"Sec-WebSocket-Key: {base64.b64encode(os.urandom(16)).decode()}",
        ]
        if token:
            lines.append(f"Authorization: Bearer {token}")
        self._socket.sendall("\r\n".join([*lines, "", ""]).encode())
        status = self._input.readline().decode().strip()
        while self._input.readline().strip():
            pass
        if status.split()[1:2] != ["101"]:
            self.close()
            raise NodeError(f"the node refused the connection: {status}")

    def send(self, data, opcode=BINARY):
        size = len(data)
        if size < 126:
            length = struct.pack("!B", 0x80 | size)
        elif size < 65536:
            length = struct.pack("!BH", 0x80 | 126, size)
        else:
            length = struct.pack("!BQ", 0x80 | 127, size)
        mask = os.urandom(4)
        masked = bytes(byte ^ mask[index % 4] for index, byte in enumerate(data))
        self._socket.sendall(bytes([0x80 | opcode]) + length + mask + masked)

    def receive(self):
        message = b""
        while True:
            first, size = self._read(2)
            if size >= 126:
                size = int.from_bytes(self._read(2 if size == 126 else 8), "big")
            opcode, data = first & 0x0F, self._read(size)
            if opcode == self.CLOSE:
                raise ConnectionError(f"the node closed the connection: {data[2:].decode()}")
            if opcode == self.PING:
                self.send(data, self.PONG)
            elif opcode != self.PONG:
                message += data
                if first & 0x80:
                    return message


class Client:
    """One connection with one request at a time. It does not reconnect."""

    def __init__(self, url, token=None):
        address = urlsplit(url)
        if address.scheme in ("ws", "wss"):
            self._connection = WebSocketConnection(address, token)
        elif address.scheme == "tcp" and not token:
            self._connection = TcpConnection(address)
        else:
            raise ValueError("give a ws:// or wss:// URL, or a tcp:// URL without a token")
        self._name = f"python-{uuid.uuid4().hex}"
        # Events that arrived while an answer was awaited. When it is full, the oldest is dropped.
        self._events = collections.deque(maxlen=1000)
        self._turn = threading.RLock()
        self._login = (url, token)

    def close(self):
        self._connection.close()

    def call(self, function, *args, **kwargs):
        label = uuid.uuid4().hex  # An argument that equals a label refers to that command.
        command = {"name": label, "fun": function, "args": args, "kwargs": kwargs}
        result = self._request("rpc", cmds=[command])["r"][label]
        # A function that failed on another node returns its failure as a value.
        if isinstance(result, dict) and result.get("command") == label and "error" in result:
            raise NodeError(result["error"])
        return result

    def publish(self, topic, payload):
        message = {
            "topic": topic,
            "payload": payload,
            "timestamp": time.time(),
            "message_id": uuid.uuid4().hex,
            "publisher": self._name,
        }
        self._request("pubsub-publish", message=message)

    def subscribe(self, pattern):
        subscription = {
            "subscription_id": uuid.uuid4().hex,
            "patterns": [{"pattern": pattern}],
            "subscriber": self._name,
            "created_at": time.time(),
            "get_backlog": False,
        }
        self._request("pubsub-subscribe", subscription=subscription)

    def next_event(self):
        """Returns the next message of any subscription, or times out after 35 seconds."""
        while not self._events:
            with self._turn:
                self._read()
        return self._events.popleft()

    def send(self, queue, payload):
        answer = self.call("queue_send", queue, payload)
        if not answer["success"]:
            raise NodeError(answer["error_message"])

    def consume_one(self, queue, handle):
        """Waits for a message. If `handle` raises, the queue delivers the message again.

        If the message is a job, the value that `handle` returns is its result. The handler may
        take any time. Raises NodeError if the queue no longer accepts the outcome, for example
        because the job was cancelled.
        """
        messages = []
        while not messages:
            messages = self.call("queue_receive", queue, wait_seconds=20, subscriber_id=self._name)
        message = messages[0]
        message_id = message["message_id"]
        receipt = {"subscriber_id": self._name, "attempt": message["attempt"]}
        if message.get("token"):
            receipt["token"] = message["token"]
        try:
            with self._extending(queue, message, receipt):
                result = handle(message)
        except Exception as error:
            self.call("queue_nack", queue, message_id, detail=str(error), **receipt)
            return
        if "x-mpreg-job" in message["options"]["headers"]:
            answer = self.call("queue_job_complete", queue, message_id, result=result, **receipt)
        else:
            answer = self.call("queue_ack", queue, message_id, **receipt)
        if not answer["acknowledged"]:
            raise NodeError(f"{message_id} of {queue} was cancelled, or given to another consumer")

    @contextlib.contextmanager
    def _extending(self, queue, message, receipt):
        """Keeps the message from being delivered again. Its requests also answer the pings."""
        timeout = message["options"].get("visibility_timeout_seconds") or 30
        done = threading.Event()

        def extend():
            while not done.wait(min(timeout / 3, 10)):
                # After a failure, the next extension may still be in time.
                with contextlib.suppress(NodeError, OSError), self._free_client() as client:
                    client.call("queue_extend", queue, message["message_id"], **receipt)

        thread = threading.Thread(target=extend, daemon=True)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()

    @contextlib.contextmanager
    def _free_client(self):
        """Yields this client, or a second one while the handler waits for an answer on this one."""
        if self._turn.acquire(blocking=False):
            try:
                yield self
            finally:
                self._turn.release()
        else:
            with contextlib.closing(Client(*self._login)) as second:
                yield second

    def submit(self, queue, payload):
        """Submits a job, and returns its id."""
        answer = self.call("queue_job_submit", queue, payload)
        if answer["error_message"]:
            raise NodeError(answer["error_message"])
        return answer["job_id"]

    def result(self, queue, job_id):
        """Waits until a job has ended. Raises NodeError unless it has completed."""
        ended = []
        while not ended:
            ended = self.call("queue_job_status", queue, [job_id], wait_seconds=20)
        job = ended[0]
        if job["state"] != "completed":
            raise NodeError(f"the job is {job['state']}: {job['error']}")
        return job["result"]

    def cancel(self, queue, job_id, reason):
        """Returns False if the job had ended already."""
        return self.call("queue_job_cancel", queue, job_id, reason=reason)["cancelled"]

    def _request(self, role, **members):
        request_id = uuid.uuid4().hex
        with self._turn:
            self._connection.send(json.dumps({"role": role, "u": request_id, **members}).encode())
            answer = self._read()
            while answer.get("operation_id", answer.get("u")) != request_id:
                answer = self._read()
        if answer.get("error"):
            raise NodeError(describe(answer["error"]))
        return answer

    def _read(self):
        frame = json.loads(self._connection.receive())
        if frame.get("role") == "pubsub-notification":
            self._events.append(frame["message"])
        return frame


def print_bill(message):
    if message["attempt"] == 1:
        raise RuntimeError("the printer is busy")
    print("bill for", message["payload"], "at attempt", message["attempt"])


def main(url="ws://127.0.0.1:7400"):
    client = Client(url, os.environ.get("MPREG_TOKEN"))
    print("echo answers", client.call("echo", "hello"))
    try:
        client.call("unknown")
    except NodeError as error:
        print("unknown fails:", error)

    client.subscribe("orders.#")
    client.publish("orders.created", {"order": 7})
    event = client.next_event()
    print("event on", event["topic"], event["payload"])

    client.call("queue_create", "bills")
    client.send("bills", {"order": 7})
    client.consume_one("bills", print_bill)  # fails
    client.consume_one("bills", print_bill)

    client.call("queue_create", "totals")
    job_id = client.submit("totals", list(range(20_000)))
    client.consume_one("totals", lambda job: sum(job["payload"]))
    print("the job answers", client.result("totals", job_id))

    job_id = client.submit("totals", [])
    client.cancel("totals", job_id, "not needed")
    try:
        client.result("totals", job_id)
    except NodeError as error:
        print(error)
    client.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
