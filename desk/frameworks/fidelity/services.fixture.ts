// Describes how each framework publishes a message, and how it parks one. The service's queue is always `billing`.
import fc from 'fast-check';
import type { Described } from '../../../rabbitmq/survey.fixture.ts';
import { jsonValues, type Message, text, withHeaders } from './message.fixture.ts';
import { SNEAKERS_FORMS, wrapAsEasyNetQ, wrapAsKicks, wrapAsSneakers } from './wrappers.fixture.ts';

export interface Parking {
  park: (message: Message) => Message;
  /** The default is `errors`. */
  errorQueue?: string;
  /** The header values that its letters can hold, if not all. */
  values?: fc.Arbitrary<Buffer>;
  /** The headers that the service adds, and that go back with the message. */
  leaves?: string[];
  /** Set if the letter does not always show what was published. It then has to be refused with this reason. */
  mayRefuse?: RegExp;
  getsNewId?: true;
}

export interface Service {
  /** Adds what the framework puts into each message. */
  publish?: (message: Message) => Message;
  bodies?: fc.Arbitrary<Buffer>;
  /** The default is the fanout exchange `shop`, whose binding says nothing about a key. */
  bindings?: Described['bindings'];
  /** Empty if the framework leaves its failures to the broker. */
  parkings: Record<string, Parking>;
}

const adding = (headers: object) => (message: Message) => withHeaders(message, headers);

/** Without a `routingKey`, the letter keeps that of its delivery. */
const parkedIn = (exchange: string, routingKey: string | undefined, headers: object) => (message: Message) => ({
  ...withHeaders(message, headers),
  ...{ exchange, routingKey: routingKey ?? message.routingKey },
});

const bodiesOf = (write: (data: string) => string) =>
  fc.jsonValue({ maxDepth: 1 }).map((data) => Buffer.from(write(JSON.stringify(data))));

const routeOf = ({ exchange, routingKey }: Message) => ({
  'x-original-exchange': exchange,
  'x-original-routingKey': routingKey,
});
const ROUTE = ['x-original-exchange', 'x-original-routingKey'];

const STAMP = 'X-Message-Stamp-Symfony\\Component\\Messenger\\Stamp\\';
const SYMFONY = String.raw`Symfony\\Component\\Messenger`;

