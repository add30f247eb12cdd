"""A connection that never retries, reconnects or follows a redirect, so that a test sees each failure."""
import contextlib

import redis


class Refusal(redis.ResponseError):
    """An error reply, with its whole text."""


class Parser(redis.connection.DefaultParser):
    def parse_error(self, response):
        return Refusal(response)  # redis-py would drop the code, and treat some replies as broken connections


def bulks(words):
    words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"".join([b"$%d\r\n%b\r\n" % (len(word), word) for word in words])


def command(*words):
    return b"*%d\r\n%b" % (len(words), bulks(words))


class Connection(contextlib.AbstractContextManager):
    """Raises Refusal for an error reply, and OSError if the connection fails. After that, it stays closed."""

    def __init__(self, host, port, timeout, password=None):
        no_greeting = {"lib_name": None, "lib_version": None} if redis.VERSION >= (5,) else {}
        self.link = redis.Connection(host=host, port=port, password=password, socket_timeout=timeout, parser_class=Parser,
                                     socket_connect_timeout=max(timeout, 10), socket_read_size=1 << 18, **no_greeting)
        self.is_closed = False
        with self.closing_on_error(ConnectionRefusedError):
            self.link.connect()

    def __exit__(self, *_):
        self.is_closed = True
        self.link.disconnect()

    @contextlib.contextmanager
    def closing_on_error(self, kind=ConnectionError):
        if self.is_closed:
            raise ConnectionError("the connection is closed")
        try:
            yield
        except (redis.ConnectionError, redis.TimeoutError) as error:
            self.__exit__()
            raise (TimeoutError if isinstance(error, redis.TimeoutError) else kind)(str(error)) from None

    def send(self, commands):
        """Sends encoded commands, and does not wait."""
        with self.closing_on_error():
            self.link.send_packed_command([b"".join(commands)])

    def pipeline(self, commands):
        """Sends encoded commands, and returns the last reply. Raises the first error."""
        self.send(commands)
        refusal = None
        with self.closing_on_error():
            for _ in commands:
                try:
                    reply = self.link.read_response()
                except Refusal as error:
                    refusal = refusal or error
        if refusal:
            raise refusal
        return reply

    def call(self, *words):
        return self.pipeline([command(*words)])
