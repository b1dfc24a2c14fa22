// SPDX-License-Identifier: Apache-2.0
// A worker that sends requests for the page. data/reach.js says when that is needed.
// Each request has a port. The worker sends the status, the pieces of the body, and then "end" or "failed".

addEventListener("message", async ({data: {url, init}, ports: [port]}) => {
    const controller = new AbortController();
    port.onmessage = () => controller.abort();
    try {
        const response = await fetch(url, {...init, signal: controller.signal});
        port.postMessage(response.status);
        await response.body?.pipeTo(new WritableStream({write: piece => port.postMessage(piece)}));
        port.postMessage("end");
    } catch {
        port.postMessage("failed");
    }
    port.close();
});
