"""The parts of NATS's protocol and JetStream's requests that these scripts need."""
import json
import socket
import time
import uuid

STREAM = {"name": "ordeal", "subjects": ["log.*", "set.*"], "allow_direct": True}
# The server refuses more.
COPIES_MAX = 5
STREAM_NOT_FOUND = 10059


class Refused(Exception):
    """The request certainly had no effect."""


class Unsure(Exception):
    """The request failed, but may have had an effect."""


class Connection:
    """A connection with a deadline, `end`, in monotonic time. The user sets it for each operation."""

    def __init__(self, ip, end, user=None):
        self.end, self.asked = end, 0
        self.socket = socket.create_connection((ip, 4222), self.left())
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.reader = self.socket.makefile("rb")
        # Unique in the cluster. The local address is not: connections to different servers can share a port.
        self.inbox = f"answer.{uuid.uuid4().hex}"
        login = {"user": user, "pass": user} if user else {}
        hello = json.dumps({"verbose": False, "headers": True, "no_responders": True, **login})
        self.send(f"CONNECT {hello}", f"SUB {self.inbox}.* 1")

    def left(self):
        left = self.end - time.monotonic()
        if left <= 0:
            raise TimeoutError("no answer in time")
        return left

    def send(self, *lines):
        self.socket.settimeout(self.left())
        self.socket.sendall("".join(f"{line}\r\n" for line in lines).encode())

    def receive(self, length=None):
        self.socket.settimeout(self.left())
        data = self.reader.readline() if length is None else self.reader.read(length + 2)
        if not data.endswith(b"\r\n") or length not in (None, len(data) - 2):
            raise ConnectionError("the connection was closed")
        return data[:-2].decode(errors="replace")

    def ask(self, subject, text, header=""):
        """Sends a message, and yields the status, the headers and the text of each answer."""
        self.asked += 1
        inbox = f"{self.inbox}.{self.asked}"
        if header:
            head = f"NATS/1.0\r\n{header}\r\n\r\n"
            self.send(f"HPUB {subject} {inbox} {len(head)} {len(head) + len(text)}", head + text)
        else:
            self.send(f"PUB {subject} {inbox} {len(text)}", text)
        while True:
            verb, *words = self.receive().split()
            if verb == "PING":
                self.send("PONG")
            elif verb == "-ERR":
                raise ConnectionError(" ".join(words))
            elif verb in ("MSG", "HMSG"):
                answer, head = self.receive(int(words[-1])), int(words[-2]) if verb == "HMSG" else 0
                if words[0] != inbox:
                    continue
                first, *headers = answer[:head].strip().split("\r\n")
                status = first.removeprefix("NATS/1.0").strip()
                if status.startswith("503"):
                    raise Refused(f"there is no listener for {subject}")
                yield status, dict(line.split(": ", 1) for line in headers), answer[head:]

    def ask_json(self, subject, text, header=""):
        answer = json.loads(next(self.ask(subject, text, header))[2])
        if "error" in answer:
            raise Unsure(answer["error"]["description"])
        return answer

    def has_stream(self):
        """Whether the stream exists. Unlike creating it, this adds nothing to the log of the cluster's metadata."""
        answer = json.loads(next(self.ask(f"$JS.API.STREAM.INFO.{STREAM['name']}", ""))[2])
        return answer.get("error", {}).get("err_code") != STREAM_NOT_FOUND

    def make_stream(self, copies):
        """Creates the stream, unless it exists."""
        copies = min(copies, COPIES_MAX)
        self.ask_json(f"$JS.API.STREAM.CREATE.{STREAM['name']}", json.dumps({**STREAM, "num_replicas": copies}))

    def publish(self, subject, text):
        """Appends a message to the stream, and returns its sequence number."""
        # Without an id, NATS only promises to store it at least once, and a deposed leader can pass on a second copy.
        answer = self.ask_json(subject, text, f"Nats-Msg-Id: {uuid.uuid4().hex}")
        if answer.get("duplicate"):
            raise Unsure("another copy of the message came first")
        return answer["seq"]

    def messages(self, subject, start=1, most=None):
        """The sequence numbers and texts of the stream's messages, from `start` on. Any replica may answer."""
        found, more = [], True
        while more:
            request = {"seq": start, "next_by_subj": subject, "batch": most or 1000}
            last = 0
            for status, headers, text in self.ask(f"$JS.API.DIRECT.GET.{STREAM['name']}", json.dumps(request)):
                if int(headers.get("Nats-Last-Sequence", last)) != last:
                    raise Unsure("a part of the answer was lost between the servers")
                if status:
                    break
                last = int(headers["Nats-Sequence"])
                found.append((last, text))
            if status[:3] not in ("204", "404"):
                raise Unsure(status)
            more = most is None and int(headers.get("Nats-Num-Pending", 0)) > 0
            start = found[-1][0] + 1 if found else start
        return found

    def current_messages(self, subject):
        """All messages up to an empty one that is appended now, so that a replica that lags cannot shorten them."""
        end, found, last = self.publish(subject, ""), [], 0
        while True:
            found += self.messages(subject, last + 1)
            last = found[-1][0] if found else 0
            if last >= end:
                return found
            time.sleep(0.02)
