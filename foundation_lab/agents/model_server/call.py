"""One request to a scripted model, from its arrival to its answer and its event."""

from __future__ import annotations

import hashlib
import json
import math
from http import HTTPStatus
from typing import TYPE_CHECKING, Final
from urllib.parse import unquote

from foundation_lab.agents.model_server.answers import INVALID, ModelAnswer, ModelError, json_text
from foundation_lab.agents.model_server.anthropic_messages import anthropic_error
from foundation_lab.agents.model_server.callers import HEADER, caller_in
from foundation_lab.agents.model_server.question import HttpRefusal, Json, Question, text_of
from foundation_lab.agents.model_server.routes import body_of, is_anthropic, looked_up, question_of
from foundation_lab.agents.network.message import described
from foundation_lab.telemetry import events
from foundation_lab.telemetry.context import Context
from foundation_lab.telemetry.masking import message_of

if TYPE_CHECKING:
    from foundation_lab.agents.model_server.http_connection import HttpConnection, HttpRequest
    from foundation_lab.agents.model_server.server import ModelServer

MILLION: Final = 1e6
NO_RETRY: Final = {"x-should-retry": "false"}
"""The header with which a server forbids the clients of OpenAI and Anthropic to try again."""


class ModelCall:
    """One request to a model."""

    def __init__(
        self, server: ModelServer, number: int, request: HttpRequest, connection: HttpConnection
    ) -> None:
        self._server = server
        self._sim = server.sim
        self._request = request
        self._connection = connection
        self._id = f"{server.name}-{number}"
        self._began = self._sim.now
        self._task = connection.caller or self._sim.telemetry.running
        owner = self._task.context.owner
        self._agent = "" if owner is None else owner.name
        self._caller = unquote(request.headers.get(HEADER, "")) or caller_in(connection.variables)
        self._key = self._agent, self._caller, hashlib.sha256(request.body).digest()
        self._attempt = server.attempts.begin(self._key, self._task)
        self._body: Json = {}
        self._is_recorded = True
        self._outcome = self._reason = "cancelled"
        self._prompt_tokens = self._answer_tokens = 0
        self._asked: str | None = None
        self._answered: str | None = None

    async def serve(self) -> None:
        """Answer the request, and emit its event.

        Raises:
            Exception: The script of the model failed, or its answer cannot be sent; the caller
                gets an error, too.
        """
        running = self._sim.telemetry.running
        caller = self._task.context
        running.context = Context(
            self._server.name, caller.correlation_id, attributes=caller.attributes
        )
        running.cause = self._task.cause
        try:
            await self._respond()
        except HttpRefusal as refusal:
            self._refuse(refusal.error, {})
        except Exception as error:  # a bug in the script: it ends the run, not only this call
            text = f"The script of the model failed: {type(error).__name__}: {message_of(error)}"
            self._refuse(ModelError(message=text, code="script_failed"), NO_RETRY)
            raise
        finally:
            if self._is_recorded:
                self._record()

    # -- private -------------------------------------------------------------------------------

    async def _respond(self) -> None:
        server = self._server
        self._body = body_of(self._request)
        self._asked = _last_text(self._body)
        question = question_of(server, self._request, self._body, self._id)
        if question is None:
            found = looked_up(server, self._request, self._body)
            self._connection.respond(HTTPStatus.OK, found, self._headers())
            self._is_recorded = False
            return
        self._asked = _last_text({"messages": question.messages})
        await self._admit(question)
        answers = [self._answer(question) for _ in range(question.choices)]
        server.quotas.take_answer(self._sim.now, sum(answer.tokens for answer in answers))
        if delay := max((answer.delay for answer in answers), default=0):
            await self._sim.timeout(delay)
        await self._send(question, answers)

    async def _admit(self, question: Question) -> None:
        """Wait until the first token. Errors below 500 are raised before, the others after it."""
        server, tokens = self._server, question.tokens
        error = server.failures.error()
        if error is None:
            error = server.quotas.take(self._sim.now, tokens)
        if error is None or error.status >= HTTPStatus.INTERNAL_SERVER_ERROR:
            self._prompt_tokens = tokens
            await self._sim.timeout(server.time_to_first_token())
        if error is not None:
            raise HttpRefusal(error)

    def _answer(self, question: Question) -> ModelAnswer:
        """Return the script's answer up to a stop sequence, a truncation or the limit of tokens."""
        answer = self._server.answer_to(question.messages)
        if isinstance(answer, ModelError):
            raise HttpRefusal(answer)
        answer = answer.stopped_at(question.stop)
        tokens = answer.tokens
        most = tokens if question.limit is None else question.limit
        if self._server.happens("truncation"):
            most = min(most, tokens // 2)
        return answer.cut_to(most) if tokens > most else answer

    async def _send(self, question: Question, answers: list[ModelAnswer]) -> None:
        """Send the choices, at once or as a stream; they take as long as the longest one."""
        server, connection = self._server, self._connection
        failure = "malformed" if server.happens("malformed") else None
        if server.happens("disconnect") or any(answer.disconnect for answer in answers):
            failure = "disconnected"
        question.created = server.unix_time
        response = question.response(answers)
        # Also for a stream: an answer that cannot be encoded must fail before the response begins.
        body = json.dumps(response).encode()
        tokens = [answer.tokens for answer in answers]
        seconds = max(tokens, default=0) * server.token_time
        self._answered = _summary(answers[0]) if answers else None
        if question.is_streamed:
            parts = question.events(response)
            connection.begin_stream(self._headers())
            for number, part in enumerate(parts[: (len(parts) + 1) // 2] if failure else parts, 1):
                await self._sim.timeout(seconds / len(parts))
                self._answer_tokens = math.ceil(sum(tokens) * number / len(parts))
                connection.stream(part)
            if failure:
                connection.close()
            else:
                connection.end_stream(question.last_events(response))
        elif failure == "disconnected":
            await self._sim.timeout(seconds / 2)
            self._answer_tokens = math.ceil(sum(tokens) / 2)
            connection.close()
        else:
            await self._sim.timeout(seconds)
            self._answer_tokens = sum(tokens)
            sent = body[: len(body) // 2] if failure else body
            connection.respond(HTTPStatus.OK, sent, self._headers())
        if failure:
            self._outcome, self._reason = "error", failure
        else:
            question.keep(response)
            self._outcome, self._reason = "ok", answers[0].reason if answers else "stop"

    def _refuse(self, error: ModelError, headers: dict[str, str]) -> None:
        """Send an error, which costs no tokens."""
        self._outcome = "rejected" if error.status == HTTPStatus.TOO_MANY_REQUESTS else "error"
        self._reason, self._answered = error.code, error.message
        self._prompt_tokens = 0
        headers = self._headers() | headers
        if error.retry_after is not None:
            headers["retry-after"] = str(error.retry_after).removesuffix(".0")
        body = anthropic_error(error) if is_anthropic(self._request) else _openai_error(error)
        self._connection.respond(error.status, body, headers)

    def _headers(self) -> dict[str, str]:
        quotas, now, request_id = self._server.quotas, self._sim.now, f"req-{self._id}"
        if is_anthropic(self._request):
            return {"request-id": request_id} | quotas.anthropic_headers(now, self._server.origin)
        return {"x-request-id": request_id} | quotas.openai_headers(now)

    def _record(self) -> None:
        server, task = self._server, self._task
        if self._outcome != "ok":
            server.attempts.fail(self._key, task, self._attempt)
        agent = str(self._body.get("user") or self._agent or self._caller or task.name)
        cost = self._prompt_tokens * server.input_price + self._answer_tokens * server.output_price
        event = events.model.Call(
            service_id=server.name,
            agent_id=agent,
            model=str(self._body.get("model") or ""),
            outcome=self._outcome,
            reason=self._reason,
            prompt_tokens=self._prompt_tokens,
            completion_tokens=self._answer_tokens,
            cost=cost / MILLION,
            duration=self._sim.now - self._began,
            caller=self._caller or agent,
            attempt=self._attempt,
            question=described(self._asked)[1],
            answer=described(self._answered)[1],
        )
        task.cause = max(task.cause, self._sim.telemetry.emit(event))


def _last_text(body: Json) -> str | None:
    """Return the text of the last message of a request, which may be invalid."""
    match body.get("messages", body.get("input")):
        case [*_, {"content": content}] | (str() as content):
            return text_of(content)
    return None


def _summary(answer: ModelAnswer) -> str:
    calls = [f"{call.name}({json_text(call.arguments)})" for call in answer.tool_calls]
    return " ".join(filter(None, [answer.content, *calls]))


def _openai_error(error: ModelError) -> Json:
    is_invalid = HTTPStatus.BAD_REQUEST <= error.status <= HTTPStatus.NOT_FOUND
    return {
        "error": {
            "message": error.message,
            "type": INVALID if is_invalid else error.code,
            "param": error.param,
            "code": None if error.code == INVALID else error.code,
        }
    }
