"""Calls, publishes and consumes over tcp://, with the standard library of Python 3.8 or later.

    MPREG_LISTEN=tcp://127.0.0.1:7401 bin/mpreg server start --enable-queue
    python3 examples/python/client.py tcp://127.0.0.1:7401

Each frame is a length of four bytes, then that much JSON: see docs/protocol.md.
tcp:// carries no token, so it suits a node without credentials on the same machine.
"""

import collections
import json
import socket
import struct
import sys
import time
import uuid
from urllib.parse import urlsplit


class NodeError(Exception):
    """The node rejected a request, or the function failed."""


class Client:
    """One connection with one request at a time. It does not reconnect."""

    def __init__(self, url):
        address = urlsplit(url)
        # Longer than the 30 seconds after which the node itself answers with a timeout.
        self._socket = socket.create_connection((address.hostname, address.port), timeout=35)
        self._input = self._socket.makefile("rb")
        self._name = f"python-{uuid.uuid4().hex}"
        # Events that arrived while an answer was awaited. When it is full, the oldest is dropped.
        self._events = collections.deque(maxlen=1000)

    def close(self):
        self._input.close()
        self._socket.close()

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
            self._read()
        return self._events.popleft()

    def send(self, queue, payload):
        answer = self.call("queue_send", queue, payload)
        if not answer["success"]:
            raise NodeError(answer["error_message"])

    def consume_one(self, queue, handle):
        """Waits for a message. If `handle` raises, the queue delivers the message again."""
        messages = []
        while not messages:
            messages = self.call("queue_receive", queue, wait_seconds=20, subscriber_id=self._name)
        message = messages[0]
        receipt = {"subscriber_id": self._name, "attempt": message["attempt"]}
        try:
            handle(message)
        except Exception as error:
            self.call("queue_nack", queue, message["message_id"], detail=str(error), **receipt)
        else:
            self.call("queue_ack", queue, message["message_id"], **receipt)

    def _request(self, role, **members):
        request_id = uuid.uuid4().hex
        body = json.dumps({"role": role, "u": request_id, **members}).encode()
        self._socket.sendall(struct.pack("!I", len(body)) + body)
        answer = self._read()
        while answer.get("operation_id", answer.get("u")) != request_id:
            answer = self._read()
        error = answer.get("error")
        if error:
            raise NodeError(error["message"] if isinstance(error, dict) else error)
        return answer

    def _read(self):
        (size,) = struct.unpack("!I", self._read_exactly(4))
        frame = json.loads(self._read_exactly(size))
        if frame.get("role") == "pubsub-notification":
            self._events.append(frame["message"])
        return frame

    def _read_exactly(self, size):
        data = self._input.read(size)
        if len(data) < size:
            raise ConnectionError("the node closed the connection")
        return data


def print_bill(message):
    if message["attempt"] == 1:
        raise RuntimeError("the printer is busy")
    print("bill for", message["payload"], "at attempt", message["attempt"])


def main(url="tcp://127.0.0.1:7401"):
    client = Client(url)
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
    client.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
