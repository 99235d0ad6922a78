import Type from 'typebox';
import { errorAnswers } from '../../../apis/http/errors.ts';
import type { HttpServer } from '../../../apis/http/http-server.ts';
import { SHORTEST_PASSWORD } from '../../../apis/web/access/passwords.ts';
import { Session, TOO_MANY } from '../../../apis/web/access/routes.ts';
import type { RouteContext, WebPart } from '../../../apis/web/plugin.ts';
import { strict } from '../../../apis/web/schemas.ts';
import { USER_NAME } from '../../../db/destination/access/users.ts';
import { shopPages } from '../pages/shop.ts';
import { registerMyOrders } from './my-orders.ts';

/** Adds the customer-facing features: accounts, offers, order history and the `/shop` page. */
export const shopPart: WebPart = {
  api: { tags: [{ name: 'customers', description: 'The orders of the customer who is logged in.' }] },
  routes(app, context) {
    registerSignUp(app, context);
    registerOffers(app, context);
    registerMyOrders(app, context);
  },
  pages: (kinds) => shopPages([...kinds.values()].find(({ http }) => http?.isShop)?.http?.path),
};

const SignUp = strict('SignUp', {
  name: Type.String({
    pattern: USER_NAME,
    description: '1 to 63 letters, digits and . _ @ -, starting with a letter or digit.',
  }),
  password: Type.String({ minLength: SHORTEST_PASSWORD, maxLength: 1_000 }),
});

export function registerSignUp(app: HttpServer, { signUp }: Pick<RouteContext, 'signUp'>): void {
  const schema = {
    tags: ['login'],
    summary: 'Create a customer account',
    description:
      'Creates a user with the role `customer`, who has no access to the desk. The response is that of `POST /v0/login`.',
    security: [],
    body: SignUp,
    response: { 201: Session, ...errorAnswers({ ...TOO_MANY, 409: 'The name is taken.' }) },
  };
  app.post('/v0/sign-up', { schema }, async (request, reply) =>
    reply.code(201).send(await signUp(request, reply, request.body)),
  );
}

/** A `GET` on a kind's path lists the items on offer. */
function registerOffers(app: HttpServer, { kinds, query }: RouteContext): void {
  for (const { name, http } of kinds.values()) {
    if (!http?.offer) continue;
    const { path, offer } = http;
    const schema = {
      tags: ['messages'],
      summary: `List what a message of kind ${name} can order`,
      response: { 200: Type.Array(Type.Record(Type.String(), Type.Unknown())) },
    };
    app.get(path, { schema }, () => query(offer));
  }
}
