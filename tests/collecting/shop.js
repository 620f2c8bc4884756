// A shop that asks its stock twice for each cart. It starts the stock as a second process, sends
// itself as many requests as its argument says, and ends. Every tenth request fails.
const { NodeSDK } = require("@opentelemetry/sdk-node");
const { HttpInstrumentation } = require("@opentelemetry/instrumentation-http");
const { trace } = require("@opentelemetry/api");

const sdk = new NodeSDK({ instrumentations: [new HttpInstrumentation()] });
sdk.start();

// The instrumentation changes http when it is loaded; it leaves fetch alone.
const http = require("http");
const { fork } = require("child_process");
const { once } = require("events");
const { setTimeout: pause } = require("timers/promises");

const CLIENTS = 3;

async function serve(route, statusOf) {
  const server = http.createServer(async (request, response) => {
    const span = trace.getActiveSpan();
    span.updateName(`GET ${route}`).setAttribute("http.route", route);
    span.setAttribute("greeting", "hi 😀".slice(0, 4));
    response.statusCode = await statusOf(Number(request.url.match(/\d+/)[0]));
    response.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server.address().port;
}

async function stock() {
  process.send(await serve("/items/:id", () => pause(10, 200)));
  await once(process, "disconnect");
}

async function shop(requests) {
  const own = { OTEL_SERVICE_NAME: "stock", OTEL_EXPORTER_OTLP_PROTOCOL: "http/protobuf" };
  const child = fork(__filename, { env: { ...process.env, ...own } });
  const [stockPort] = await once(child, "message");
  const port = await serve("/carts/:id", async (cart) => {
    for (const item of [2 * cart, 2 * cart + 1]) {
      const request = http.get(`http://127.0.0.1:${stockPort}/items/${item}?token=s3cret`);
      const [response] = await once(request, "response");
      await once(response.resume(), "end");
    }
    return cart % 10 === 9 ? 500 : 200;
  });
  let next = 0;
  async function client() {
    while (next < requests) await (await fetch(`http://127.0.0.1:${port}/carts/${next++}`)).text();
  }
  await Promise.all(Array.from({ length: CLIENTS }, client));
  child.disconnect();
  await once(child, "exit");
}

(process.send ? stock() : shop(Number(process.argv[2])))
  .then(() => sdk.shutdown())
  .then(() => process.exit());
