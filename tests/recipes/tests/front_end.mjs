// The front end's server for front_ends.rs. It prints its port, and then what its page reports.
// In place of Vite, it passes the manual's proxy options to http-proxy, as Vite does.

import { createServer } from "node:http";
import { createRequire } from "node:module";
import { text } from "node:stream/consumers";

const { API, PAGE, VITE_CONFIG, RENDERER } = process.env;
const load = (code) => import(`data:text/javascript,${encodeURIComponent(code)}`);
const { userOf } = await load(RENDERER);
const { default: config } = await load(VITE_CONFIG);

const options = { ...config.server.proxy["/api"], target: API };
const proxy = createRequire(import.meta.url)("http-proxy").createProxyServer(options);

const server = createServer(async (request, response) => {
  if (request.url.startsWith("/api")) {
    proxy.web(request, response);
  } else if (request.url === "/rendered") {
    const headers = new Headers();
    const incoming = { headers: new Headers(request.headers) };
    const user = await userOf(`${API}/api`, incoming, headers).catch((error) => error.message);
    response.writeHead(200, [...headers].flat()).end(String(user));
  } else if (request.url === "/report") {
    console.log(await text(request));
    response.end();
  } else {
    response.writeHead(200, { "content-type": "text/html" }).end(PAGE);
  }
});

if (options.ws) server.on("upgrade", (...upgrade) => proxy.ws(...upgrade));
server.listen(0, "127.0.0.1", () => console.log(server.address().port));
