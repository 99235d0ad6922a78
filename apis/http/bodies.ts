// Caps the memory used by request bodies. A request reserves memory twice: to read its body, and then to handle it, which takes many times
// the body's size. Small bodies have separate budgets, so they never wait for large ones.
import type { Readable } from 'node:stream';
import { errorCodes, type FastifyInstance, type FastifyRequest } from 'fastify';
import { MAX_BODY_BYTES } from '../../messages/body.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import { bodyOf } from './body-copies.ts';
import { type Budget, busyError, createBudget } from './budget.ts';
import { invalidRequest } from './errors.ts';

declare module 'fastify' {
  interface FastifyInstance {
    /** Reads a body for a content type parser. Its memory stays reserved until the route responds. Rejects with 400, 413 or 503. */
    readBody: (request: FastifyRequest) => Promise<Buffer>;
  }
}

const MIB = 1024 * 1024;
/** We read this many bytes before reserving memory, since Node buffers them anyway. A client that stalls this early blocks no other request. */
const CHUNK = 64 * 1024;
/** The minimum upload rate (`interval` is in ms). A slower client loses the memory reserved for its body if other requests are waiting. */
const MIN_PACE = { bytes: 256 * 1024, interval: 5_000 };
/** Memory reserved for handling a body is released after at most this many milliseconds, so that a hung hook cannot block other requests. */
const MAX_HANDLING = 60_000;

export function limitBodyMemory(app: FastifyInstance): void {
  const small = { reading: createBudget(16 * MIB), handling: createBudget(4 * MIB) };
  const large = { reading: createBudget(32 * MIB), handling: createBudget(8 * MIB) };
  const budgetsFor = (bytes: number) => (bytes <= MAX_BODY_BYTES ? small : large);
  const handled = new WeakMap<FastifyRequest, { finish: () => void; timer: NodeJS.Timeout }>();

  app.decorate('readBody', async (request: FastifyRequest) => {
    const { bodyLimit } = request.routeOptions;
    const declared = Number(request.headers['content-length'] ?? NaN);
    if (declared > bodyLimit) throw new errorCodes.FST_ERR_CTP_BODY_TOO_LARGE();
    const body = openBody(bodyOf(request.raw));
    let release: (() => void) | undefined;
    try {
      let isComplete = await body.readUpTo(Math.min(CHUNK, bodyLimit));
      // A body of unknown length counts as small until it proves to be large.
      for (const bytes of Number.isNaN(declared) ? [Math.min(MAX_BODY_BYTES, bodyLimit), bodyLimit] : [declared]) {
        if (isComplete || body.size() > bytes) continue;
        const { reading } = budgetsFor(bytes);
        release?.();
        release = await reading.reserve(bytes, body.size() + CHUNK);
        isComplete = await body.readUpTo(bytes, reading);
      }
      if (!isComplete) throw new errorCodes.FST_ERR_CTP_BODY_TOO_LARGE();
      const size = body.size();
      const finish = await budgetsFor(size).handling.reserve(size, release ? 0 : size);
      handled.set(request, { finish, timer: setTimeout(finish, responseTimeout(MAX_HANDLING)).unref() });
      return body.bytes();
    } finally {
      release?.();
      body.close();
    }
  });
  // Release the memory in onSend. By then the route is done with the body, and unlike onResponse, this hook runs even after a disconnect.
  app.addHook('onSend', (request, _reply, _payload, done) => {
    const reservation = handled.get(request);
    clearTimeout(reservation?.timer);
    reservation?.finish();
    done();
  });
}

function openBody(stream: Readable) {
  const chunks: Buffer[] = [];
  let [size, limit] = [0, 0];
  let failure: Error | undefined;
  let wake: (() => void) | undefined;
  const onData = (chunk: Buffer) => {
    chunks.push(chunk);
    size += chunk.length;
    if (size <= limit) return;
    stream.pause();
    wake?.();
  };
  const onEnd = () => wake?.();
  stream.on('data', onData).on('end', onEnd).on('error', onEnd).on('close', onEnd);

  function watchPace(budget: Budget): NodeJS.Timeout {
    let before = size;
    return setInterval(() => {
      if (budget.hasWaiting() && size - before < MIN_PACE.bytes) {
        failure = busyError();
        wake?.();
      }
      before = size;
    }, responseTimeout(MIN_PACE.interval));
  }

  return {
    size: () => size,
    bytes: () => Buffer.concat(chunks, size),
    /** Resolves with true once the body is fully read, or with false as soon as its size exceeds `bytes`. */
    async readUpTo(bytes: number, budget?: Budget): Promise<boolean> {
      limit = bytes;
      if (!stream.readableEnded && !stream.destroyed) {
        const timer = budget && watchPace(budget);
        stream.resume();
        await new Promise<void>((resolve) => (wake = resolve));
        clearInterval(timer);
      }
      if (size <= limit && !stream.readableEnded)
        throw failure ?? invalidRequest('The connection closed before the body had arrived.');
      return size <= limit;
    },
    close(): void {
      stream.off('data', onData);
      chunks.length = 0;
    },
  };
}
