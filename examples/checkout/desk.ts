import Fastify, { type FastifyRequest } from 'fastify';
import { deskPlugin, type HostUser } from 'order-ingestion';
import config from './ingestion.config.ts';

// Stands for the sessions of your application. The cookie `session=<OPERATOR_SESSION>` belongs to Ada.
const sessions = new Map<string, HostUser>();
if (process.env.OPERATOR_SESSION) sessions.set(process.env.OPERATOR_SESSION, { name: 'ada', role: 'operator' });
const sessionOf = ({ headers }: FastifyRequest) => /(?:^|; )session=([^;]+)/.exec(headers.cookie ?? '')?.[1] ?? '';

const app = Fastify({ logger: true });
await app.register(deskPlugin, {
  prefix: '/ops',
  config,
  authorize: (request: FastifyRequest) => sessions.get(sessionOf(request)),
});

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void app.close());
await app.listen({ port: Number(process.env.PORT ?? 3000) });