/** The keys are the names in `FRAMEWORKS`. */
export const SERVICES: Record<string, Service> = {
  Celery: { publish: adding({ task: 'charge', id: 'task-1', retries: 0 }), parkings: {} },

  NestJS: { bodies: bodiesOf((data) => `{"pattern":"charge","data":${data}}`), parkings: {} },

  Dramatiq: {
    bodies: bodiesOf(
      (data) =>
        `{"queue_name":"billing","actor_name":"charge","message_id":"1","args":[${data}],"kwargs":{"retries":3,"n":1.0},"options":{}}`,
    ),
    parkings: {},
  },

  MassTransit: {
    publish: adding({ 'MT-MessageType': 'urn:message:Charge' }),
    parkings: {
      'after a fault': {
        errorQueue: 'billing_error',
        park: parkedIn('billing_error', undefined, {
          ...{ 'MT-Reason': 'fault', 'MT-Fault-Message': 'declined', 'MT-Redelivery-Count': 3 },
          ...{ 'MT-Fault-InputAddress': 'rabbitmq://broker/billing', 'MT-Host-MachineName': 'billing-1' },
        }),
        leaves: ['MT-Host-MachineName'],
      },
      'as skipped': {
        errorQueue: 'billing_skipped',
        park: parkedIn('billing_skipped', undefined, { 'MT-Reason': 'dead-letter' }),
      },
    },
  },

  NServiceBus: {
    publish: (message) => ({ ...withHeaders(message, { 'NServiceBus.MessageId': '1' }), routingKey: '' }),
    parkings: {
      'after its retries': {
        park: parkedIn('errors', '', {
          ...{ 'NServiceBus.FailedQ': 'billing', 'NServiceBus.ExceptionInfo.Message': 'declined' },
          'NServiceBus.Retries': '3',
        }),
      },
    },
  },

  Rebus: {
    publish: (message) => ({
      ...withHeaders(message, { 'rbs2-intent': 'pub', 'rbs2-msg-type': 'Shop.Paid, Shop' }),
      ...{ exchange: 'topics', routingKey: 'Shop.Paid, Shop' },
    }),
    bindings: [
      ['topics', 'Shop.Sold, Shop', 'billing'],
      ['topics', 'Shop.Paid, Shop', 'billing'],
    ],
    parkings: {
      'after its deliveries': {
        park: parkedIn('direct', 'errors', {
          'rbs2-error-details': 'declined',
          'rbs2-source-queue': 'billing',
          'rbs2-delivery-count': '4',
        }),
      },
    },
  },

  Wolverine: {
    publish: (message) => ({
      ...withHeaders(message, { 'wolverine-protocol-version': '1.0', attempts: '0' }),
      ...{ exchange: '', routingKey: 'billing' },
    }),
    parkings: {
      'from its inbox': {
        park: parkedIn('', 'errors', {
          ...{ 'exception-type': 'Declined', 'exception-message': 'declined', 'failed-at': '1788253201123' },
          ...{ 'original-destination': 'rabbitmq://queue/billing', attempts: '3' },
        }),
        getsNewId: true,
      },
    },
  },

  Rascal: {
    parkings: {
      'by forwarding it': {
        park(message) {
          const route = { originalExchange: message.exchange, originalRoutingKey: message.routingKey };
          const rascal = { originalQueue: 'billing', ...route, error: { message: 'declined' } };
          return parkedIn('errors', 'billing.failed', { rascal })(message);
        },
        leaves: ['rascal'],
      },
    },
  },

  'Symfony Messenger': {
    publish: adding({ [`${STAMP}BusNameStamp`]: '[]' }),
    // Its publisher has delayed the message.
    bodies: text.map((data) =>
      Buffer.from(
        String.raw`O:36:\"${SYMFONY}\\Envelope\" ${SYMFONY}\\Stamp\\DelayStamp\";a: Envelope\0message${data}`,
      ),
    ),
    parkings: {
      'in its failure transport': {
        park: parkedIn('errors', undefined, {
          [`${STAMP}ErrorDetailsStamp`]: '[{"exceptionClass":"Declined"}]',
          [`${STAMP}SentToFailureTransportStamp`]: '[{"originalReceiverName":"billing"}]',
          [`${STAMP}DelayStamp`]: '[{"delay":0}]',
        }),
      },
    },
  },

  Watermill: {
    publish: (message) => ({ ...withHeaders(message, { _watermill_message_uuid: '1' }), routingKey: '' }),
    parkings: {
      'as poison': { park: parkedIn('', 'errors', { reason_poisoned: 'declined', topic_poisoned: 'shop' }) },
    },
  },

  Kicks: {
    parkings: {
      'with a report': { errorQueue: 'billing-error', park: wrapAsKicks, values: jsonValues },
      ...Object.fromEntries(
        Object.entries(SNEAKERS_FORMS).map(([form, formOf]): [string, Parking] => [
          `with its properties as ${form}`,
          { errorQueue: 'billing-error', park: (message) => wrapAsSneakers(message, formOf), values: jsonValues },
        ]),
      ),
    },
  },

  EasyNetQ: {
    parkings: {
      'as text': { park: (message) => wrapAsEasyNetQ(message, 'utf8'), mayRefuse: /text or Base64|damaged/ },
      'in Base64': { park: (message) => wrapAsEasyNetQ(message, 'base64'), mayRefuse: /text or Base64/ },
      'in Base64, as an operator has confirmed': {
        park: (message) => wrapAsEasyNetQ(message, 'base64', { MessageEncoding: 'base64' }),
      },
    },
  },

  Spring: {
    publish: adding({ __TypeId__: 'billing.Charge' }),
    parkings: {
      'with its recoverer': {
        park: (message) =>
          parkedIn('errors', `error.${message.routingKey}`, {
            'x-exception-message': 'declined',
            'x-exception-stacktrace': 'at charge',
            ...routeOf(message),
          })(message),
        leaves: ROUTE,
      },
    },
  },

  handmade: {
    parkings: {
      'with its route': {
        park: (message) =>
          parkedIn('', 'errors', {
            'x-error': 'declined',
            'x-original-queue': 'billing',
            'x-ingestion-retry': true,
            ...routeOf(message),
          })(message),
        leaves: ROUTE,
      },
      'under its own key': { park: parkedIn('errors', undefined, { 'x-error': 'no', 'x-original-queue': 'billing' }) },
    },
  },
};
