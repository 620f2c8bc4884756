"""A scripted language model with the protocols of OpenAI and Anthropic."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from importlib import import_module
from itertools import count
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import quote

from foundation_lab._shell_hints.installation import missing
from foundation_lab.agents.model_server.answers import Answer, ModelAnswer, ModelError
from foundation_lab.agents.model_server.call import ModelCall
from foundation_lab.agents.model_server.callers import CALLER, HEADER, Attempts
from foundation_lab.agents.model_server.failures import FailureDraws
from foundation_lab.agents.model_server.quotas import Quotas
from foundation_lab.agents.model_server.storage import Storage
from foundation_lab.distributions.distribution import as_distribution
from foundation_lab.simulation.arguments import one_of
from foundation_lab.telemetry import events
from foundation_lab.units.quantities import (
    Duration,
    NotNegative,
    Seconds,
    Share,
    Whole,
    converts_arguments,
)

if TYPE_CHECKING:
    from foundation_lab.agents.model_server.http_connection import HttpConnection, HttpRequest
    from foundation_lab.simulation.engine import Simulation


PORT: Final = 80
CLIENTS: Final = {"openai": "OpenAI", "anthropic": "Anthropic"}
"""The class of the synchronous client, by its package."""


class ModelServer:
    """A language model on the in-memory network, for unmodified clients and frameworks.

    A request is refused if it is invalid or a quota is used up. Otherwise its latency is the time
    to the first token plus `token_time` for each token of the answer. One token is 4 characters.
    The definitions of tools count as input. A tool call that a token limit cuts off is sent with
    the beginning of its arguments. Empty messages are refused as the providers refuse them.

    The paths under ``/v1`` are ``chat/completions``, ``responses``, ``conversations``, ``messages``
    (Anthropic), ``embeddings`` and ``models``; Azure's paths work, too. The server supports
    streaming, function tools, token limits, stop sequences, ``count_tokens`` and stored responses
    (``previous_response_id``). Answers come from the script given as `answers`, which is used once
    per choice if a request sets ``n``. Embeddings do not use the script; they are close if their
    texts share words. Options that steer the content, such as ``temperature``, ``tool_choice`` and
    ``response_format``, have no effect. There are no ``logprobs``, built-in tools, WebSockets or
    background responses.
    A request with several choices takes as long as the longest choice. Embeddings are unit vectors.

    Quotas are token buckets that start full; a request that exceeds a quota gets HTTP 429 with
    ``retry-after``. Responses have the provider's headers ``x-ratelimit-*`` or
    ``anthropic-ratelimit-*``. Errors with a status below 500 are returned at once; other errors are
    returned when the first token would have been sent. A call that gets an HTTP error costs
    nothing. If the script in `answers` fails, the run ends.

    The telemetry of CrewAI and of the Agents SDK draws from `random`, which can change the jitter
    of retries from run to run. The simulation prevents this for modules that were imported before
    it runs. If you import CrewAI later, set ``CREWAI_DISABLE_TELEMETRY=true``.

    In the event ``model.call``, `attempt` counts the retries of all layers together. If a graph
    node and its client each try three times, `attempt` reaches 9.

    Args:
        sim: The simulation.
        answers: Either a transcript (the answers in order) or a function that takes a list of
            messages and returns the answer. An answer is a string, a `ModelAnswer` or a
            `ModelError`. Messages are in the chat completions format, whatever the protocol of the
            request.
        name: The host name.
        models: The names of the models that exist; by default every name is accepted.
            If names are given, a request for any other name gets HTTP 404.
        first_token: Seconds until the first token.
        token_time: Seconds for each token of an answer.
        requests_per_minute: Quota of requests; refused requests do not count.
        tokens_per_minute: Quota of tokens, of requests and answers together. A request is accepted
            if its own tokens are available.
        errors: Probabilities of HTTP errors by their status, such as ``{429: 0.1, 500: 0.01}``.
            Each probability, here and below, may be a function of the time.
        retry_after: Seconds in the header ``retry-after`` of the `errors` 429, 503 and 529.
        slow_rate: Probability that the first token takes `slow_first_token` seconds.
        slow_first_token: Seconds until the first token of a slow answer.
        disconnect_rate: Probability that the connection is closed half-way through an answer.
        truncation_rate: Probability that an answer ends half-way, with the finish reason
            ``length``.
        malformed_rate: Probability that half of the response is missing, so that it is not JSON.
        input_price: US dollars per million tokens of requests.
        output_price: US dollars per million tokens of answers.

    Raises:
        ValueError: An argument is out of range, or the simulation has a model of this name.
        TypeError: `answers` is neither a function nor a collection of answers.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.agents import ModelError, ModelServer
        >>> sim = Simulation(seed=1)
        >>> model = ModelServer(sim, [ModelError(429, retry_after=30), "Hello"])
        >>> sim.run_async(model.client().responses.create(model="small", input="Hi")).output_text
        'Hello'
        >>> sim.recording.frame("model.call").select("attempt", "outcome").rows()
        [(1, 'rejected'), (2, 'ok')]
    """

    Call = events.model.Call
    kind = "model_server"

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        answers: Callable[[list[dict[str, Any]]], Answer] | Iterable[Answer],
        *,
        name: str = "model",
        models: Iterable[str] = (),
        first_token: Duration = 0.5,
        token_time: Seconds = 0.02,
        requests_per_minute: Whole | None = None,
        tokens_per_minute: Whole | None = None,
        errors: Mapping[int, Share | Callable[[float], Share]] | None = None,
        retry_after: Seconds | None = None,
        slow_rate: Share | Callable[[float], Share] = 0.0,
        slow_first_token: Duration = 60.0,
        disconnect_rate: Share | Callable[[float], Share] = 0.0,
        truncation_rate: Share | Callable[[float], Share] = 0.0,
        malformed_rate: Share | Callable[[float], Share] = 0.0,
        input_price: NotNegative = 0.0,
        output_price: NotNegative = 0.0,
    ) -> None:
        self.sim = sim
        self.name = name
        self.first_token = as_distribution(first_token, "first_token")
        self.token_time = token_time
        self.input_price = input_price
        self.output_price = output_price
        self.quotas = Quotas(requests_per_minute, tokens_per_minute)
        self._script = answers if callable(answers) else _transcript(answers)
        if isinstance(models, str):
            raise TypeError(
                f"models={models!r} is invalid. Pass a list of names, such as [{models!r}]."
            )
        self.models = tuple(models)
        self.slow_first_token = as_distribution(slow_first_token, "slow_first_token")
        self.failures = FailureDraws(
            sim,
            name,
            {} if errors is None else errors,
            retry_after,
            truncation=truncation_rate,
            malformed=malformed_rate,
            disconnect=disconnect_rate,
            slow=slow_rate,
        )
        self.storage = Storage()
        self.attempts = Attempts()
        self._numbers = count(1)
        self._working = 0
        sim.add(self)
        sim.hosts[name, PORT] = self._connection

    @property
    def base_url(self) -> str:
        """The address for clients."""
        return f"http://{self.name}/v1"

    @property
    def environment(self) -> dict[str, str]:
        """Variables that point clients at this model, and turn off the frameworks' telemetry."""
        return {
            "OPENAI_BASE_URL": self.base_url,
            "OPENAI_API_BASE": self.base_url,
            "OPENAI_API_KEY": "any",
            "ANTHROPIC_BASE_URL": f"http://{self.name}",
            "ANTHROPIC_API_KEY": "any",
            "OPENAI_AGENTS_DISABLE_TRACING": "true",
            "CREWAI_DISABLE_TELEMETRY": "true",
        }

    def client(
        self, package: str = "openai", *, sync: bool = False, caller: str = "", **options: Any
    ) -> Any:
        """Return a real client of this model, which loads no certificates and uses no proxy.

        Args:
            package: ``openai`` or ``anthropic``.
            sync: Whether to return the synchronous client, which needs `virtual_time`.
            caller: The `caller` in the events of its requests.
            **options: Arguments of the client, such as `max_retries` and `timeout`.

        Raises:
            ValueError: The package is neither of the two.
            ModuleNotFoundError: The package is not installed.
        """
        one_of("package", package, tuple(CLIENTS))
        try:
            module = import_module(package)
        except ModuleNotFoundError as error:
            message = f"This client requires {missing(package, 'agent-frameworks', alone=True)}"
            raise ModuleNotFoundError(message, name=error.name) from None
        import ssl  # noqa: PLC0415  (heavy)

        prefix = "" if sync else "Async"
        http_client = getattr(module, f"Default{prefix}HttpxClient")(
            verify=ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT),
            trust_env=False,
            mounts={f"http://{self.name}": None},  # Anthropic's client reads proxies itself
            headers={HEADER: quote(caller)} if caller else None,
        )
        url = self.environment[f"{package.upper()}_BASE_URL"]
        defaults = {"base_url": url, "api_key": "any", "http_client": http_client}
        return getattr(module, prefix + CLIENTS[package])(**(defaults | options))

    @contextmanager
    def caller(self, name: str) -> Iterator[None]:
        """Name the `caller` of all requests in a ``with`` block, and in tasks that it starts."""
        token = CALLER.set(name)
        try:
            yield
        finally:
            CALLER.reset(token)

    @property
    def status(self) -> str:
        """The number of requests that are being answered."""
        return f"{self._working} in progress"

    def violations(self) -> list[str]:
        """Return no messages: a model has no invariants."""
        return []

    # -- for calls -----------------------------------------------------------------------------

    def answer_to(self, messages: list[dict[str, Any]]) -> ModelAnswer | ModelError:
        """Return the scripted answer.

        Raises:
            TypeError: The script returned something else.
            Exception: The script failed.
        """
        answer = self._script(messages)
        if isinstance(answer, str):
            return ModelAnswer(answer)
        if isinstance(answer, ModelError) and not re.fullmatch(r"[2-9]\d\d", str(answer.status)):
            message = f"status={answer.status!r} of a ModelError; give an HTTP status such as 503"
            raise TypeError(message)
        if isinstance(answer, ModelAnswer | ModelError):
            return answer
        message = f"{answer!r} is not an answer; return a string, a ModelAnswer or a ModelError"
        raise TypeError(message)

    def time_to_first_token(self) -> float:
        """Return the seconds until the first token of an answer."""
        usual = self.first_token.sample(self.sim.stream(f"model_server.{self.name}.first_token"))
        if not self.happens("slow"):
            return usual
        return self.slow_first_token.sample(self.sim.stream(f"model_server.{self.name}.slow_time"))

    def happens(self, kind: str) -> bool:
        """Return whether a request has a failure, such as ``truncation`` for `truncation_rate`."""
        return self.failures.happens(kind)

    @property
    def origin(self) -> float:
        """The Unix time of the simulation's time 0."""
        return 0.0 if self.sim.start is None else self.sim.start.timestamp()

    @property
    def unix_time(self) -> int:
        """The time in responses."""
        return math.floor(self.origin + self.sim.now)

    # -- private -------------------------------------------------------------------------------

    def _connection(self) -> HttpConnection:
        """Return the protocol of a new connection."""
        from foundation_lab.agents.model_server.http_connection import (  # noqa: PLC0415  (asyncio is heavy)
            HttpConnection,
        )

        return HttpConnection(self._serve, self.name)

    async def _serve(self, request: HttpRequest, connection: HttpConnection) -> None:
        self._working += 1
        try:
            await ModelCall(self, next(self._numbers), request, connection).serve()
        finally:
            self._working -= 1


def _transcript(answers: Iterable[Answer]) -> Callable[[list[dict[str, Any]]], Answer]:
    """Return a function that gives the answers in their order."""
    if isinstance(answers, str) or not isinstance(answers, Iterable):
        message = (
            f"answers={answers!r} is invalid. "
            "Pass a list of answers, or a function that takes the messages and returns an answer."
        )
        raise TypeError(message)
    known = list(answers)
    left = iter(known)

    def answer(_messages: list[dict[str, Any]]) -> Answer:
        for one in left:
            return one
        message = f"the transcript has {len(known)} answers, and the model was asked once more"
        raise LookupError(message)

    return answer
